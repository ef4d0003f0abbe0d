//! Reads the facts about waiting runs, and applies what [`decide`] makes of them.
//!
//! A decision is applied only if the run still waits with the deadline that was read, so any number of daemons and
//! commands can decide at once. A run whose row is locked is passed over, and the next decision finds it again.

mod facts;
mod fallback;
mod writes;

use std::collections::HashMap;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::backend::Backend;
use super::history::queries as history;
use super::{Cancel, Holder, OverdueRun, Recovered, RunRow, StoreError, WaitingRun};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::trigger::waiting::{AtDeadline, Blocker, Decision, DropCause, PauseSpan, WaitFacts, decide};
use crate::trigger::{RunId, Trigger};

/// How many runs past their deadline one pass reads.
pub(crate) const EXPIRED_BATCH: u32 = 100;

/// Which waiting runs to read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Scope<'a> {
    /// What a host has to look at: the first `depth` runs of each lock's queue that it may take, each job's next run that
    /// is in no queue, and one run that is past its deadline. The cost does not depend on the length of the queues.
    Heads {
        host: &'a HostName,
        depth: u32,
    },
    /// All runs that a host may take, except those behind an older owed run.
    Host(&'a HostName),
    Jobs(&'a [&'a str]),
    /// Up to [`EXPIRED_BATCH`] runs that are past their deadline.
    Expired,
}

/// What keeps a run from getting its lock at this moment.
#[derive(Clone, Debug)]
pub(crate) struct Blocked {
    pub blocker: Blocker,
    pub holder: Option<Holder>,
}

impl Blocked {
    pub(super) fn new(holder: Option<Holder>, backfill_until: Option<DateTime<Utc>>) -> Self {
        Self { blocker: Blocker { since: holder.as_ref().map(|holder| holder.acquired_at), backfill_until }, holder }
    }
}

/// A decision about a run, with the holder that its record names if it is dropped as blocked.
#[derive(Clone, Debug)]
pub(crate) struct Decided<'a> {
    pub run: &'a WaitFacts,
    pub decision: Decision,
    pub holder: Option<Holder>,
}

/// What a call of [`Waits::apply`] has changed. Runs that another caller was faster with are not included.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    pub dropped: Vec<(OverdueRun, DropCause)>,
    /// The number of runs that got new terms.
    pub revised: usize,
}

/// A trigger that has an active run or a waiting retry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InProgress {
    pub trigger: Trigger,
    pub is_waiting: bool,
    /// The end of its delay, if it has one.
    pub not_before: Option<DateTime<Utc>>,
}

#[async_trait]
#[expect(private_interfaces, reason = "the trait is `pub` only because `LockQueues` mentions it")]
pub trait Waits: Send + Sync {
    /// Returns the runs in the order in which they began to wait.
    async fn list(&self, scope: Scope<'_>) -> Result<Vec<WaitFacts>, StoreError>;

    /// Returns the ID of every waiting run of the fleet or this host, and whether it is in the queue of a lock.
    async fn waiting_ids(&self, host: &HostName) -> Result<Vec<(RunId, bool)>, StoreError>;

    /// Returns, by job and in order, the pauses that have begun and had not ended by `since`.
    async fn pauses(&self, jobs: &[&str], since: DateTime<Utc>) -> Result<HashMap<String, Vec<PauseSpan>>, StoreError>;

    /// Asks whether the run would get its lock, as a claim does, but changes nothing. A waiting retry that is tied to a
    /// host counts only if that is `only_host`, the one host that is available for the run.
    async fn blocked(&self, run: &WaitFacts, only_host: Option<&HostName>) -> Result<Option<Blocked>, StoreError>;

    /// Stores the decisions that need it. After an error, some may have been stored.
    async fn apply(&self, decided: &[Decided<'_>]) -> Result<Applied, StoreError>;

    /// Restarts the waits that began under a clock that was ahead. A retry would block its job until that time has come.
    async fn restart_future(&self) -> Result<(), StoreError>;

    /// Cancels all waiting runs of a job for an operator, and returns them.
    async fn cancel_waiting(&self, job: &JobName, cancel: &Cancel) -> Result<Vec<RunId>, StoreError>;

    /// Returns the newest `limit` waiting, claimed and running runs each, of one job or all, in no order. They are read
    /// at one moment, so a run that starts, is requeued or is retried meanwhile is there exactly once.
    async fn open_runs(&self, job: Option<&JobName>, limit: u32) -> Result<Vec<RunRow>, StoreError>;

    /// Returns the triggers of these jobs that are in progress, which a pause does not stop.
    async fn in_progress(&self, jobs: &[&str]) -> Result<Vec<InProgress>, StoreError>;

    /// Whether the host has run this trigger under the job's other `run_on`, or may have.
    async fn has_run_under_other_target(&self, trigger: &Trigger, host: &HostName) -> Result<bool, StoreError>;

    /// Like [`Runs::recover`](super::Runs::recover), but leaves the waiting runs to the caller's decision.
    async fn recover_lost(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError>;
}

#[async_trait]
#[expect(private_interfaces, reason = "see the trait")]
impl<B: Backend> Waits for B {
    async fn list(&self, scope: Scope<'_>) -> Result<Vec<WaitFacts>, StoreError> {
        facts::list(self, scope).await
    }

    async fn waiting_ids(&self, host: &HostName) -> Result<Vec<(RunId, bool)>, StoreError> {
        facts::waiting_ids(self, host).await
    }

    async fn pauses(&self, jobs: &[&str], since: DateTime<Utc>) -> Result<HashMap<String, Vec<PauseSpan>>, StoreError> {
        facts::pauses_since(self, jobs.to_vec(), since).await
    }

    async fn blocked(&self, run: &WaitFacts, only_host: Option<&HostName>) -> Result<Option<Blocked>, StoreError> {
        self.find_blocker(run, only_host).await
    }

    async fn apply(&self, decided: &[Decided<'_>]) -> Result<Applied, StoreError> {
        writes::apply(self, decided).await
    }

    async fn restart_future(&self) -> Result<(), StoreError> {
        writes::restart_future(self).await
    }

    async fn cancel_waiting(&self, job: &JobName, cancel: &Cancel) -> Result<Vec<RunId>, StoreError> {
        writes::cancel_waiting(self, job, cancel).await
    }

    async fn open_runs(&self, job: Option<&JobName>, limit: u32) -> Result<Vec<RunRow>, StoreError> {
        history::open_runs(self, job, limit).await
    }

    async fn in_progress(&self, jobs: &[&str]) -> Result<Vec<InProgress>, StoreError> {
        facts::in_progress(self, jobs).await
    }

    async fn has_run_under_other_target(&self, trigger: &Trigger, host: &HostName) -> Result<bool, StoreError> {
        facts::has_run_under_other_target(self, trigger, host).await
    }

    async fn recover_lost(&self, expected_now: Option<Expected>) -> Result<Recovered, StoreError> {
        Ok(Recovered { lost: self.mark_lost_runs(expected_now).await?, overdue: Vec::new() })
    }
}

impl From<&WaitFacts> for WaitingRun {
    fn from(facts: &WaitFacts) -> Self {
        let &WaitFacts { run, attempt, kind, created_at, wait_until, retries, .. } = facts;
        let (trigger, particulars) = (facts.trigger.clone(), facts.particulars.clone());
        Self { run, trigger, attempt, kind, since: created_at, wait_until, retries, particulars }
    }
}

/// Implements [`Runs::waiting`](super::Runs::waiting).
pub(super) async fn claimable(backend: &impl Backend, host: &HostName) -> Result<Vec<WaitingRun>, StoreError> {
    let runs = facts::list(backend, Scope::Host(host)).await?;
    Ok(runs.iter().filter(|run| run.is_next()).take(1_000).map(WaitingRun::from).collect())
}

/// Decides on a job's runs after a change of its pause, and returns how many that closed. The rest is left to the daemons.
pub(super) async fn apply_pause(backend: &impl Backend, job: &str) -> Result<u64, StoreError> {
    let runs = facts::list(backend, Scope::Jobs(&[job])).await?;
    let decided = runs.iter().map(|run| Decided { run, decision: decide(run, None, None), holder: None });
    Ok(writes::apply(backend, &Vec::from_iter(decided)).await?.dropped.len() as u64)
}

/// Implements [`Runs::close_overdue`](super::Runs::close_overdue), whose caller has neither definitions nor hosts.
pub(super) async fn close_overdue(backend: &impl Backend) -> Result<Vec<OverdueRun>, StoreError> {
    let (runs, mut decided) = (facts::list(backend, Scope::Expired).await?, Vec::new());
    for run in &runs {
        let (blocker, holder) = backend.find_blocker(run, None).await?.map(|it| (it.blocker, it.holder)).unzip();
        let deadline = AtDeadline::with_host(blocker);
        decided.push(Decided { run, decision: decide(run, None, Some(deadline)), holder: holder.flatten() });
    }
    Ok(writes::apply(backend, &decided).await?.dropped.into_iter().map(|(run, _)| run).collect())
}

/// Implements [`Runs::recover`](super::Runs::recover). What was recovered takes precedence over an error, because no other
/// host would report it. The next pass encounters the error again.
pub(super) async fn recover(backend: &impl Backend, expected_now: Option<Expected>) -> Result<Recovered, StoreError> {
    let lost = match backend.mark_lost_runs(expected_now).await {
        Err(error) if !matches!(error, StoreError::Busy { .. }) => return Err(error),
        lost => lost,
    };
    match (lost, close_overdue(backend).await) {
        (Ok(lost), Ok(overdue)) => Ok(Recovered { lost, overdue }),
        (Ok(lost), Err(_)) if !lost.is_empty() => Ok(Recovered { lost, overdue: Vec::new() }),
        (Err(_), Ok(overdue)) if !overdue.is_empty() => Ok(Recovered { lost: Vec::new(), overdue }),
        (Err(error), _) | (_, Err(error)) => Err(error),
    }
}
