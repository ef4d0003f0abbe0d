//! Sends a claim until the database answers, and handles the answer.
//!
//! A call that fails may still have committed. Every retry therefore sends the same claim, which the database recognizes,
//! and a stale claim is kept until no earlier attempt can be granted any more. The exceptions are a forced shutdown and a
//! trigger that new time zone rules have removed; a run that was granted then is recovered as lost.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::blocked::BlockedRuns;
use super::claim_calls::ClaimCalls;
use super::claim_mutex::ClaimMutexes;
use super::pending_results::{PendingResults, RECHECK};
use crate::clock::{Backoff, BootInstant};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, ZoneRules};
use crate::daemon::scheduler::{DueTrigger, MAX_DISPATCH_DELAY};
use crate::events::{self, RunLabel};
use crate::job::{Job, Overlap};
use crate::lock::{FencingToken, Owner};
use crate::run::{Assignment, StopLevel};
use crate::store::{Claim, Claimant, Claimed, Grant, WhenHeld};
use crate::trigger::{Cause, ManualDetails, RunId, Trigger, TriggerKind, WaitPolicy};

/// How long after it was sent a claim can still begin to write. The database refuses one that arrives after the caller's
/// timeout, at most 10 s, and the locks that it may wait for time out within the rest. Its commit has no time limit.
const MAX_IN_FLIGHT: Duration = Duration::from_secs(15);

/// How long a job that may run offline waits for an answer, for example behind a stalled SQLite writer.
const OFFLINE_AFTER: Duration = Duration::from_secs(2);

const REGISTRATION_POLL: Duration = Duration::from_millis(200);

pub(crate) struct Claimer {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub runs: Arc<dyn ClaimCalls>,
    pub jobs: Arc<JobRegistry>,
    pub zones: Arc<ZoneRules>,
    pub mutexes: Arc<ClaimMutexes>,
    pub blocked: Arc<BlockedRuns>,
    pub results: Arc<PendingResults>,
    /// When dispatch last resumed after an upgrade.
    pub resumed_at: Arc<Mutex<Option<BootInstant>>>,
}

/// A claim and the state of its retries.
pub(super) struct PendingClaim {
    pub claim: Claim,
    /// The highest token seen before the first attempt. The token of a valid grant is higher.
    pub token_floor: FencingToken,
    pub may_run_offline: bool,
    late_from: BootInstant,
    /// When the last attempt was sent that may have committed without an answer.
    in_doubt_since: Option<BootInstant>,
    backoff: Backoff,
}

pub(super) enum ClaimOutcome {
    Answered(Claimed),
    /// The claim must be repeated after this long: the trigger is not due, according to the database or after a reload
    /// that added splay, its job is not registered yet, its lock is passing to a waiter, or a result is on its way.
    TooEarly(Duration),
    /// The claim was not granted and is not retried. Catch-up handles a scheduled trigger; a manual one stays open.
    LeftToCatchUp,
    /// An upgrade began before the claim was granted. The trigger is dispatched again afterwards.
    Deferred,
    /// The database is unreachable and the job may run without it.
    RunOffline,
}

enum NextStep {
    Send,
    GiveUp,
    /// The decision needs the database, which has not answered.
    Wait,
    /// A maintenance window applies to a new job only once that is registered. Until then, other hosts would also close
    /// the incident of a job that has moved here. The registered `run_on` also decides whether the copies of two hosts
    /// exclude each other.
    AwaitRegistration,
    /// See [`PendingResults`].
    AwaitResult,
}

impl Claimer {
    pub(super) fn begin(&self, claim: Claim) -> PendingClaim {
        PendingClaim {
            claim,
            token_floor: self.db.restore.highest_token(),
            may_run_offline: false,
            late_from: BootInstant::now(),
            in_doubt_since: None,
            backoff: Backoff::new(Duration::from_millis(100), Duration::from_secs(2)),
        }
    }

    pub(super) fn begin_scheduled(&self, due: &DueTrigger) -> PendingClaim {
        PendingClaim {
            may_run_offline: due.job.may_run_offline(),
            late_from: BootInstant::now() + due.time_until_due(self.ctx.clock.now()),
            ..self.begin(self.scheduled_claim(due))
        }
    }

    fn scheduled_claim(&self, due: &DueTrigger) -> Claim {
        new_claim(&self.ctx, &due.job, self.ctx.host.trigger(&due.job, due.scheduled_at), TriggerKind::Schedule)
    }

    /// Returns the triggers that no host has claimed, with one query. After an error it returns all of them.
    pub(super) async fn unclaimed(&self, group: &[DueTrigger]) -> Vec<DueTrigger> {
        let triggers: Vec<_> = group.iter().map(|due| self.ctx.host.trigger(&due.job, due.scheduled_at)).collect();
        let unclaimed = self.db.health.observe(self.runs.unclaimed(&triggers).await).unwrap_or(triggers);
        let is_unclaimed = |due: &&DueTrigger| {
            unclaimed.iter().any(|trigger| trigger.job == due.job.name && trigger.scheduled_at == due.scheduled_at)
        };
        group.iter().filter(is_unclaimed).cloned().collect()
    }

    /// Retries until the database answers, the trigger is stale or the daemon stops. Updates `due` after a reload.
    pub(super) async fn send_until_answered(&self, pending: &mut PendingClaim, due: &mut DueTrigger) -> ClaimOutcome {
        // The wait for a run slot says nothing about the database.
        let asking_since = BootInstant::now();
        loop {
            if self.ctx.stop_level() >= StopLevel::Terminate {
                return ClaimOutcome::LeftToCatchUp;
            }
            // A claim that may have been granted can be neither deferred nor changed. The executor checks its definition.
            if pending.in_doubt_since.is_none() {
                if self.ctx.is_quiescing() {
                    return ClaimOutcome::Deferred;
                }
                if let Some(outcome) = self.follow_reload(pending, due) {
                    return outcome;
                }
            }
            // If an earlier attempt was granted, it is the same run, and is found when the offline run is recorded.
            let waiting_since = pending.late_from.max(asking_since);
            if pending.may_run_offline && self.is_without_database(&due.job, waiting_since) && !self.ctx.is_stopping() {
                return ClaimOutcome::RunOffline;
            }
            match self.next_step(pending, due).await {
                NextStep::Send => match self.send(pending, &due.job).await {
                    Some(Claimed::TooEarly { by }) => return ClaimOutcome::TooEarly(by),
                    Some(answer) => return ClaimOutcome::Answered(answer),
                    None => {}
                },
                NextStep::GiveUp => return ClaimOutcome::LeftToCatchUp,
                NextStep::AwaitRegistration => return ClaimOutcome::TooEarly(REGISTRATION_POLL),
                // The trigger needs no run slot meanwhile.
                NextStep::AwaitResult if pending.in_doubt_since.is_none() => return ClaimOutcome::TooEarly(RECHECK),
                NextStep::AwaitResult | NextStep::Wait => {}
            }
            self.back_off(pending).await;
        }
    }

    /// Whether the database is unreachable, or too stalled to answer the job's claim or registration.
    fn is_without_database(&self, job: &Job, waiting_since: BootInstant) -> bool {
        let health = &self.db.health;
        // A registration can be slow on a database that works, so its duration proves nothing.
        let is_registration_stalled = || self.jobs.awaits_registration(&job.name) && health.trouble().is_some();
        !health.is_reachable() || BootInstant::now().since(waiting_since) > OFFLINE_AFTER || is_registration_stalled()
    }

    /// Returns the trigger with its job's current definition; `None` if this host must no longer run it.
    pub(super) fn revalidate(&self, due: &DueTrigger) -> Option<DueTrigger> {
        Some(DueTrigger { job: self.jobs.revalidate(&due.job, due.scheduled_at)?, ..*due })
    }

    /// Updates the trigger and its claim to the job's current definition. Returns an outcome if the claim must not be sent.
    fn follow_reload(&self, pending: &mut PendingClaim, due: &mut DueTrigger) -> Option<ClaimOutcome> {
        if pending.claim.kind == TriggerKind::Manual {
            // The request stays open and is considered again, with its parameters, under the new definition.
            return (!self.jobs.is_current(&due.job)).then_some(ClaimOutcome::LeftToCatchUp);
        }
        let Some(current) = self.revalidate(due) else {
            events::trigger_dropped(&due.job.name, due.scheduled_at);
            return Some(ClaimOutcome::LeftToCatchUp);
        };
        if Arc::ptr_eq(&current.job, &due.job) {
            return None;
        }
        let added_splay = current.job.start_delay.saturating_sub(due.job.start_delay);
        pending.claim = self.scheduled_claim(&current);
        pending.may_run_offline &= current.job.may_run_offline();
        pending.late_from = pending.late_from + added_splay;
        *due = current;
        let by = due.time_until_due(self.ctx.clock.now());
        (!added_splay.is_zero() && !by.is_zero()).then_some(ClaimOutcome::TooEarly(by))
    }

    async fn next_step(&self, pending: &PendingClaim, due: &DueTrigger) -> NextStep {
        let is_wanted = !self.ctx.is_stopping() && !self.is_stale(pending, due);
        let is_own_copy = !pending.claim.trigger.target.as_str().is_empty();
        let needs_registration = pending.claim.kind == TriggerKind::Schedule || is_own_copy;
        let is_unsent = pending.in_doubt_since.is_none();
        if is_wanted && is_unsent && needs_registration && self.jobs.awaits_registration(&due.job.name) {
            return NextStep::AwaitRegistration;
        }
        let mut is_needed = if is_wanted { Some(true) } else { self.may_be_granted(pending).await };
        if is_needed == Some(true) && pending.claim.kind == TriggerKind::Schedule {
            is_needed = self.zones.confirm_trigger(&due.job, due.scheduled_at).await;
        }
        match is_needed {
            // Such a job must not wait for the database.
            Some(true) if pending.may_run_offline && !self.db.health.is_reachable() => NextStep::Send,
            Some(true) if self.results.is_own_in_way(&due.job).await => NextStep::AwaitResult,
            Some(true) if pending.may_run_offline => NextStep::Send,
            Some(true) => match self.results.may_be_in_way(&due.job, pending.claim.run).await {
                Some(false) => NextStep::Send,
                Some(true) => NextStep::AwaitResult,
                None => NextStep::Wait,
            },
            Some(false) => NextStep::GiveUp,
            None => NextStep::Wait,
        }
    }

    /// Whether the trigger is past its `start_deadline`, or has been held up and a newer one exists.
    fn is_stale(&self, pending: &PendingClaim, due: &DueTrigger) -> bool {
        // The triggers that an upgrade delayed get as long to be claimed as those that were dispatched on time.
        let max_delay = MAX_DISPATCH_DELAY.to_std().unwrap_or_default();
        let has_just_resumed = || self.resumed_at.lock().is_some_and(|at| !(at + max_delay).has_passed());
        let is_held_up = || {
            !self.db.health.is_reachable()
                || !self.db.restore.may_claim()
                || self.ctx.clock.now() - due.due_at() > MAX_DISPATCH_DELAY && !has_just_resumed()
        };
        BootInstant::now().since(pending.late_from) > due.job.start_deadline
            // Scheduled triggers do not supersede a manual one.
            || pending.claim.kind != TriggerKind::Manual && is_held_up() && self.mutexes.is_superseded(due)
    }

    /// Whether the trigger is claimed, possibly by an unanswered attempt of this host; `None` if that is not known yet.
    async fn may_be_granted(&self, pending: &PendingClaim) -> Option<bool> {
        let Some(age) = pending.in_doubt_since.map(|sent| BootInstant::now().since(sent)) else { return Some(false) };
        // A stopping daemon does not wait for an answer about a lock that has expired anyway.
        if self.ctx.is_stopping() && age >= pending.claim.claimant.ttl.get() {
            return Some(false);
        }
        // This comes first, so that the next call sees whatever has committed.
        let trigger = &pending.claim.trigger;
        let is_over =
            age > MAX_IN_FLIGHT && !self.db.health.observe(self.runs.may_be_committing(&trigger.job).await)?;
        let is_claimed = self.db.health.observe(self.runs.unclaimed(std::slice::from_ref(trigger)).await)?.is_empty();
        (is_claimed || is_over).then_some(is_claimed)
    }

    /// After a grant, the claim names the slot that was granted.
    async fn send(&self, pending: &mut PendingClaim, job: &Job) -> Option<Claimed> {
        if !self.db.restore.may_claim() {
            return None;
        }
        pending.claim.claimant.expected_now = self.ctx.clock.expected();
        let sent = BootInstant::now();
        let answer = self.runs.claim(&pending.claim, job.requested_slots()).await;
        if answer.as_ref().is_err_and(|error| error.may_have_committed()) {
            pending.in_doubt_since = Some(sent);
        }
        let (answer, slot) = self.db.health.observe_claim(answer)?;
        if matches!(answer, Claimed::Granted(_)) {
            pending.claim.claimant.resource = slot;
        }
        Some(answer)
    }

    async fn back_off(&self, pending: &mut PendingClaim) {
        let level = self.ctx.stop_level();
        tokio::select! {
            () = tokio::time::sleep(pending.backoff.next_jittered()) => {}
            () = self.ctx.handover.quiescing(), if pending.in_doubt_since.is_none() => {}
            () = self.ctx.stop_level_reached(|new| new > level) => {}
        }
    }

    /// Returns the run to start if the claim was granted. Logs any other answer and wakes the task that follows it up.
    pub(super) async fn handle_answer(
        &self,
        due: &DueTrigger,
        claim: &Claim,
        answer: Claimed,
    ) -> Option<(Assignment, Grant)> {
        match answer {
            Claimed::Granted(grant) => return Some((assignment(&self.ctx, &self.jobs, &due.job, claim), grant)),
            Claimed::AlreadyClaimed { run, host, .. } => {
                events::run_claimed_elsewhere(&claim.trigger, run, host.as_deref());
            }
            Claimed::Held { holder, became } => {
                // A cleanup is the only holder without a lease.
                if holder.as_ref().is_some_and(|holder| holder.remaining.is_zero()) {
                    self.ctx.wakeups.cleanups.notify_one();
                }
                self.blocked.log(&self.db, claim, &due.job, holder.as_ref(), became).await;
                self.ctx.wakeups.waiting_runs.notify_one();
            }
            Claimed::Paused => log_unclaimed(due, "the job is paused"),
            Claimed::Forgotten => log_unclaimed(due, "the trigger is older than the retained history"),
            Claimed::Settled => log_unclaimed(due, "catch-up has already handled the trigger"),
            // There may be no other host to take the trigger.
            Claimed::TooLate | Claimed::Drained | Claimed::Restored => self.ctx.wakeups.catch_up.request(&due.job.name),
            // `send_until_answered` reports this as an outcome of its own.
            Claimed::TooEarly { .. } => {}
        }
        None
    }
}

/// Builds the claim for the first attempt of a trigger, with a new run ID and lock owner.
pub(super) fn new_claim(ctx: &Context, job: &Job, trigger: Trigger, kind: TriggerKind) -> Claim {
    let claimant = Claimant {
        host: ctx.host.name.clone(),
        instance: ctx.instance,
        owner: Owner::generate(&ctx.host.name, ctx.instance),
        resource: job.resource_on(&ctx.host.name),
        ttl: job.timing.ttl(),
        expected_now: ctx.clock.expected(),
    };
    let when_held = when_held(job, Cause::Trigger);
    let (run, start_deadline, reruns_left) = (RunId::generate(), job.start_deadline, job.max_reruns());
    Claim { run, trigger, attempt: 1, kind, claimant, when_held, start_deadline, reruns_left }
}

pub(super) fn when_held(job: &Job, cause: Cause) -> WhenHeld {
    match WaitPolicy::of(job).wait(cause).for_lock {
        Overlap::Skip => WhenHeld::Skip,
        Overlap::Wait(wait) => WhenHeld::Wait(wait),
        Overlap::Replace(wait) => WhenHeld::Replace(wait),
    }
}

pub(super) fn assignment(ctx: &Context, jobs: &JobRegistry, job: &Arc<Job>, claim: &Claim) -> Assignment {
    Assignment {
        run: claim.run,
        job: job.clone(),
        trigger: claim.trigger.clone(),
        attempt: claim.attempt,
        kind: claim.kind,
        owner: claim.claimant.owner.clone(),
        resource: claim.claimant.resource.clone(),
        retries: 0,
        manual: ManualDetails::default(),
        downstream: jobs.current().downstream_of(job, &ctx.host),
        start_by: None,
    }
}

pub(super) fn label(claim: &Claim) -> RunLabel<'_> {
    let Claim { trigger, run, attempt, claimant, .. } = claim;
    RunLabel { trigger, run: *run, attempt: *attempt, lock: &claimant.resource, token: None }
}

pub(super) fn log_unclaimed(due: &DueTrigger, why: &str) {
    let job = due.job.name.as_str();
    tracing::debug!(job, "Did not claim the trigger of job {job}: {why}.");
}
