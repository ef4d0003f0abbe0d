//! The statements on watches. None of them reads how a run that did not start has ended.

use super::{BATCH, subjects_table};
use crate::store::backend::{Dialect, Sql};
use crate::store::outcomes::{latest_time, of_request, repeats};

const COLUMNS: &str = "w.job, w.target, w.lock_key, w.rule, w.former_rules, w.settled_through, w.due_at, w.due_for,
    w.counted_from, w.late_since, w.cause, w.check_at, w.revision";

const JOB: (&str, &str) = ("job", "text");
const TARGET: (&str, &str) = ("target", "text");
const REVISION: (&str, &str) = ("revision", "bigint");

/// No check is planned more than a day ahead, so a later one was planned under a wrong clock. A registration resets it.
const LATEST_CHECK: &str = "25 hours";

pub(super) const REGISTERED: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT job, target, lock_key, rule FROM start_watches WHERE target {} AND {} <= (SELECT {})",
        dialect.in_list("$1"),
        dialect.unindexed("check_at"),
        dialect.plus("cronlatch_now()", LATEST_CHECK)
    )
});

/// Writes only the rows that differ, in key order.
pub(super) const REGISTER: Sql = Sql::Composed(|dialect| {
    let (clock, table) = (dialect.clock(), dialect.table(2, &[JOB, TARGET, ("lock_key", "text"), ("rule", "text")]));
    let edited_at = dialect.plus_millis("excluded.check_at", "(0 - $1)");
    let (to_json, newline) = dialect.pick(("to_json", "chr(10)"), ("json_quote", "char(10)"));
    format!(
        "INSERT INTO start_watches AS w (job, target, lock_key, rule, settled_through, check_at)
SELECT i.job, i.target, i.lock_key, i.rule, c.now, c.now FROM {clock} CROSS JOIN {table}
WHERE NOT EXISTS (
    SELECT 1 FROM start_watches k
    WHERE k.job = i.job AND k.target = i.target AND k.lock_key = i.lock_key AND k.rule = i.rule AND k.check_at <= {}
    {})
ORDER BY i.job, i.target
ON CONFLICT (job, target) DO UPDATE
SET lock_key = excluded.lock_key, rule = excluded.rule, check_at = excluded.check_at, revision = w.revision + 1,
    former_rules = CASE WHEN w.rule = excluded.rule AND w.lock_key = excluded.lock_key THEN w.former_rules
        ELSE w.former_rules || '[' || CAST({to_json}({edited_at}) AS text) || ',' || w.rule || ','
             || CAST({to_json}(w.lock_key) AS text) || ']' || {newline} END",
        dialect.plus("c.now", LATEST_CHECK),
        one_by_one(dialect)
    )
});

/// Makes PostgreSQL run a subquery as an index lookup for each outer row, whatever its statistics say.
fn one_by_one(dialect: Dialect) -> &'static str {
    dialect.pick("OFFSET 0", "")
}

/// Selects the watches `k` that match `source`. A registration may hold some of them, and waiting for it could deadlock.
fn unlocked(dialect: Dialect, columns: &str, source: &str, condition: &str) -> String {
    let skip = dialect.pick("FOR UPDATE OF k SKIP LOCKED", "");
    format!(
        "SELECT {columns} FROM {source} CROSS JOIN start_watches k
    WHERE k.job = i.job AND k.target = i.target AND {condition} {skip}"
    )
}

pub(super) const RETIRE: Sql = Sql::Composed(|dialect| {
    format!(
        "DELETE FROM start_watches WHERE (job, target) IN (
    SELECT k.job, k.target FROM start_watches k
    WHERE k.target IN (SELECT host FROM host_jobs WHERE forgotten)
       OR NOT EXISTS (SELECT 1 FROM job_progress p WHERE p.job = k.job AND p.target = k.target AND {}) {})",
        watermark_is_active!("p"),
        dialect.pick("FOR UPDATE OF k SKIP LOCKED", "")
    )
});

pub(super) const RECHECK_FUTURE: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE start_watches SET check_at = cronlatch_now(), revision = revision + 1
WHERE (job, target) IN (SELECT job, target FROM start_watches WHERE coalesce(due_at, settled_through) > {} {})",
        latest_time(dialect),
        dialect.pick("FOR UPDATE SKIP LOCKED", "")
    )
});

pub(super) const DELETE: Sql = Sql::Composed(|dialect| {
    let table = dialect.table(1, &[JOB, TARGET, REVISION]);
    let unchanged = unlocked(dialect, "k.job, k.target", &table, "k.revision = i.revision");
    format!("DELETE FROM start_watches WHERE (job, target) IN ({unchanged})")
});

pub(super) const RESTART_COUNT: Sql = Sql::Same(
    "UPDATE start_watches SET counted_from = $3, revision = revision + 1
WHERE job = $1 AND target = $2 AND late_since IS NULL AND (counted_from IS NULL OR counted_from <= settled_through)",
);

/// `$1` stands for null.
pub(super) const SAVE: Sql = Sql::Composed(|dialect| {
    let columns = [
        JOB,
        TARGET,
        REVISION,
        ("former_rules", "text"),
        ("settled_through", "timestamptz"),
        ("due_at", "timestamptz"),
        ("due_for", "timestamptz"),
        ("counted_from", "timestamptz"),
        ("late_since", "timestamptz"),
        ("cause", "text"),
        ("check_at", "timestamptz"),
    ];
    let (address, table) = (dialect.pick("ctid", "rowid"), dialect.table(2, &columns));
    let unchanged = unlocked(dialect, &format!("i.*, k.{address} AS address"), &table, "k.revision = i.revision");
    format!(
        "WITH n AS MATERIALIZED ({unchanged})
UPDATE start_watches
SET former_rules = n.former_rules, settled_through = n.settled_through, due_at = nullif(n.due_at, $1),
    due_for = nullif(n.due_for, $1), counted_from = nullif(n.counted_from, $1), late_since = nullif(n.late_since, $1),
    cause = n.cause, check_at = n.check_at, revision = n.revision + 1
FROM n WHERE start_watches.{address} = n.address
RETURNING start_watches.job AS job, start_watches.target AS target"
    )
});

/// The poll. A watch can have several rows, of which the first has its earliest retry or rerun. It reads the due end of
/// one index, the open runs, and the requests that are open or were just taken, because a rerun can begin and end between
/// two polls. The requests of a cancelled backfill would fill the batch.
pub(super) const TO_CHECK: Sql = Sql::Composed(|dialect| {
    let now = "(SELECT cronlatch_now())";
    let taken_since = dialect.plus("cronlatch_now()", "-15 minutes");
    let rerun_at = repeats(dialect, "r");
    let is_answered = is_answered(dialect);
    format!(
        "WITH taken AS MATERIALIZED (
    SELECT job, coalesce(host, '') AS target, coalesce(start_at, made_at) AS at, rerun_at, is_backfill FROM requests
    WHERE done_at BETWEEN (SELECT {taken_since}) AND {now} AND outcome NOT IN ('cancelled', 'missed', 'restored')
), repeats AS MATERIALIZED (
    SELECT r.job, r.target, coalesce(r.not_before, r.created_at) AS at, r.scheduled_at FROM runs r
    WHERE r.state IN ('waiting', 'claimed', 'running') AND r.started_at IS NULL
      AND (r.attempt > 1 AND NOT ({is_answered}) OR {rerun_at} IS NOT NULL)
    UNION ALL
    SELECT job, coalesce(host, ''), coalesce(start_at, made_at), coalesce(start_at, made_at) FROM requests
    WHERE done_at IS NULL AND CASE WHEN rerun_at IS NULL THEN false ELSE true END
    UNION ALL
    SELECT job, target, at, at FROM taken WHERE rerun_at IS NOT NULL AND NOT is_backfill
)
SELECT * FROM (
    SELECT 1 AS source, {COLUMNS}, r.at AS repeat_at, r.scheduled_at AS repeat_for FROM repeats r CROSS JOIN start_watches w
    WHERE w.job = r.job AND w.target IN ('', r.target) AND w.due_at IS NULL AND r.at > w.settled_through AND r.at <= {now}
    ORDER BY r.at LIMIT {BATCH}) repeated
UNION ALL
SELECT 2, due.*, NULL, NULL FROM (
    SELECT {COLUMNS} FROM start_watches w WHERE w.check_at <= {now} ORDER BY w.check_at LIMIT {BATCH}) due
ORDER BY source, repeat_at, job, target"
    )
});

/// Whether the attempt before the run `r` was declined.
const FOLLOWS_DECLINE: &str = "coalesce((SELECT d.started_at IS NOT NULL AND d.state = 'skipped' FROM runs d
    WHERE d.job = r.job AND d.scheduled_at = r.scheduled_at AND d.target = r.target AND d.attempt = r.attempt - 1
    LIMIT 1), false)";

/// Whether the run `r` follows a decline by the host of `trigger --host`. The request then has its answer, and no other
/// host owes a run.
fn is_answered(dialect: Dialect) -> String {
    let chosen_host = of_request(dialect, "r", "host");
    let rerun_at = repeats(dialect, "r");
    format!("r.attempt = 2 AND {chosen_host} IS NOT NULL AND {rerun_at} IS NULL AND {FOLLOWS_DECLINE}")
}

pub(super) const AFTER_DECLINES: Sql = Sql::Composed(|dialect| {
    let newest = format!(
        "WHERE n.job = i.job AND n.target = i.target AND n.scheduled_at <= {} ORDER BY n.scheduled_at DESC LIMIT $1",
        latest_time(dialect)
    );
    format!(
        "SELECT r.job, r.target, r.created_at, r.scheduled_at FROM {} {}
WHERE r.attempt > 1 AND r.created_at > i.at AND {FOLLOWS_DECLINE} AND NOT ({})",
        subjects_table(dialect, 2),
        join_runs(dialect, &newest),
        is_answered(dialect)
    )
});

pub(super) const ALL_LATE: Sql = Sql::Composed(|_| {
    format!("SELECT {COLUMNS} FROM start_watches w WHERE late_since IS NOT NULL ORDER BY job, target")
});

pub(super) const ONE_LATE: Sql = Sql::Composed(|_| {
    format!("SELECT {COLUMNS} FROM start_watches w WHERE job = $1 AND target = $2 AND late_since IS NOT NULL")
});

pub(super) const EDITED: Sql =
    Sql::Composed(|_| format!("SELECT {COLUMNS} FROM start_watches w WHERE former_rules <> ''"));

/// The search for a subject's last run passes the job's newer runs with other targets. It therefore ends at `$2`, and leaves
/// out forgotten hosts, of which an autoscaled fleet has thousands.
pub(super) const FORMER_HOLDERS: Sql = Sql::Composed(|dialect| {
    let last_run = join_runs(
        dialect,
        "WHERE n.job = p.job AND n.target = p.target AND n.scheduled_at > $2 AND n.started_at IS NOT NULL
        ORDER BY n.scheduled_at DESC LIMIT 1",
    );
    format!(
        "SELECT r.job, r.target, r.resource FROM (
    SELECT job, target FROM job_progress WHERE target = '' OR target IN (SELECT host FROM host_jobs WHERE NOT forgotten)
    EXCEPT SELECT job, target FROM start_watches
) p {last_run} WHERE r.finished_at IS NULL OR r.finished_at > $1"
    )
});

pub(super) const SELECTED: Sql = Sql::Composed(|dialect| {
    let table = dialect.table(1, &[JOB, TARGET]);
    format!("SELECT {COLUMNS} FROM {table} CROSS JOIN start_watches w WHERE w.job = i.job AND w.target = i.target")
});

pub(super) const DEFINITIONS: Sql = Sql::Composed(|dialect| {
    let (jobs, locks) = (dialect.in_list("$1"), dialect.in_list("$2"));
    format!("SELECT job, target, lock_key, rule FROM start_watches WHERE job {jobs} OR lock_key {locks}")
});

/// The start of the run `r`, or null. A host only estimates the database's clock, so a start can seem to precede the
/// time at which it was due. A declined attempt has had a process, but is skipped and is no start.
fn start(dialect: Dialect) -> String {
    format!(
        "CASE WHEN r.started_at IS NOT NULL AND r.state <> 'skipped'
    THEN {}(r.started_at, r.scheduled_at, coalesce(r.not_before, r.started_at),
        CASE WHEN r.attempt > 1 OR r.origin <> 'schedule' THEN r.created_at ELSE r.started_at END) END",
        dialect.greatest()
    )
}

/// Joins each row of a table with the runs `r` that `selection`, which follows `FROM runs n`, finds for it.
fn join_runs(dialect: Dialect, selection: &str) -> String {
    match dialect {
        Dialect::Postgres => format!("CROSS JOIN LATERAL (SELECT n.* FROM runs n {selection} OFFSET 0) r"),
        Dialect::Sqlite => format!("CROSS JOIN runs r ON r.rowid IN (SELECT n.rowid FROM runs n {selection})"),
    }
}

/// A backlog starts oldest first, and newer times can pass it. So its latest starts are not those of the newest times,
/// but the ones just before its oldest waiting run. They are not found while a still older run waits for one host. A run
/// in the future was recorded under a wrong clock.
pub(super) const STARTED_RUNS: Sql = Sql::Composed(|dialect| {
    let latest = latest_time(dialect);
    // Without the sum, PostgreSQL might look for the minimum by walking through the job's history.
    let time = dialect.pick("o.scheduled_at + interval '0'", "o.scheduled_at");
    let oldest_owed = format!(
        "(SELECT min({time}) FROM runs o {} WHERE o.job = i.job AND o.target = i.target AND o.owed = true
          AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting' AND {time} <= {latest})",
        dialect.indexed_by("runs_open_by_job")
    );
    format!("{}\nUNION\n{}", started_up_to(dialect, &latest), started_up_to(dialect, &oldest_owed))
});

/// Reads the trigger index backwards from `time`, through at most 5,000 runs of a job that keeps being skipped.
fn started_up_to(dialect: Dialect, time: &str) -> String {
    let newest = format!(
        "FROM runs n WHERE n.job = i.job AND n.target = i.target AND n.scheduled_at <= {time}
        ORDER BY n.scheduled_at DESC LIMIT 5000) s WHERE s.started_at IS NOT NULL AND s.state <> 'skipped' LIMIT $1"
    );
    let runs = match dialect {
        Dialect::Postgres => format!("LATERAL (SELECT s.* FROM (SELECT n.* {newest}) r"),
        Dialect::Sqlite => {
            format!(
                "runs r ON r.rowid IN (SELECT s.address FROM (SELECT n.rowid AS address, n.started_at, n.state {newest})"
            )
        }
    };
    format!(
        "SELECT r.job, r.target, coalesce({}, r.scheduled_at) AS counts_for, r.claimed_at,
       {} AS started_at, r.finished_at, r.state = 'succeeded' AS has_succeeded, r.reason, r.resource
FROM {} CROSS JOIN {runs} WHERE r.finished_at IS NULL OR r.finished_at > i.at",
        repeats(dialect, "r"),
        start(dialect),
        subjects_table(dialect, 2)
    )
}

/// The rows of a manual rerun have the time of its request.
pub(super) const PROGRESS: Sql = Sql::Composed(|dialect| {
    let start = start(dialect);
    format!(
        "WITH wanted AS MATERIALIZED (SELECT DISTINCT i.job, i.target, i.at FROM {}), times AS MATERIALIZED (
    SELECT w.*, w.at AS row_at FROM wanted w
    UNION ALL
    SELECT w.*, coalesce(q.start_at, q.made_at) FROM wanted w CROSS JOIN requests q WHERE q.rerun_at = w.at AND q.job = w.job
)
SELECT t.job, t.target, t.at, max({start}) AS last_start,
       max(CASE WHEN r.finished_at IS NOT NULL THEN {start} END) AS last_ended_start,
       min(CASE WHEN r.state = 'succeeded' THEN r.finished_at END) AS first_success,
       count((SELECT 1 FROM requests q
              WHERE q.run = r.id AND q.kind = 'cancel' AND q.replaced_by IS NULL AND t.row_at = t.at)) > 0 AS is_cancelled
FROM times t {}
WHERE t.row_at = t.at OR {} = t.at
GROUP BY t.job, t.target, t.at",
        subjects_table(dialect, 1),
        join_runs(dialect, "WHERE n.job = t.job AND n.scheduled_at = t.row_at AND n.target = t.target"),
        repeats(dialect, "r")
    )
});

/// An open alert about a late job has the state `waiting`. That of an upstream job covers nothing, and neither does the
/// state of an upstream job that has no alerts.
pub(super) const UNREPORTED: Sql = Sql::Composed(|dialect| {
    let day_ago = dialect.plus("(SELECT cronlatch_now())", "-24 hours");
    format!(
        "WITH RECURSIVE chain (job, target, member) AS (
    SELECT i.job, i.target, i.job FROM {}
    UNION
    SELECT c.job, c.target, u.upstream FROM chain c JOIN job_upstreams u ON u.job = c.member
)
SELECT c.job, c.target, max(CASE WHEN c.member = c.job THEN n.told_through END) AS through,
       count(CASE WHEN c.member = c.job AND n.recovery_due THEN 1 END) > 0 AS recovery_due
FROM chain c
LEFT JOIN notices n ON n.job = c.member AND n.target = c.target AND n.told_through <= (SELECT cronlatch_now())
LEFT JOIN silences s ON s.job = c.member AND s.target = c.target
WHERE c.member = c.job OR EXISTS (SELECT 1 FROM subscriptions WHERE job = c.member)
GROUP BY c.job, c.target
HAVING count(s.told_for) = 0
   AND count(CASE WHEN n.recovery_due AND CASE WHEN n.told_state = 'waiting' THEN c.member = c.job
                  ELSE n.told_through > {day_ago} OR n.failed_through > {day_ago} END THEN 1 END) = 0
ORDER BY c.job, c.target",
        dialect.table(1, &[JOB, TARGET])
    )
});

pub(super) const LAST_SUCCESS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT finished_at FROM runs WHERE job = $1 AND target = $2 AND CASE WHEN state = 'succeeded' THEN true ELSE false END
  AND scheduled_at <= {} ORDER BY scheduled_at DESC LIMIT 1",
        latest_time(dialect)
    )
});

/// Writes what the cancellation of an active run leaves behind: a request that is done.
pub(super) const EXCUSE_RUNS: Sql = Sql::Composed(|dialect| {
    format!(
        "INSERT INTO requests (id, kind, job, run, made_by, reason, made_at, done_at, outcome)
SELECT i.request, 'cancel', r.job, r.id, $1, $2, c.now, c.now, 'cancelled'
FROM {} CROSS JOIN {} CROSS JOIN runs r WHERE r.id = i.run
ON CONFLICT DO NOTHING",
        dialect.clock(),
        dialect.table(3, &[("request", "uuid"), ("run", "uuid")])
    )
});
