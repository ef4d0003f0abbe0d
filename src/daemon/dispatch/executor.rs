//! Passes granted runs to the [`Runner`] and tracks them until they end.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::admission::Admitted;
use super::claim::{assignment, label};
use super::host_choice::HostChoice;
use super::hosted_run::HostedRun;
use super::inheritance::{NotInherited, inherit};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::holders::holder_name;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::scheduler::DueTrigger;
use crate::daemon::slots::{ActiveRun, RunSlots};
use crate::events::{self, LockWait, RunLabel, Takeover};
use crate::lock::{FencingToken, Resource};
use crate::run::{
    Assignment, DetachedRun, GrantedTo, NO_FREE_SLOT, OfflineStart, RunHost, Runner, StopLevel, SupervisionOutcome,
};
use crate::store::{Claim, Grant, StoreError};
use crate::trigger::{ReasonCode, Trigger, TriggerKind};

/// How long the task of a finished offline run waits for it to be recorded. Recording continues in the background.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

/// The stage after the claim. It is a trait so that dispatch can be tested without processes.
///
/// The futures must not be dropped: the run belongs to this host until they complete.
#[async_trait]
pub(crate) trait Execute: Send + Sync {
    /// Whether the grant comes from a database that has lost no commits. Requeues the run if not.
    async fn verify(&self, assignment: &Assignment, grant: &Grant, token_floor: FencingToken) -> bool;

    /// Runs a job to its end. Requeues it if there is no slot or a reload has changed the job. A waiter brings the
    /// time at which it joined the queue of its lock.
    async fn run(&self, assignment: Assignment, grant: Grant, admitted: Admitted, granted_to: GrantedTo<DateTime<Utc>>);

    /// Runs a trigger under this host's file lock alone. Returns false if only the database can decide about the trigger.
    async fn run_offline(&self, due: &DueTrigger, claim: &Claim, admitted: Admitted) -> bool;

    fn has_run_offline(&self, trigger: &Trigger) -> bool;

    /// Whether an offline run under this lock has yet to be recorded.
    fn awaits_adoption(&self, lock: &Resource) -> bool;
}

pub(crate) struct RunExecutor {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub slots: Arc<RunSlots>,
    pub runner: Arc<Runner>,
    pub choice: Arc<HostChoice>,
    /// The number of waiting runs at the last poll.
    pub waiting_runs: Arc<AtomicUsize>,
}

#[async_trait]
impl Execute for RunExecutor {
    async fn verify(&self, assignment: &Assignment, grant: &Grant, token_floor: FencingToken) -> bool {
        let verified = self.db.restore.verify_grant(grant.token, &assignment.owner, token_floor).await;
        if let Err(reason) = verified {
            self.runner.decline(assignment, grant, reason).await;
        }
        verified.is_ok()
    }

    async fn run(
        &self,
        mut assignment: Assignment,
        grant: Grant,
        admitted: Admitted,
        granted_to: GrantedTo<DateTime<Utc>>,
    ) {
        let active = match admitted {
            Admitted::WithSlot(slot) => self.slots.track(&assignment.job, Some(slot)),
            Admitted::LockHeld => match self.slots.try_acquire() {
                Some(slot) => self.slots.track(&assignment.job, Some(slot)),
                None => return self.runner.decline(&assignment, &grant, NO_FREE_SLOT).await,
            },
        };
        if !self.jobs.is_current(&assignment.job) {
            // The requeued run is taken under the new definition, if there is one.
            self.runner.decline(&assignment, &grant, ReasonCode::Reloaded.as_str()).await;
            return self.ctx.wakeups.waiting_runs.notify_one();
        }
        self.log_granted(&assignment, &grant).await;
        match self.would_repeat(&assignment, &grant, &granted_to).await {
            Ok(false) => {}
            Ok(true) => {
                self.runner.miss(&assignment, &grant, ReasonCode::Edited).await;
                return self.ctx.wakeups.waiting_runs.notify_one();
            }
            Err(error) => {
                self.db.health.record_failure(&error);
                return self.runner.decline(&assignment, &grant, ReasonCode::DatabaseUnverified.as_str()).await;
            }
        }
        let granted_to = match granted_to {
            GrantedTo::Claim => GrantedTo::Claim,
            GrantedTo::Waiter(None) => GrantedTo::Waiter(None),
            GrantedTo::Waiter(Some(queued_at)) => {
                let blocked = self.db.with_blockers(&[assignment.run]).await.pop();
                let holder = holder_name(blocked.and_then(|run| run.held).as_ref());
                let waited = (grant.acquired_at - queued_at).to_std().unwrap_or_default();
                GrantedTo::Waiter(Some(LockWait { waited, holder }))
            }
        };
        match inherit(&self.db.store, &self.jobs.current(), &mut assignment).await {
            Ok(()) => {}
            Err(NotInherited::Refused(reason)) => return self.runner.refuse(&assignment, &grant, reason).await,
            Err(NotInherited::Store(error)) => {
                self.db.health.record_failure(&error);
                return self.runner.decline(&assignment, &grant, ReasonCode::ParametersUnread.as_str()).await;
            }
        }
        let run = self
            .supervise(&assignment, active, |host| self.runner.supervise(Some(host), &assignment, &grant, granted_to));
        tokio::join!(run, self.choice.record(assignment.run, &assignment.trigger));
    }

    async fn run_offline(&self, due: &DueTrigger, claim: &Claim, admitted: Admitted) -> bool {
        let Admitted::WithSlot(slot) = admitted else { return false };
        if self.jobs.was_paused(&due.job.name, self.ctx.clock.now().max(due.scheduled_at)) {
            return false;
        }
        let assignment = assignment(&self.ctx, &self.jobs, &due.job, claim).without_wait();
        let host_lock = match self.runner.begin_offline(&assignment, claim).await {
            Ok(OfflineStart::Yes(host_lock)) => host_lock,
            Ok(OfflineStart::HeldOff | OfflineStart::RanBefore) => return true,
            // The holder is a run that the database knows.
            Ok(OfflineStart::Held) => return false,
            Err(error) => {
                events::host_unlockable(label(claim), &error.to_string());
                return false;
            }
        };
        let run = |_| self.runner.supervise_offline(&assignment, host_lock);
        let active = self.slots.track(&assignment.job, Some(slot));
        if self.supervise(&assignment, active, run).await == SupervisionOutcome::GivenBack {
            self.ctx.wakeups.catch_up.request(&due.job.name);
        }
        tokio::select! {
            () = self.runner.offline_runs.wait_until_recorded(assignment.run) => {}
            () = self.db.health.until_unreachable() => {}
            () = tokio::time::sleep(RECORD_TIMEOUT) => {}
            () = self.ctx.stop_level_reached(|level| level == StopLevel::Kill) => {}
        }
        true
    }

    fn has_run_offline(&self, trigger: &Trigger) -> bool {
        self.runner.offline_runs.has_run(trigger)
    }

    fn awaits_adoption(&self, lock: &Resource) -> bool {
        self.runner.offline_runs.awaits_adoption(lock)
    }
}

impl RunExecutor {
    /// Resumes supervising a run that was detached for an upgrade, in a task of its own.
    pub(crate) fn resume(self: &Arc<Self>, run: DetachedRun) {
        let this = self.clone();
        let assignment = run.assignment().clone();
        let active = self.slots.track_inherited(&assignment.job);
        self.ctx.tasks.spawn(async move {
            this.supervise(&assignment, active, |host| this.runner.resume(Some(host), run)).await;
        });
    }

    /// Whether this host has already run the scheduled time. While `run_on` changes, a time or a request can have both a
    /// shared trigger and one of this host. The answer cannot change while the run has its lock, because a job excludes
    /// itself.
    async fn would_repeat(
        &self,
        assignment: &Assignment,
        grant: &Grant,
        granted_to: &GrantedTo<DateTime<Utc>>,
    ) -> Result<bool, StoreError> {
        let Assignment { trigger, job, kind, .. } = assignment;
        // Most runs need no query. Nothing precedes a claim at the scheduled time. A host also has no trigger of its own if
        // it had `run_on = "one"` at that time, however long its claim has taken.
        let was_due_at_once =
            matches!(granted_to, GrantedTo::Claim) && *kind == TriggerKind::Schedule && job.start_delay.is_zero();
        let is_first =
            was_due_at_once && (trigger.target.as_str().is_empty() || grant.acquired_at <= trigger.scheduled_at);
        if is_first {
            return Ok(false);
        }
        self.db.store.has_run_under_other_target(trigger, &self.ctx.host.name).await
    }

    async fn supervise<F: Future<Output = SupervisionOutcome>>(
        &self,
        assignment: &Assignment,
        active: ActiveRun,
        run: impl FnOnce(Arc<dyn RunHost>) -> F,
    ) -> SupervisionOutcome {
        let active = Arc::new(HostedRun { active, jobs: self.jobs.clone(), db: self.db.clone() });
        let outcome = run(active.clone()).await;
        drop(active);
        if assignment.job.has_on_stop() {
            self.ctx.wakeups.cleanups.notify_one();
        }
        let may_unblock = !assignment.downstream.is_empty() || self.waiting_runs.load(Ordering::Relaxed) > 0;
        // After a requeue, polling at once would only take the same run again.
        if outcome == SupervisionOutcome::Ended && may_unblock {
            self.ctx.wakeups.waiting_runs.notify_one();
        }
        outcome
    }

    async fn log_granted(&self, assignment: &Assignment, grant: &Grant) {
        let Assignment { trigger, run, attempt, resource, .. } = assignment;
        let label = RunLabel { trigger, run: *run, attempt: *attempt, lock: resource, token: Some(grant.token) };
        // A lock that was released by force had no holder to take it from.
        let Some(previous) = grant.taken_from.as_ref().filter(|previous| previous.owner.forced_by().is_none()) else {
            return events::lock_acquired(label, grant.valid_until.remaining());
        };
        let held = (previous.expired_at - previous.acquired_at).to_std().unwrap_or_default();
        let from = Takeover { holder: &previous.owner, holder_token: previous.token, held };
        events::lock_taken_over(label, from, self.db.holder_of(resource, previous.token).await);
    }
}
