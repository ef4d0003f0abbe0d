//! Reads who held locks and for how long, for logs, reports and forecasts. No claim depends on these queries.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::backend::{Backend, Dialect, List, Parameter, Sql};
use super::outcomes::ended_as;
use super::reports::scan_start;
use super::rows::{self, ATTEMPT_COLUMNS, RUN_COLUMNS, Row, column};
use super::{Attempt, HeldBy, Store, StoreError};
use crate::contention::SharedUse;
use crate::job::JobName;
use crate::lock::{FencingToken, Resource};
use crate::trigger::{RunId, RunState, Target};

/// The use of a lock by a run that has ended.
#[derive(Clone, Debug)]
pub struct PastHold {
    pub job: String,
    pub target: Target,
    pub scheduled_at: DateTime<Utc>,
    /// From its start to its end. Retries keep the lock, so a run and its retries count as one.
    pub held: Duration,
}

impl Store {
    /// Returns when the oldest run or hold in the history began.
    pub(crate) async fn first_use(&self) -> Result<Option<DateTime<Utc>>, StoreError> {
        self.read("find the start of the history", FIRST_USE).one(|row| column(row, "at")).await
    }

    /// Returns those of `runs` that exist, each with its recorded blocker, in no particular order.
    pub(crate) async fn with_blockers(&self, runs: &[RunId]) -> Result<Vec<Attempt>, StoreError> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let ids = Parameter::List(List::Uuids(runs.iter().map(|run| *run.as_uuid()).collect()));
        self.read("name the holder of a lock", WITH_BLOCKERS).unprepared().bind(ids).map(rows::attempt).await
    }

    /// Returns those of `locks` that are held, in no particular order.
    pub async fn held_among(&self, locks: &[&Resource]) -> Result<Vec<Resource>, StoreError> {
        let names: Vec<&str> = locks.iter().map(|lock| lock.as_str()).collect();
        self.read("check for held locks", HELD_AMONG).unprepared().bind(names).map(|row| column(row, "resource")).await
    }

    /// Returns the run or command that was granted a lock with this token. A run is found only until it is closed.
    pub async fn holder_of(&self, lock: &Resource, token: FencingToken) -> Result<Option<HeldBy>, StoreError> {
        self.read("name the holder of a lock", HOLDER_OF)
            .unprepared()
            .bind(lock)
            .bind(token.get())
            .optional(party)
            .await
    }

    /// Returns the first run or command that waits for all slots of a lock, if it comes before `run` and so keeps that from
    /// the free ones.
    pub(crate) async fn exclusive_waiter(&self, lock: &Resource, run: RunId) -> Result<Option<HeldBy>, StoreError> {
        self.read("name an exclusive waiter", EXCLUSIVE_WAITER).unprepared().bind(lock).bind(run).optional(party).await
    }

    /// Returns the exclusive runs and commands of a period and, if `with_hosts` is set, the runs of jobs whose hosts
    /// share one lock.
    pub async fn shared_uses(&self, since: DateTime<Utc>, with_hosts: bool) -> Result<Vec<SharedUse>, StoreError> {
        let query = self.read("read how locks were shared", SHARED_USES).unprepared();
        let query = query.bind(scan_start(since)).bind(with_hosts);
        query
            .stream(|row| {
                Ok(SharedUse {
                    job: column(row, "job")?,
                    run: column::<Option<RunId>>(row, "run")?.map(|run| run.to_string()),
                    token: column(row, "token")?,
                    is_exclusive: column(row, "exclusive")?,
                    host: column(row, "host")?,
                })
            })
            .await
    }

    /// Returns each job's latest runs that started and ended in this state, up to `limit`.
    pub(crate) async fn latest_holds(
        &self,
        jobs: &[&JobName],
        state: RunState,
        limit: u32,
    ) -> Result<Vec<PastHold>, StoreError> {
        let names: Vec<&str> = jobs.iter().map(|job| job.as_str()).collect();
        let query = self.read("read the durations of runs", LATEST_HOLDS).unprepared();
        let query = query.bind(names).bind(state).bind(limit);
        query
            .stream(|row| {
                let held = rows::between(column(row, "began")?, column(row, "finished_at")?);
                let (job, target) = (column(row, "job")?, column(row, "target")?);
                Ok(PastHold { job, target, scheduled_at: column(row, "scheduled_at")?, held })
            })
            .await
    }
}

/// Decodes a run or command.
fn party(row: &impl Row) -> Result<HeldBy, StoreError> {
    let (run, job, host, holding) =
        (column(row, "run")?, column(row, "job")?, column(row, "host")?, rows::holding(row)?);
    Ok(HeldBy { run, job, host, resource: None, since: None, left: None, holding, forced_by: None })
}

const FIRST_USE: Sql = Sql::Same(
    "SELECT min(at) AS at FROM (SELECT min(created_at) AS at FROM runs UNION ALL SELECT min(acquired_at) FROM holds) firsts",
);

const WITH_BLOCKERS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM runs r LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON r.blocked_by IS NULL AND h.resource = r.held_lock AND h.acquired_at = r.held_since
WHERE r.id {}",
        dialect.in_list("$1")
    )
});

const HELD_AMONG: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT resource FROM distributed_locks
WHERE resource {} AND released_at IS NULL AND expires_at > (SELECT cronlatch_now())",
        dialect.in_list("$1")
    )
});

#[rustfmt::skip]
const HOLDER_OF: Sql = Sql::Same(concat!("
SELECT id AS run, job, host, NULL AS hold_host, NULL AS hold_user, NULL AS hold_command, NULL AS hold_pid
FROM runs WHERE resource = $1 AND token = $2 AND state IN ('waiting', 'claimed', 'running')
UNION ALL SELECT NULL, NULL, CASE WHEN ", has_label!(), " THEN command ELSE host END, host, made_by, command, pid
FROM holds h WHERE token = $2"));

const EXCLUSIVE_WAITER: Sql = Sql::Same(
    "SELECT CASE WHEN job IS NOT NULL THEN waiter END AS run, job, host, host AS hold_host, made_by AS hold_user,
       command AS hold_command, pid AS hold_pid
FROM cronlatch_queue q WHERE lock = $1 AND slots = 1 AND is_present AND is_ready
  AND NOT EXISTS (SELECT 1 FROM lock_waiters w WHERE w.waiter = $2 AND w.lock = $1 AND w.since <= q.since)
ORDER BY since LIMIT 1",
);

/// Without statistics, PostgreSQL uses the indexes only for a range that has both ends.
const SHARED_USES: Sql = Sql::Same(
    "SELECT id AS run, job, token, exclusive, NULL AS host FROM runs
WHERE exclusive AND created_at BETWEEN $1 AND '9999-12-31T23:59:59.999Z'
UNION ALL SELECT NULL, NULL, token, exclusive, NULL FROM holds
WHERE exclusive AND acquired_at BETWEEN $1 AND '9999-12-31T23:59:59.999Z'
UNION ALL SELECT id, job, token, false, target FROM runs
WHERE $2 AND job IN (SELECT job FROM job_policies WHERE cluster_lock) AND scheduled_at >= $1 AND target <> ''",
);

const LATEST_HOLDS: Sql = Sql::Composed(|dialect| {
    let wanted = ended_as(dialect, "n", "$2", "wanted.value");
    let latest = format!("FROM runs n {wanted} ORDER BY n.scheduled_at DESC LIMIT $3");
    let runs = match dialect {
        Dialect::Postgres => format!("unnest($1::text[]) AS wanted (value) CROSS JOIN LATERAL (SELECT n.* {latest}) r"),
        Dialect::Sqlite => format!("json_each($1) AS wanted CROSS JOIN runs r ON r.rowid IN (SELECT n.rowid {latest})"),
    };
    let same_hold = "FROM runs o
    WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
      AND o.token = r.token";
    format!(
        "SELECT r.job, r.target, r.scheduled_at, r.finished_at,
       CASE WHEN r.retries = 0 THEN r.started_at ELSE coalesce((SELECT min(o.started_at) {same_hold}), r.started_at) END AS began
FROM {runs} WHERE r.started_at IS NOT NULL AND r.finished_at IS NOT NULL
  AND (r.state <> 'failed' OR NOT EXISTS (SELECT 1 {same_hold} AND o.attempt > r.attempt))"
    )
});
