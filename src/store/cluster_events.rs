//! Reads the events that happen in the database and not in a daemon, so that the leader can log them.
//!
//! Runs and holds have no index by their end. A reader therefore asks for those that began since its last call, and for
//! those that had not ended then.

use std::ops::RangeInclusive;

use chrono::{DateTime, Utc};

use super::backend::{Backend, List, Parameter, Sql};
use super::rows::{self, Row, column, select_holds};
use super::{HoldRow, PausedJob, Store, StoreError};
use crate::fleet::HostName;
use crate::job::JobName;
use crate::trigger::RunId;

/// What there may be to log.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventSigns {
    pub(crate) now: DateTime<Utc>,
    /// How far this host has logged, and how far any other has.
    pub(crate) logged_here: Option<DateTime<Utc>>,
    pub(crate) logged_elsewhere: Option<DateTime<Utc>>,
    /// The [`Unended::began_after`] that goes with the later of the two.
    pub(crate) open_since: Option<DateTime<Utc>>,
    pub(crate) has_actions: bool,
    pub(crate) has_holds: bool,
    pub(crate) has_chains: bool,
    pub(crate) has_pauses: bool,
}

/// A run or a missed range of an upstream job. A success counts only before a join, which it can reveal as blocked.
#[derive(Clone, Debug)]
pub struct UpstreamRecord {
    pub(crate) run: Option<RunId>,
    pub(crate) job: String,
    pub(crate) target: String,
    pub(crate) times: RangeInclusive<DateTime<Utc>>,
    pub(crate) began_at: DateTime<Utc>,
    /// When its end was recorded.
    pub(crate) ended_at: Option<DateTime<Utc>>,
}

/// Selects the records that have not ended by `after`: those that are open, or began after `began_after`.
#[derive(Clone, Copy, Debug)]
pub struct Unended {
    pub(crate) after: DateTime<Utc>,
    pub(crate) began_after: DateTime<Utc>,
}

/// Every method is safe to repeat.
impl Store {
    pub(crate) async fn event_signs(
        &self,
        host: &HostName,
        since: DateTime<Utc>,
    ) -> Result<Option<EventSigns>, StoreError> {
        self.read(OPERATION, SIGNS).bind(host).bind(since).optional(signs).await
    }

    /// Returns the selected holds and those with these tokens. One that has ended within a second is left out, unless it
    /// has blocked a trigger.
    pub(crate) async fn notable_holds(&self, selected: Unended, tokens: &[i64]) -> Result<Vec<HoldRow>, StoreError> {
        let query = self.read(OPERATION, HOLDS).unprepared().bind(selected.after).bind(selected.began_after);
        query.bind(Parameter::List(List::Bigints(tokens.iter().copied().map(Some).collect()))).map(rows::hold).await
    }

    /// Returns the selected records, and those of `runs`.
    pub(crate) async fn upstream_records(
        &self,
        selected: Unended,
        runs: &[RunId],
    ) -> Result<Vec<UpstreamRecord>, StoreError> {
        let runs = Parameter::List(List::Uuids(runs.iter().map(|run| *run.as_uuid()).collect()));
        let query = self.read(OPERATION, UPSTREAM_RECORDS).unprepared().bind(selected.after).bind(selected.began_after);
        query.bind(runs).map(upstream_record).await
    }

    pub(crate) async fn pauses_ended_after(&self, after: DateTime<Utc>) -> Result<Vec<PausedJob>, StoreError> {
        const SQL: Sql = Sql::Composed(|_| format!("{ENDED_PAUSES} AND paused_until > $1"));
        self.read(OPERATION, SQL).unprepared().bind(after).map(rows::paused_job).await
    }

    pub(crate) async fn ended_pauses_of(&self, job: &JobName) -> Result<Vec<PausedJob>, StoreError> {
        const SQL: Sql = Sql::Composed(|_| format!("{ENDED_PAUSES} AND job = $1 ORDER BY paused_from DESC LIMIT 10"));
        self.read("read a job's latest pauses", SQL).unprepared().bind(job).map(rows::paused_job).await
    }

    /// Returns the job and scheduled time of each downstream run that was recorded as paused in this period.
    pub(crate) async fn paused_downstream(
        &self,
        after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        let query = self.read(OPERATION, PAUSED_DOWNSTREAM).unprepared().bind(after).bind(through);
        query.map(|row| Ok((column(row, "job")?, column(row, "scheduled_at")?))).await
    }

    /// Records that this host logs the events after `from` and up to `next`. Returns `false` if another has begun to.
    pub(crate) async fn claim_events(
        &self,
        host: &HostName,
        from: DateTime<Utc>,
        next: Unended,
    ) -> Result<bool, StoreError> {
        self.write(OPERATION, CLAIM).bind(host).bind(from).bind(next.after).bind(next.began_after).has_row().await
    }
}

fn signs(row: &impl Row) -> Result<EventSigns, StoreError> {
    Ok(EventSigns {
        now: column(row, "now")?,
        logged_here: column(row, "logged_here")?,
        logged_elsewhere: column(row, "logged_elsewhere")?,
        open_since: column(row, "open_since")?,
        has_actions: column(row, "has_actions")?,
        has_holds: column(row, "has_holds")?,
        has_chains: column(row, "has_chains")?,
        has_pauses: column(row, "has_pauses")?,
    })
}

fn upstream_record(row: &impl Row) -> Result<UpstreamRecord, StoreError> {
    Ok(UpstreamRecord {
        run: column(row, "id")?,
        job: column(row, "job")?,
        target: column(row, "target")?,
        times: row.time("first_at")?..=row.time("last_at")?,
        began_at: column(row, "created_at")?,
        ended_at: column(row, "ended_at")?,
    })
}

const OPERATION: &str = "log the cluster's events";

/// Without statistics, PostgreSQL uses an index only for a range that has both ends.
const SINCE_BEGINNING: &str = "BETWEEN $2 AND '9999-12-31T23:59:59.999Z'";

/// A time in the future is left over from a clock that was set back.
const SIGNS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT c.now,
    (SELECT max(logged_through) FROM host_jobs WHERE host = $1 AND logged_through <= c.now) AS logged_here,
    (SELECT max(logged_through) FROM host_jobs WHERE host <> $1 AND logged_through <= c.now) AS logged_elsewhere,
    (SELECT log_open_since FROM host_jobs WHERE logged_through <= c.now ORDER BY logged_through DESC LIMIT 1) AS open_since,
    coalesce((SELECT max(made_at) FROM activity) > $2, false) AS has_actions,
    coalesce((SELECT max(acquired_at) FROM holds) > $2, false) AS has_holds,
    EXISTS (SELECT 1 FROM job_upstreams) AS has_chains,
    EXISTS (SELECT 1 FROM pause_windows WHERE starts_at <= c.now AND (ends_at IS NULL OR ends_at > c.now))
        OR coalesce((SELECT max(paused_until) FROM pauses) > $2, false) AS has_pauses
FROM {}",
        dialect.clock()
    )
});

const HOLDS: Sql = Sql::Composed(|dialect| {
    format!(
        "{select} WHERE h.ended_at IS NULL
UNION {select} WHERE h.token {is_listed}
UNION {select} WHERE h.acquired_at {SINCE_BEGINNING} AND h.ended_at > $1 AND (
    h.ended_at >= {second_later}
    OR h.acquired_at IN (SELECT held_since FROM runs WHERE created_at {SINCE_BEGINNING} AND held_since IS NOT NULL))",
        select = select_holds(dialect),
        is_listed = dialect.in_list("$3"),
        second_later = dialect.plus("h.acquired_at", "1 second"),
    )
});

/// An offline run gets its row after it has finished. The IDs of ranges are nearly in the order of their recording.
const UPSTREAM_RECORDS: Sql = Sql::Composed(|dialect| {
    let runs = format!(
        "SELECT id, job, target, scheduled_at AS first_at, scheduled_at AS last_at, created_at,
    CASE WHEN finished_at < created_at THEN created_at ELSE finished_at END AS ended_at
FROM runs WHERE job || '' IN (SELECT upstream FROM job_upstreams) AND ({} <> 'succeeded' OR job || '' IN (
    SELECT upstream FROM job_upstreams WHERE job IN (SELECT job FROM job_upstreams GROUP BY job HAVING count(*) > 1)))",
        dialect.unindexed("state")
    );
    format!(
        "{runs} AND state IN ('waiting', 'claimed', 'running')
UNION {runs} AND id {is_listed}
UNION {runs} AND created_at {SINCE_BEGINNING} AND (finished_at > $1 OR created_at > $1)
UNION SELECT NULL, job, target, range_from, range_to, recorded_at, recorded_at FROM trigger_ranges
WHERE id BETWEEN coalesce((SELECT id FROM trigger_ranges WHERE recorded_at < {minute_earlier} ORDER BY id DESC LIMIT 1), 0)
        AND (SELECT max(id) FROM trigger_ranges)
  AND job || '' IN (SELECT upstream FROM job_upstreams) AND kind = 'missed' AND recorded_at > $1",
        is_listed = dialect.in_list("$3"),
        minute_earlier = dialect.plus("$1", "-1 minute"),
    )
});

const ENDED_PAUSES: &str = "SELECT job, paused_from AS paused_at, paused_until, paused_by, paused_reason FROM pauses
WHERE paused_until <= (SELECT cronlatch_now())";

const PAUSED_DOWNSTREAM: Sql = Sql::Same(
    "SELECT job, scheduled_at FROM runs r
WHERE created_at > $1 AND created_at <= $2 AND r.trigger = 'after' AND reason = 'paused' AND finished_at IS NOT NULL",
);

/// The commit is asynchronous. Its loss only repeats some lines, whereas waiting for an absent standby would keep a
/// connection from the heartbeat.
const CLAIM: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE host_jobs SET logged_through = $3, log_open_since = $4
WHERE host = $1 AND NOT EXISTS (
    SELECT 1 FROM host_jobs WHERE host <> $1 AND logged_through > $2 AND logged_through <= cronlatch_now())
RETURNING {}",
        dialect.pick("set_config('synchronous_commit', 'off', true)", "host")
    )
});
