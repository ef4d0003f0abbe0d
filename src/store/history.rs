//! Types for listing and pruning the run history.

pub(super) mod queries;

use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use crate::job::JobName;
use crate::lock::FencingToken;
use crate::trigger::{Origin, RangeKind, RunId, RunIdSuffix, RunState, Target, TriggerKind};

/// Selects rows of the run history.
#[derive(Clone, Debug)]
pub struct RunFilter {
    /// Only runs of this job.
    pub job: Option<JobName>,
    /// Only runs in this state.
    pub state: Option<RunState>,
    /// Only runs scheduled at or after this time.
    pub since: Option<DateTime<Utc>>,
    /// Only runs older than this one, for pagination. If `job`, `state` or `since` is set, the run must still exist.
    pub before: Option<RunId>,
    /// Only runs whose ID has this suffix.
    pub id_end: Option<RunIdSuffix>,
    /// The maximum number of rows. They are returned newest first: by scheduled time for one job, else by creation.
    pub limit: u32,
}

/// The index that a history query uses, chosen so that it reads few more rows than it returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HistoryIndex {
    /// The primary key.
    Newest,
    /// The index on creation time.
    Since,
    /// The index on job and scheduled time.
    OfJob,
    /// The index on final state, job and scheduled time.
    OfJobInState,
    /// The partial index on runs that ended without success.
    EndedOtherwise,
    /// The partial index on unfinished runs.
    Open,
    /// The index on ID suffixes.
    IdEnd,
}

impl RunFilter {
    /// Returns a filter that selects `run`. If that run does not exist, the filter selects the next older one.
    pub fn of_run(run: RunId) -> Self {
        let next = run.as_uuid().as_u128().checked_add(1);
        let before = next.map(|next| RunId::from_uuid(Uuid::from_u128(next)));
        Self { job: None, state: None, since: None, before, id_end: None, limit: 1 }
    }

    fn index(&self) -> HistoryIndex {
        if self.id_end.is_some() {
            return HistoryIndex::IdEnd;
        }
        match (self.state, &self.job, self.since) {
            (Some(state), ..) if !state.is_final() => HistoryIndex::Open,
            (None, Some(_), _) => HistoryIndex::OfJob,
            (Some(_), Some(_), _) => HistoryIndex::OfJobInState,
            (Some(RunState::Succeeded) | None, None, Some(_)) => HistoryIndex::Since,
            (Some(RunState::Succeeded) | None, None, None) => HistoryIndex::Newest,
            (Some(_), None, _) => HistoryIndex::EndedOtherwise,
        }
    }
}

/// A stored range of triggers that did not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissedRow {
    /// The job's name, which may no longer be configured.
    pub job: String,
    /// The triggers' target.
    pub target: Target,
    /// Whether they were missed, paused or in a blackout.
    pub kind: RangeKind,
    /// The first scheduled time.
    pub from: DateTime<Utc>,
    /// The last scheduled time.
    pub to: DateTime<Utc>,
    /// A lower bound on the number of triggers.
    pub count: u64,
    /// Why they did not run.
    pub reason: String,
    /// When the range was recorded.
    pub recorded_at: DateTime<Utc>,
}

/// The retention policy for one step of [`Store::prune`](crate::store::Store::prune).
#[derive(Clone, Debug)]
pub struct Retention {
    /// How long rows are kept, unless a job exceeds `keep_runs`. Each job's latest outcome and latest success, and
    /// the rows that open runs depend on, are always kept.
    pub keep: Duration,
    /// The number of runs kept per job. Failed and lost runs are kept for `keep` regardless.
    pub keep_runs: u32,
    /// The age below which nothing is pruned, because the trigger could still be claimed.
    pub horizon: Duration,
    /// The job after which pruning by count resumes, from [`Pruned::next`].
    pub after: Option<JobName>,
}

/// The result of one pruning step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// The number of runs deleted.
    pub runs: u64,
    /// The last job examined, or `None` if no jobs remain.
    pub next: Option<JobName>,
}

/// A row of `runs`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunRow {
    /// The run's ID.
    pub run: RunId,
    /// The job's name, which may no longer be configured.
    pub job: String,
    /// The scheduled time.
    pub scheduled_at: DateTime<Utc>,
    /// The trigger's target.
    pub target: Target,
    /// The trigger's source.
    pub origin: Origin,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// What caused the run.
    pub kind: TriggerKind,
    /// The run's state.
    pub state: RunState,
    /// The host that claimed the run.
    pub host: Option<String>,
    /// The name of the run's lock.
    pub resource: String,
    /// The fencing token, if the lock was granted.
    pub token: Option<FencingToken>,
    /// When the run was claimed.
    pub claimed_at: Option<DateTime<Utc>>,
    /// When the process started.
    pub started_at: Option<DateTime<Utc>>,
    /// When the run ended.
    pub finished_at: Option<DateTime<Utc>>,
    /// When the run stops waiting for a host or its lock.
    pub wait_until: Option<DateTime<Utc>>,
    /// The earliest start time. For a catch-up run whose successors are spaced from it, this becomes its claim time.
    pub not_before: Option<DateTime<Utc>>,
    /// The exit code, if the process exited.
    pub exit_code: Option<i32>,
    /// The signal that terminated the process, if any.
    pub signal: Option<i32>,
    /// An explanation of the state.
    pub reason: Option<String>,
    /// The run that held the lock when this one was due.
    pub blocked_by: Option<RunId>,
    /// The last lines of output.
    pub output_tail: Option<String>,
    /// The CPU time of all processes.
    pub cpu: Option<Duration>,
    /// The peak resident memory of the largest process or, with cgroup limits, of the whole tree, in KiB.
    pub memory_peak_kib: Option<u64>,
}
