//! Reads who held locks and for how long, for logs, reports and forecasts. No claim depends on these queries.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::backend::{Backend, Dialect, List, Parameter, Sql};
use super::reports::scan_start;
use super::rows::{self, ATTEMPT_COLUMNS, RUN_COLUMNS, column};
use super::{Attempt, HeldBy, StoreError};
use crate::contention::SharedUse;
use crate::job::JobName;
use crate::lock::{FencingToken, Resource};
use crate::trigger::{RunId, RunState, Target};

/// A run that has ended.
#[derive(Clone, Debug)]
pub struct PastHold {
    pub job: String,
    pub target: Target,
    pub scheduled_at: DateTime<Utc>,
    /// From the claim to the end.
    pub held: Duration,
}

#[async_trait]
pub trait Holders: Send + Sync {
    /// Returns those of `runs` that exist, each with the first holder that blocked it, in no particular order.
    async fn with_blockers(&self, runs: &[RunId]) -> Result<Vec<Attempt>, StoreError>;

    /// Returns the run or command that was granted a lock with this token. A run is found only until it is closed.
    async fn holder_of(&self, lock: &Resource, token: FencingToken) -> Result<Option<HeldBy>, StoreError>;

    /// Returns the exclusive runs and commands of a period and, if `with_hosts` is set, the runs of jobs whose hosts
    /// share one lock.
    async fn shared_uses(&self, since: DateTime<Utc>, with_hosts: bool) -> Result<Vec<SharedUse>, StoreError>;

    /// Returns each job's latest runs that started and ended in this state, up to `limit`.
    async fn latest_holds(&self, jobs: &[&JobName], state: RunState, limit: u32) -> Result<Vec<PastHold>, StoreError>;
}

#[async_trait]
impl<B: Backend> Holders for B {
    async fn with_blockers(&self, runs: &[RunId]) -> Result<Vec<Attempt>, StoreError> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let ids = Parameter::List(List::Uuids(runs.iter().map(|run| *run.as_uuid()).collect()));
        self.read("name the holder of a lock", WITH_BLOCKERS).unprepared().bind(ids).map(rows::attempt).await
    }

    async fn holder_of(&self, lock: &Resource, token: FencingToken) -> Result<Option<HeldBy>, StoreError> {
        let query = self.read("name the holder of a lock", HOLDER_OF).unprepared().bind(lock).bind(token.get());
        query
            .optional(|row| {
                let (run, job, host) = (column(row, "run")?, column(row, "job")?, column(row, "host")?);
                let holding = rows::holding(row)?;
                Ok(HeldBy { run, job, host, resource: None, since: None, left: None, holding, forced_by: None })
            })
            .await
    }

    async fn shared_uses(&self, since: DateTime<Utc>, with_hosts: bool) -> Result<Vec<SharedUse>, StoreError> {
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

    async fn latest_holds(&self, jobs: &[&JobName], state: RunState, limit: u32) -> Result<Vec<PastHold>, StoreError> {
        let names: Vec<&str> = jobs.iter().map(|job| job.as_str()).collect();
        let query = self.read("read the durations of runs", LATEST_HOLDS).unprepared();
        let query = query.bind(names).bind(state).bind(limit);
        query
            .stream(|row| {
                let held = rows::between(column(row, "claimed_at")?, column(row, "finished_at")?);
                let (job, target) = (column(row, "job")?, column(row, "target")?);
                Ok(PastHold { job, target, scheduled_at: column(row, "scheduled_at")?, held })
            })
            .await
    }
}

const WITH_BLOCKERS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT {RUN_COLUMNS}, {ATTEMPT_COLUMNS}
FROM runs r LEFT JOIN runs b ON b.id = r.blocked_by
LEFT JOIN holds h ON r.blocked_by IS NULL AND h.resource = r.held_lock AND h.acquired_at = r.held_since
WHERE r.id {}",
        dialect.in_list("$1")
    )
});

const HOLDER_OF: Sql = Sql::Same(
    "SELECT id AS run, job, host, NULL AS hold_host, NULL AS hold_user, NULL AS hold_command, NULL AS hold_pid
FROM runs WHERE resource = $1 AND token = $2 AND state IN ('waiting', 'claimed', 'running')
UNION ALL SELECT NULL, NULL, host, host, made_by, command, pid FROM holds WHERE token = $2",
);

const SHARED_USES: Sql = Sql::Same(
    "SELECT id AS run, job, token, exclusive, NULL AS host FROM runs WHERE exclusive AND created_at >= $1
UNION ALL SELECT NULL, NULL, token, exclusive, NULL FROM holds WHERE exclusive AND acquired_at >= $1
UNION ALL SELECT id, job, token, false, target FROM runs
WHERE $2 AND job IN (SELECT job FROM job_policies WHERE cluster_lock) AND scheduled_at >= $1 AND target <> ''",
);

/// The conditions are those of the index `runs_ended_by_job`.
const LATEST_HOLDS: Sql = Sql::Composed(|dialect| {
    let is_wanted = dialect.pick(
        "(n.state || ' ' || n.job) COLLATE \"C\" = $2 || ' ' || wanted.value AND n.state || ''",
        "n.state = $2 AND n.job = wanted.value AND n.state",
    );
    let latest = format!(
        "FROM runs n WHERE {is_wanted} NOT IN ('waiting', 'claimed', 'running') ORDER BY n.scheduled_at DESC LIMIT $3"
    );
    let runs = match dialect {
        Dialect::Postgres => format!("unnest($1::text[]) AS wanted (value) CROSS JOIN LATERAL (SELECT n.* {latest}) r"),
        Dialect::Sqlite => format!("json_each($1) AS wanted CROSS JOIN runs r ON r.rowid IN (SELECT n.rowid {latest})"),
    };
    format!(
        "SELECT r.job, r.target, r.scheduled_at, r.claimed_at, r.finished_at FROM {runs}
WHERE r.started_at IS NOT NULL AND r.claimed_at IS NOT NULL AND r.finished_at IS NOT NULL"
    )
});
