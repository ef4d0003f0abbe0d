//! The queries on the timeline, for both databases.
//!
//! Except in `REACH`, `$1` is the creation time of the oldest row to read, and `$2` and `$3` are the start and end of
//! the time window.

use super::{Timeline, TimelineQuery};
use crate::store::backend::{Backend, Dialect, Sql};
use crate::store::rows::{self, column, select_holds, select_lock_uses};
use crate::store::{Store, StoreError};

/// The timeline query.
impl Store {
    /// Returns the use of locks during a period. A hold that began more than a day before the period is included only
    /// while it is still active.
    pub async fn timeline(&self, query: &TimelineQuery) -> Result<Timeline, StoreError> {
        const OPERATION: &str = "read the lock timeline";
        let reach = self.read(OPERATION, REACH).bind(query.earliest()).bind(query.within.end);
        let params = query.params(reach.bind(TimelineQuery::MAX_SCANNED).one(|row| column(row, "reach")).await?);
        let windowed =
            |sql| self.read(OPERATION, sql).unprepared().bind(params.earliest).bind(params.from).bind(params.until);
        let rows = windowed(LOCKS).bind(query.lock.as_ref()).bind(query.most).rows().await?;
        let known = rows.first().map(|row| column(row, "known")).transpose()?.unwrap_or_default();
        let locks = rows.iter().map(rows::lock_count).collect::<Result<Vec<_>, _>>()?;
        let names: Vec<&str> = locks.iter().map(|count| count.lock.as_str()).collect();
        let with_locks = |sql| windowed(sql).bind(names.clone()).bind(params.brief_ms);
        let brief = with_locks(BRIEF).bind(params.part_ms).stream(rows::brief_holds).await?;
        let uses = with_locks(USES).bind(TimelineQuery::MAX_RETURNED).stream_lock_uses().await?;
        let holds = with_locks(HOLDS).bind(TimelineQuery::MAX_RETURNED).stream(rows::hold).await?;
        Ok(Timeline { locks, known, uses, holds, brief, cut_off: None }.cut_off(query, params))
    }
}

/// If the window has more than `$3` runs or holds, the creation time at which reading must stop. Otherwise null.
const REACH: Sql = Sql::Same(
    "SELECT max(at) AS reach FROM (
    SELECT (SELECT created_at FROM runs WHERE created_at >= $1 AND created_at < $2
            ORDER BY created_at DESC LIMIT 1 OFFSET $3) AS at
    UNION ALL
    SELECT (SELECT acquired_at FROM holds WHERE acquired_at >= $1 AND acquired_at < $2
            ORDER BY acquired_at DESC LIMIT 1 OFFSET $3)
) limits",
);

/// Runs created or finished in the window, and older ones that are still open.
fn runs_in_window(dialect: Dialect, select: &str, condition: &str) -> String {
    let created_at = dialect.unindexed("r.created_at");
    format!(
        "{select}
WHERE r.created_at >= $1 AND r.created_at < $3 AND (r.created_at >= $2 OR r.finished_at >= $2) AND {condition}
UNION ALL {select}
WHERE {created_at} < $2 AND r.state IN ('waiting', 'claimed', 'running') AND {condition}"
    )
}

/// The equivalent for holds by commands and API clients.
fn holds_in_window(dialect: Dialect) -> String {
    let select = select_holds(dialect);
    format!(
        "{select}
WHERE h.acquired_at >= $1 AND h.acquired_at < $3 AND h.ended_at >= $2
UNION ALL {select}
WHERE h.ended_at IS NULL AND h.acquired_at < $3 AND (e.ended_at IS NULL OR e.ended_at >= $2)"
    )
}

/// Counts grants and blocked triggers per lock. A trigger counts toward the lock that blocked it, which is not always
/// its job's lock. The slots of a lock are selected, ranked and counted together; `family` must match `split_slot`.
pub const LOCKS: Sql = Sql::Composed(|dialect| {
    let family = dialect.pick(
        r"regexp_replace(lock, '([^ ] *)#slot([2-9]|[1-9][0-9]|100)$', E'\\1')",
        "CASE WHEN lock GLOB '*[^ ]*#slot[2-9]' THEN substr(lock, 1, length(lock) - 6)
              WHEN lock GLOB '*[^ ]*#slot[1-9][0-9]' THEN substr(lock, 1, length(lock) - 7)
              WHEN lock GLOB '*[^ ]*#slot100' THEN substr(lock, 1, length(lock) - 8) ELSE lock END",
    );
    let select = "
SELECT coalesce(r.held_lock, r.resource) AS lock, r.token IS NOT NULL AND r.trigger <> 'retry' AS had_it,
       r.held_since IS NOT NULL AND coalesce(r.claimed_at, r.finished_at, $3) >= $2 AS was_held_off
FROM runs r";
    let (runs, holds) = (runs_in_window(dialect, select, "true"), holds_in_window(dialect));
    format!(
        "WITH counted AS (
    SELECT lock, count(*) FILTER (WHERE was_held_off) AS held_off, count(*) FILTER (WHERE had_it) AS held,
           {family} AS family
    FROM ({runs} UNION ALL SELECT resource, true, false FROM ({holds}) h) seen
    WHERE (had_it OR was_held_off) AND ($4 IS NULL OR substr(lock, 1, length($4)) = $4)
    GROUP BY lock
), totals AS (
    SELECT *, sum(held_off) OVER slots AS all_held_off, sum(held) OVER slots AS all_held
    FROM counted WHERE $4 IS NULL OR $4 IN (lock, family) WINDOW slots AS (PARTITION BY family)
), ranked AS (
    SELECT *, dense_rank() OVER (ORDER BY all_held_off DESC, all_held DESC, family) AS place FROM totals
)
SELECT lock, held_off, held, (SELECT max(place) FROM ranked) AS known FROM ranked WHERE place <= $5 ORDER BY place, lock"
    )
});

/// Whether less than `$5` milliseconds passed between two times.
fn is_short(dialect: Dialect, from: &str, to: &str) -> String {
    match dialect {
        Dialect::Postgres => format!("{to} - {from} < $5 * interval '1 millisecond'"),
        Dialect::Sqlite => format!("(julianday({to}) - julianday({from})) * 86400000 < $5"),
    }
}

/// Whether a run was short and uneventful, so that it appears only in an aggregate.
fn is_brief_run(dialect: Dialect) -> String {
    let is_short = is_short(dialect, "r.claimed_at", "r.finished_at");
    format!(
        "(r.state = 'succeeded' AND r.retries = 0 AND r.taken_from IS NULL AND r.held_since IS NULL AND {is_short})"
    )
}

/// The equivalent for holds by commands and API clients.
fn is_brief_hold(dialect: Dialect) -> String {
    format!("(coalesce(h.ending, '') = 'released' AND {})", is_short(dialect, "h.acquired_at", "h.ended_at"))
}

/// Aggregates brief runs and holds. `$4` is the locks, `$5` the threshold for brief and `$6` the bucket width, both in
/// ms.
pub const BRIEF: Sql = Sql::Composed(|dialect| {
    let (in_locks, is_brief_run, is_brief_hold) =
        (dialect.in_list("$4"), is_brief_run(dialect), is_brief_hold(dialect));
    let held_ms = dialect.pick(
        "round(extract(epoch FROM sum(ended - begun)) * 1000)",
        "round(sum(julianday(ended) - julianday(begun)) * 86400000)",
    );
    let bucket = dialect.pick(
        "floor(extract(epoch FROM begun - $2) * 1000 / $6)",
        "CAST((julianday(begun) - julianday($2)) * 86400000 / $6 AS INTEGER)",
    );
    format!(
        "SELECT lock, count(*) AS count, min(begun) AS begun, max(ended) AS ended, CAST({held_ms} AS bigint) AS held_ms,
       CASE WHEN count(host) = count(*) AND min(host) = max(host) THEN min(host) END AS host,
       CASE WHEN min(what) = max(what) THEN min(what) END AS what,
       CASE WHEN count(*) = 1 THEN min(CAST(run AS text)) END AS run
FROM (
    SELECT r.resource AS lock, r.host, r.job AS what, r.id AS run, r.claimed_at AS begun, r.finished_at AS ended
    FROM runs r
    WHERE r.created_at >= $1 AND r.created_at < $3 AND r.finished_at >= $2 AND r.resource {in_locks} AND {is_brief_run}
    UNION ALL
    SELECT h.resource, CASE WHEN h.owner LIKE h.host || '/%' THEN h.host END, h.made_by || ': ' || h.command, NULL,
           h.acquired_at, h.ended_at
    FROM holds h
    WHERE h.acquired_at >= $1 AND h.acquired_at < $3 AND h.ended_at >= $2 AND h.resource {in_locks} AND {is_brief_hold}
) brief
GROUP BY lock, {bucket}"
    )
});

/// The newest runs that are not brief. `$4` is the locks, `$5` the threshold for brief in ms and `$6` the row limit.
/// With the index on the creation time, SQLite would scan the whole history in this order to find the open runs.
pub const USES: Sql = Sql::Composed(|dialect| {
    let (in_locks, is_brief) = (dialect.in_list("$4"), is_brief_run(dialect));
    let condition = format!("(r.resource {in_locks} OR r.held_lock {in_locks}) AND NOT {is_brief}");
    let runs = runs_in_window(dialect, &select_lock_uses(dialect), &condition);
    format!("SELECT * FROM ({runs}) found ORDER BY {} DESC LIMIT $6", dialect.unindexed("created_at"))
});

/// The equivalent for holds by commands and API clients.
const HOLDS: Sql = Sql::Composed(|dialect| {
    let (holds, in_locks, is_brief) = (holds_in_window(dialect), dialect.in_list("$4"), is_brief_hold(dialect));
    let acquired_at = dialect.unindexed("h.acquired_at");
    format!(
        "SELECT * FROM ({holds}) h WHERE h.resource {in_locks} AND NOT {is_brief} ORDER BY {acquired_at} DESC LIMIT $6"
    )
});
