//! Reads the facts about waiting runs, and applies what [`decide`] makes of them.
//!
//! A decision is applied only if the run still waits with the deadline that was read, so any number of daemons and
//! commands can decide at once. A run whose row is locked is passed over, and the next decision finds it again.

mod facts;
mod writes;

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::backend::Backend;
use super::{Holder, LostRun, OverdueRun, StoreError, WaitingRun};
use crate::clock::Expected;
use crate::fleet::HostName;
use crate::store::Store;
use crate::trigger::Trigger;
use crate::trigger::waiting::{AtDeadline, Blocker, Decision, DropCause, PauseSpan, WaitFacts, decide};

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

/// What a call of [`Store::apply_decisions`] has changed. Runs that another caller was faster with are not included.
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

impl Store {
    /// Returns the runs in the order in which they began to wait.
    pub(crate) async fn wait_facts(&self, scope: Scope<'_>) -> Result<Vec<WaitFacts>, StoreError> {
        facts::list(self, scope).await
    }

    /// Returns, by job and in order, the pauses that have begun and had not ended by `since`.
    pub(crate) async fn pauses_since(
        &self,
        jobs: &[&str],
        since: DateTime<Utc>,
    ) -> Result<HashMap<String, Vec<PauseSpan>>, StoreError> {
        facts::pauses_since(self, jobs.to_vec(), since).await
    }

    /// Asks whether the run would get its lock, as a claim does, but changes nothing. A waiting retry that is tied to a
    /// host counts only if that is `only_host`, the one host that is available for the run.
    pub(crate) async fn blocker_of(
        &self,
        run: &WaitFacts,
        only_host: Option<&HostName>,
    ) -> Result<Option<Blocked>, StoreError> {
        let host = only_host.map_or("", HostName::as_str);
        on_database!(self.ask_for_turn(run, host))
    }

    /// Stores the decisions that need it. After an error, some may have been stored.
    pub(crate) async fn apply_decisions(&self, decided: &[Decided<'_>]) -> Result<Applied, StoreError> {
        writes::apply(self, decided).await
    }

    /// Closes up to 100 runs that are past their deadline, as a daemon that has neither definitions nor hosts would.
    /// For the store's tests.
    pub async fn close_overdue(&self) -> Result<Vec<OverdueRun>, StoreError> {
        let (runs, mut decided) = (self.wait_facts(Scope::Expired).await?, Vec::new());
        for run in &runs {
            let (blocker, holder) = self.blocker_of(run, None).await?.map(|it| (it.blocker, it.holder)).unzip();
            let deadline = AtDeadline::with_host(blocker);
            decided.push(Decided { run, decision: decide(run, None, Some(deadline)), holder: holder.flatten() });
        }
        Ok(self.apply_decisions(&decided).await?.dropped.into_iter().map(|(run, _)| run).collect())
    }

    /// Marks up to 100 active runs without a live lock as lost, and queues their reruns. Safe to repeat.
    ///
    /// No run is marked as lost while the database's clock differs from `expected_now` by more than a second. On
    /// PostgreSQL each lost run has its own transaction, and one whose rows are locked is left for the next call. An
    /// error is returned only if no run was marked before it. If the call is cancelled, runs may have been marked
    /// without being returned to any caller.
    pub async fn lose_runs(&self, expected_now: Option<Expected>) -> Result<Vec<LostRun>, StoreError> {
        on_database!(self.lose_runs(expected_now))
    }
}

impl From<&WaitFacts> for WaitingRun {
    fn from(facts: &WaitFacts) -> Self {
        let &WaitFacts { run, attempt, kind, created_at, wait_until, retries, .. } = facts;
        let (trigger, manual) = (facts.trigger.clone(), facts.manual.clone());
        Self { run, trigger, attempt, kind, since: created_at, wait_until, retries, manual }
    }
}

impl Store {
    /// Returns up to 1,000 waiting runs that `host` could claim now, in the order in which they began to wait. Of the
    /// owed runs of one job and target, only the oldest is included.
    pub async fn waiting(&self, host: &HostName) -> Result<Vec<WaitingRun>, StoreError> {
        let runs = facts::list(self, Scope::Host(host)).await?;
        Ok(runs.iter().filter(|run| run.is_next()).take(1_000).map(WaitingRun::from).collect())
    }
}

/// Decides on a job's runs after a change of its pause, and returns how many that closed. The rest is left to the daemons.
pub(super) async fn apply_pause(backend: &impl Backend, job: &str) -> Result<u64, StoreError> {
    let runs = facts::list(backend, Scope::Jobs(&[job])).await?;
    let decided = runs.iter().map(|run| Decided { run, decision: decide(run, None, None), holder: None });
    Ok(writes::apply(backend, &Vec::from_iter(decided)).await?.dropped.len() as u64)
}
