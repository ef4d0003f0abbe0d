//! Takes a scheduled trigger from the scheduler to its run: rank the hosts, wait for a slot, claim, execute.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::{OwnedMutexGuard, Semaphore};

use super::admission::{Admission, Admitted};
use super::claim::{ClaimOutcome, Claimer, log_unclaimed};
use super::executor::Execute;
use super::host_choice::{Counts, HostChoice};
use super::standby::{MAX_STANDBY_CLAIMS, StandbyGroup};
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::membership::{Membership, Peer};
use crate::daemon::scheduler::{DueTrigger, MAX_DISPATCH_DELAY, MAX_SLEEP};
use crate::job::RunOn;
use crate::run::GrantedTo;
use crate::store::Claimed;
use crate::trigger::{claim_delay, is_standby};

pub(crate) struct Dispatcher {
    ctx: Arc<Context>,
    db: Arc<Database>,
    membership: Arc<Membership>,
    choice: Arc<HostChoice>,
    admission: Arc<Admission>,
    claimer: Arc<Claimer>,
    executor: Arc<dyn Execute>,
    standby_permits: Arc<Semaphore>,
    /// Triggers that an upgrade interrupted before their claim. They are dispatched again afterwards.
    deferred: Mutex<Vec<DueTrigger>>,
}

/// This host's place among the hosts that may run a trigger.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// How long this host leaves the trigger to the hosts before it.
    delay: Duration,
    is_standby: bool,
}

impl Dispatcher {
    pub(crate) fn new(
        ctx: Arc<Context>,
        db: Arc<Database>,
        membership: Arc<Membership>,
        choice: Arc<HostChoice>,
        admission: Arc<Admission>,
        claimer: Arc<Claimer>,
        executor: Arc<dyn Execute>,
    ) -> Self {
        let standby_permits = Arc::new(Semaphore::new(MAX_STANDBY_CLAIMS));
        Self { ctx, db, membership, choice, admission, claimer, executor, standby_permits, deferred: Mutex::default() }
    }

    /// Starts a task for each trigger that this host ranks first for. The others get one after the delay of their rank,
    /// if they are still unclaimed.
    pub(crate) fn dispatch(self: &Arc<Self>, triggers: Vec<DueTrigger>) {
        if self.membership.is_drained() {
            // Other hosts take them, or catch-up reports them.
            return triggers.iter().for_each(|due| log_unclaimed(due, "this host is drained"));
        }
        if !self.db.restore.may_claim() {
            return self.ctx.wakeups.catch_up.request_all(triggers.iter().map(|due| &due.job.name));
        }
        triggers.iter().for_each(|due| self.claimer.mutexes.note_trigger(due));
        let (mut balanced, others): (Vec<_>, _) = triggers.into_iter().partition(|due| due.job.is_balanced);
        self.dispatch_by_rank(others, Counts::new());
        if !balanced.is_empty() {
            let this = self.clone();
            self.ctx.tasks.spawn(async move {
                balanced.sort_by(|a, b| (a.scheduled_at, &a.job.name).cmp(&(b.scheduled_at, &b.job.name)));
                let loads = this.choice.loads(balanced.iter().map(|due| due.job.name.as_str()).collect()).await;
                this.dispatch_by_rank(balanced, loads);
            });
        }
    }

    fn dispatch_by_rank(self: &Arc<Self>, triggers: Vec<DueTrigger>, mut loads: Counts) {
        let (peers, now) = (self.membership.eligible_peers(), self.ctx.clock.now());
        let mut by_rank: BTreeMap<Rank, Vec<DueTrigger>> = BTreeMap::new();
        for due in triggers {
            by_rank.entry(self.rank(&due, &peers, now, &mut loads)).or_default().push(due);
        }
        for (rank, group) in by_rank {
            self.ctx.tasks.spawn(self.clone().dispatch_group(rank, group));
        }
    }

    /// Dispatches the triggers that were deferred, once an upgrade has succeeded or was refused.
    pub(crate) fn resume(self: &Arc<Self>, deferred: Vec<DueTrigger>) {
        *self.claimer.resumed_at.lock() = Some(BootInstant::now());
        self.dispatch(deferred);
    }

    fn rank(&self, due: &DueTrigger, peers: &[Peer], now: DateTime<Utc>, loads: &mut Counts) -> Rank {
        if due.job.placement.run_on == RunOn::Every {
            return Rank::default();
        }
        let Context { host, instance, .. } = &*self.ctx;
        let rivals: Vec<_> = peers.iter().filter(|peer| peer.host.may_run(&due.job)).collect();
        let place = self.choice.place(&due.job, &host.trigger(&due.job, due.scheduled_at), &rivals, loads);
        let delay = match claim_delay(place, rivals.len(), *instance) {
            Duration::ZERO => Duration::ZERO,
            // Other hosts may dispatch the trigger with a shorter lead, so the delay counts from when all have.
            delay => due.time_until_all_dispatch(now) + delay,
        };
        Rank { delay, is_standby: is_standby(place, rivals.len()) }
    }

    async fn dispatch_group(self: Arc<Self>, rank: Rank, group: Vec<DueTrigger>) {
        let unclaimed = async {
            if rank.delay.is_zero() {
                return group.clone();
            }
            tokio::time::sleep(rank.delay).await;
            self.claimer.unclaimed(&group).await
        };
        let Some(mut group) = self.defer_on_upgrade(&group, unclaimed).await else { return };
        // Of jobs that share a lock and a scheduled time, the same one would otherwise win every time.
        fastrand::shuffle(&mut group);
        group.sort_by_key(|due| due.scheduled_at);
        let standby = rank.is_standby.then(|| Arc::new(StandbyGroup::new(self.standby_permits.clone(), group.clone())));
        for due in group {
            self.ctx.tasks.spawn(self.clone().claim_and_run(due, standby.clone()));
        }
    }

    /// Claims a trigger and, if the claim is granted, runs the job to its end.
    async fn claim_and_run(self: Arc<Self>, mut due: DueTrigger, standby: Option<Arc<StandbyGroup>>) {
        if self.has_run_offline(&due) {
            return;
        }
        let mut pending = self.claimer.begin_scheduled(&due);
        let mut standby_permit = None;
        if let Some(group) = standby {
            let permit = group.wait(&self.claimer, &self.admission, &due);
            standby_permit = self.defer_on_upgrade(std::slice::from_ref(&due), permit).await.flatten();
            if standby_permit.is_none() {
                return;
            }
        }
        // The database refuses a claim that is too early, but it does not know the splay, so that is waited for here.
        let mut early_by =
            if due.job.start_delay.is_zero() { Duration::ZERO } else { due.time_until_due(self.ctx.clock.now()) };
        let mut kept_guard = None;
        loop {
            let ready = self.until_ready(&due, early_by, kept_guard.take());
            let ready = self.defer_on_upgrade(std::slice::from_ref(&due), ready).await.flatten();
            let Some((claim_guard, admitted)) = ready else { return };
            // The offline scheduler of a starting daemon may have run it meanwhile.
            if self.has_run_offline(&due) {
                return;
            }
            let outcome = self.claimer.send_until_answered(&mut pending, &mut due).await;
            // While the lock is passing to a waiter, the job's later triggers stay behind this one. A longer delay means
            // that the database's clock was set back, so that other triggers come first.
            let is_delayed = matches!(outcome, ClaimOutcome::TooEarly(by) if by <= MAX_SLEEP)
                && due.due_at() <= self.ctx.clock.now();
            kept_guard = is_delayed.then_some(claim_guard);
            drop(standby_permit.take());
            match outcome {
                // The slot is released, so that the trigger blocks nothing while it waits.
                ClaimOutcome::TooEarly(by) => early_by = by,
                ClaimOutcome::Answered(answer) => {
                    if let Claimed::AlreadyClaimed { host: Some(host), .. } = &answer {
                        self.membership.note_claimant(host);
                    }
                    if let Some((assignment, grant)) = self.claimer.handle_answer(&due, &pending.claim, answer).await
                        && self.executor.verify(&assignment, &grant, pending.token_floor).await
                    {
                        self.executor.run(assignment.without_wait(), grant, admitted, GrantedTo::Claim).await;
                    }
                    return;
                }
                ClaimOutcome::LeftToCatchUp => return self.ctx.wakeups.catch_up.request(&due.job.name),
                ClaimOutcome::Deferred => return self.deferred.lock().push(due),
                ClaimOutcome::RunOffline => {
                    if self.executor.run_offline(&due, &pending.claim, admitted).await {
                        return;
                    }
                    pending.may_run_offline = false;
                    early_by = Duration::ZERO;
                }
            }
        }
    }

    /// Waits until the trigger is due, holds its job's claim mutex and is admitted; `None` if it is given up. Cancel safe.
    async fn until_ready(
        &self,
        due: &DueTrigger,
        early_by: Duration,
        kept_guard: Option<OwnedMutexGuard<()>>,
    ) -> Option<(OwnedMutexGuard<()>, Admitted)> {
        if let Some(claim_guard) = kept_guard {
            // This wait does not follow the clock, which may be set back meanwhile.
            tokio::time::sleep(early_by).await;
            return Some((claim_guard, self.admission.admit(due).await?));
        }
        if !self.admission.until_due(due, early_by).await {
            return None;
        }
        // A newer trigger displaces this one only once it is late or the database is unreachable.
        let displaceable = async {
            tokio::select! {
                () = tokio::time::sleep(MAX_DISPATCH_DELAY.to_std().unwrap_or_default()) => {}
                () = self.db.health.until_unreachable() => {}
            }
        };
        let Some(claim_guard) = self.claimer.mutexes.acquire(due, displaceable).await else {
            self.ctx.wakeups.catch_up.request(&due.job.name);
            return None;
        };
        Some((claim_guard, self.admission.admit(due).await?))
    }

    fn has_run_offline(&self, due: &DueTrigger) -> bool {
        due.job.may_run_offline() && self.executor.has_run_offline(&self.ctx.host.trigger(&due.job, due.scheduled_at))
    }

    /// Runs a trigger without a claim, while a starting daemon has not reached the database yet.
    pub(crate) fn dispatch_offline(self: &Arc<Self>, due: DueTrigger) {
        let this = self.clone();
        self.ctx.tasks.spawn(async move {
            let Some(admitted) = this.admission.admit(&due).await else { return };
            let Some(due) = this.claimer.revalidate(&due).filter(|due| due.job.may_run_offline()) else { return };
            if !this.executor.run_offline(&due, &this.claimer.begin_scheduled(&due).claim, admitted).await {
                this.ctx.wakeups.catch_up.request(&due.job.name);
            }
        });
    }

    /// Awaits a cancel-safe `step`, unless an upgrade begins first. Then it defers the triggers and returns `None`.
    async fn defer_on_upgrade<T>(&self, triggers: &[DueTrigger], step: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.ctx.handover.quiescing() => {
                self.deferred.lock().extend_from_slice(triggers);
                None
            }
            output = step => Some(output),
        }
    }

    pub(crate) fn take_deferred(&self) -> Vec<DueTrigger> {
        std::mem::take(&mut self.deferred.lock())
    }
}
