//! Decides whether a waiting run may start, is held or is dropped.
//!
//! The decision never reads why the run began to wait. It does not guarantee a start: the claim checks the lock, pauses
//! and drains again in its own transaction.

use chrono::{DateTime, TimeDelta, Utc};

use super::facts::{AtDeadline, Definition, RemainingHosts, SwitchedOff, WaitFacts, later, next_due};
use crate::clock::Periods;
use crate::job::{CatchUp, Job, OnCrash, RunOn};
use crate::trigger::{Origin, ReasonCode, RunState, Trigger, TriggerKind};

/// Allows for the error in a host's estimate of the database clock.
const CLOCK_ERROR: TimeDelta = TimeDelta::seconds(1);

/// A late run is not worth starting if the next trigger is due sooner than this.
const MIN_WAIT: TimeDelta = TimeDelta::seconds(1);

/// Every daemon notices a deadline within about a second. If it has passed by more than this, none was working then.
const UNATTENDED_AFTER: TimeDelta = TimeDelta::seconds(20);

/// How long the run of a removed job is held beyond its deadline, in case the job's file was only briefly empty.
const REMOVAL_GRACE: TimeDelta = TimeDelta::hours(1);

/// A declined trigger stops waiting for a host this long before the next one, which may be claimed a second early.
const DECLINE_MARGIN: TimeDelta = TimeDelta::seconds(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    /// A host may claim the run when it is its turn.
    Start,
    /// The run keeps waiting, on new terms if there are any.
    Hold(HoldCause, Option<Terms>),
    Drop(DropCause),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HoldCause {
    /// A maintenance window or a planned pause, with its end.
    Pause(Option<DateTime<Utc>>),
    /// A blackout, with its end.
    Blackout(DateTime<Utc>),
    /// A retry delay or `catch_up_spacing`, with its end.
    Delay(DateTime<Utc>),
    OlderRun,
    /// This host lacks the job, or its definition rules the run out. Another host's may not.
    Definition,
    /// The deadline has passed, and the decision needs [`AtDeadline`].
    Deadline,
    /// The run may start once its new terms are stored.
    NewTerms,
}

/// What changes about a run that keeps waiting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Terms {
    /// The new deadline, if it moves.
    pub until: Option<DateTime<Utc>>,
    pub is_held: bool,
    pub promotion: Option<Promotion>,
}

/// What a perishable run becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Promotion {
    Owed,
    /// A late run of `catch_up = "latest"`, which is still perishable.
    Late,
    /// A late run of `catch_up = "all"`.
    Backlog,
    /// An owed run behind a backfill. Later triggers wait for it too until this time.
    BehindBackfill(DateTime<Utc>),
}

/// Why a run ends without starting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DropCause {
    /// It is still blocked at the end of the wait that `overlap` allows.
    WaitTimedOut,
    /// It is still blocked at a deadline that no setting of the user's excuses.
    BlockedAtDeadline,
    /// Nothing blocks it, but no host has claimed it.
    Unclaimed,
    /// Every host has declined its trigger.
    Declined,
    /// The hosts that have not declined its trigger are unavailable.
    NoHost,
    Paused,
    Blackout,
    Superseded,
    Disabled,
    Edited,
    Parameters,
    TooMany,
    TooOld,
}

impl DropCause {
    /// Returns what is recorded. [`Verdict::of`](crate::trigger::outcome::Verdict::of) says which records are excused;
    /// all others are alerted.
    pub(crate) fn record(self) -> (RunState, ReasonCode) {
        let reason = match self {
            Self::WaitTimedOut => return (RunState::Skipped, ReasonCode::WaitTimedOut),
            Self::Declined => return (RunState::Skipped, ReasonCode::AllDeclined),
            Self::BlockedAtDeadline | Self::Unclaimed => ReasonCode::StartDeadline,
            Self::NoHost => ReasonCode::NoHost,
            Self::Paused => ReasonCode::Paused,
            Self::Blackout => ReasonCode::Blackout,
            Self::Superseded => ReasonCode::Superseded,
            Self::Disabled => ReasonCode::Disabled,
            Self::Edited => ReasonCode::Edited,
            Self::Parameters => ReasonCode::Parameters,
            Self::TooMany => ReasonCode::TooMany,
            Self::TooOld => ReasonCode::TooOld,
        };
        (RunState::Missed, reason)
    }
}

impl Decision {
    /// Whether the run's row has to change, or will once the facts at its deadline are read.
    pub(crate) fn needs_write(self) -> bool {
        matches!(self, Self::Drop(_) | Self::Hold(_, Some(_)) | Self::Hold(HoldCause::Deadline, _))
    }
}

/// Decides on one run. Without a `definition`, the run is neither held for a blackout, nor released, nor caught up.
pub(crate) fn decide(run: &WaitFacts, definition: Option<Definition<'_>>, deadline: Option<AtDeadline>) -> Decision {
    let earlier = by_pauses(run).or_else(|| by_definition(run, definition?)).or_else(|| by_blackout(run, definition?));
    let job = match earlier {
        None => definition.map(|definition| definition.job),
        // Until the hosts agree, this one acts as if it lacked the job.
        Some(Decision::Hold(HoldCause::Definition, _)) => None,
        Some(decision) => return decision,
    };
    if let Some(job) = job.filter(|_| run.is_held) {
        return release(run, job);
    }
    if run.has_expired() {
        return deadline.map_or(Decision::Hold(HoldCause::Deadline, None), |facts| at_deadline(run, job, facts));
    }
    if let Some(passed) = job.map(|job| run.deadline(job)).filter(|deadline| *deadline <= run.now) {
        return wait_until(passed);
    }
    match run.not_before.filter(|at| *at > run.now) {
        _ if earlier.is_some() || run.is_held => Decision::Hold(HoldCause::Definition, None),
        Some(until) => Decision::Hold(HoldCause::Delay(until), None),
        None if run.is_behind => Decision::Hold(HoldCause::OlderRun, None),
        None => Decision::Start,
    }
}

/// Returns why the run that follows a declined attempt is dropped, if it is.
///
/// A host that is restarting may be the one that has to do the work, so it gets until `start_deadline`, and the run is then
/// missed. The run must not block the next trigger meanwhile, because after a failover a host that has declined this one
/// would accept that.
pub(crate) fn after_decline(run: &WaitFacts, job: Option<&Job>, remaining: RemainingHosts) -> Option<DropCause> {
    match remaining {
        RemainingHosts::None => Some(DropCause::Declined),
        RemainingHosts::Available => None,
        RemainingHosts::Unavailable => (decline_deadline(run, job) <= run.now).then_some(DropCause::NoHost),
    }
}

/// Returns when a declined trigger stops waiting for the hosts that are unavailable.
pub(crate) fn decline_deadline(run: &WaitFacts, job: Option<&Job>) -> DateTime<Utc> {
    let next = job.and_then(|job| next_due(job, run.created_at - job.start_delay, &run.paused_time()));
    let limit = later(run.created_at, run.start_deadline);
    next.map_or(limit, |next| limit.min(next - DECLINE_MARGIN))
}

/// Applies every pause since the run became due, whether or not a daemon was running then.
fn by_pauses(run: &WaitFacts) -> Option<Decision> {
    if run.kind == TriggerKind::Retry || run.overrides_pause {
        return None;
    }
    let mut decision = None;
    for pause in run.pauses.iter().filter(|pause| pause.period().end > run.due_at.min(run.now)) {
        let is_earlier_work = match run.kind {
            TriggerKind::After => pause.holds_from.is_some_and(|start| run.chain_began_at < start),
            // One that is held already is past its deadline, and waits for its job to return.
            kind => run.is_owed || run.is_held || kind == TriggerKind::CatchUp,
        };
        // A run whose deadline came first is not the window's to excuse.
        if pause.closes(run.due_at) || !is_earlier_work && run.wait_until > pause.from {
            return Some(Decision::Drop(DropCause::Paused));
        }
        // Several runs of a chain may be held, and none of them may be skipped for another.
        let promotion = (run.kind == TriggerKind::After && !run.is_owed).then_some(Promotion::Owed);
        if is_earlier_work && pause.period().end > run.now {
            decision = Some(hold(run, HoldCause::Pause(pause.until), promotion));
        } else if is_earlier_work && promotion.is_some() {
            decision = decision.or(Some(promote(run, Promotion::Owed)));
        }
    }
    decision
}

/// An edit of the schedule drops nothing: a time that was due still runs.
fn by_definition(run: &WaitFacts, definition: Definition<'_>) -> Option<Decision> {
    let Definition { job, loaded_at, is_agreed, upstream_backlog } = definition;
    let is_former_copy = job.placement.run_on == RunOn::One && !run.trigger.target.as_str().is_empty();
    // A run scheduled since this host loaded the job comes from another definition, even if the database does not show
    // one: its host may not have registered it yet, or may look dead after an outage.
    let is_newer = run.trigger.scheduled_at > loaded_at + CLOCK_ERROR;
    let cause = match run.kind {
        TriggerKind::Rerun if job.on_crash == OnCrash::Record => DropCause::Edited,
        // The other hosts have copies too, and the job must now run only once.
        TriggerKind::Schedule | TriggerKind::CatchUp if is_former_copy => DropCause::Edited,
        _ if is_left_to_others(run, definition) => return Some(Decision::Hold(HoldCause::Definition, None)),
        TriggerKind::Schedule if is_newer && !run.is_owed && !job.schedule.has_trigger_at(run.trigger.scheduled_at) => {
            return Some(Decision::Hold(HoldCause::Definition, None));
        }
        // For a week, it would hold up the job's later owed runs, and a retry among them would block its triggers.
        _ if run.is_owed && !run.has_valid_parameters(job) => DropCause::Parameters,
        TriggerKind::After if upstream_backlog > 0 && run.on_time_runs_ahead >= Some(upstream_backlog) => {
            return is_agreed.then_some(Decision::Drop(DropCause::TooMany));
        }
        _ => return None,
    };
    Some(if is_agreed && !is_newer { Decision::Drop(cause) } else { Decision::Hold(HoldCause::Definition, None) })
}

/// Whether the run comes from a host that still has `run_on = "one"`, while this one has its own trigger for that time
/// and could run only one of the two. That host may have left, so an owed run is not left to it for the whole week.
fn is_left_to_others(run: &WaitFacts, Definition { job, loaded_at, .. }: Definition<'_>) -> bool {
    let Trigger { scheduled_at, target, origin, .. } = &run.trigger;
    let patience = run.lock_wait.filter(|_| run.is_queued).unwrap_or_default().max(run.start_deadline);
    job.placement.run_on == RunOn::Every
        && target.as_str().is_empty()
        && *origin == Origin::schedule()
        && *scheduled_at > loaded_at
        && job.schedule.has_trigger_at(*scheduled_at)
        && (!run.is_owed || run.now < later(run.not_before.unwrap_or(run.created_at), patience))
}

/// A blackout holds all runs but those that an operator has requested. A downstream job has no blackouts.
pub(crate) fn is_held_by_blackouts(kind: TriggerKind) -> bool {
    !matches!(kind, TriggerKind::Manual | TriggerKind::After)
}

/// Returns the end of the blackout that holds a run at this time. A request for a time in the blackout includes its
/// retries.
pub(crate) fn holding_blackout(
    job: &Job,
    trigger: &Trigger,
    kind: TriggerKind,
    at: DateTime<Utc>,
) -> Option<DateTime<Utc>> {
    let end = job.schedule.blackout_end(at).filter(|_| is_held_by_blackouts(kind))?;
    let is_requested = kind == TriggerKind::Retry
        && trigger.origin != Origin::schedule()
        && job.schedule.blackout_end(trigger.scheduled_at) == Some(end);
    (!is_requested).then_some(end)
}

fn by_blackout(run: &WaitFacts, Definition { job, is_agreed, .. }: Definition<'_>) -> Option<Decision> {
    let end = holding_blackout(job, &run.trigger, run.kind, run.now)?;
    let (cause, is_on_time) = (HoldCause::Blackout(end), run.kind == TriggerKind::Schedule && !run.is_owed);
    // With `splay`, a trigger can be due in a blackout.
    if is_on_time && job.schedule.blackout_end(run.trigger.scheduled_at + job.start_delay) == Some(end) {
        return None;
    }
    // A run whose deadline came first is not the blackout's to excuse.
    if is_on_time && (run.is_held || run.has_expired() && job.schedule.blackout_end(run.wait_until).is_none()) {
        return None;
    }
    Some(match job.catch_up {
        _ if !is_agreed => Decision::Hold(HoldCause::Definition, None),
        _ if !is_on_time => hold(run, cause, None),
        CatchUp::None => Decision::Drop(DropCause::Blackout),
        CatchUp::Latest => hold(run, cause, Some(Promotion::Late)),
        CatchUp::All { .. } if run.is_backlog_full => Decision::Drop(DropCause::TooMany),
        CatchUp::All { .. } => hold(run, cause, Some(Promotion::Backlog)),
    })
}

/// A held run does not expire.
fn hold(run: &WaitFacts, cause: HoldCause, promotion: Option<Promotion>) -> Decision {
    let needs_time = run.has_expired() || !run.is_owed && (!run.is_held || promotion.is_some());
    let terms = Terms { until: needs_time.then(|| run.after(run.owed_wait)), is_held: true, promotion };
    Decision::Hold(cause, (needs_time || !run.is_held).then_some(terms))
}

fn release(run: &WaitFacts, job: &Job) -> Decision {
    match run.kind {
        _ if run.is_owed => Decision::Hold(HoldCause::NewTerms, Some(Terms::default())),
        TriggerKind::CatchUp => catch_up(run, job),
        // The others were held because their job was missing at their deadline.
        TriggerKind::Schedule if job.catch_up != CatchUp::None => catch_up(run, job),
        _ => Decision::Drop(DropCause::Unclaimed),
    }
}

fn promote(run: &WaitFacts, promotion: Promotion) -> Decision {
    let terms = Terms { until: Some(run.after(run.owed_wait)), is_held: false, promotion: Some(promotion) };
    Decision::Hold(HoldCause::NewTerms, Some(terms))
}

fn wait_until(until: DateTime<Utc>) -> Decision {
    Decision::Hold(HoldCause::NewTerms, Some(Terms { until: Some(until), ..Terms::default() }))
}

/// Returns the time since `since` in which the run was neither paused nor held for a blackout.
fn unheld_time(run: &WaitFacts, job: Option<&Job>, since: DateTime<Utc>) -> std::time::Duration {
    let blackouts =
        job.filter(|_| is_held_by_blackouts(run.kind)).map(|job| job.schedule.blackout_periods(since..run.now));
    let held = Periods::from_iter(blackouts.unwrap_or_default()).union(&run.paused_time());
    held.time_outside(&(since..run.now))
}

fn at_deadline(run: &WaitFacts, job: Option<&Job>, deadline: AtDeadline) -> Decision {
    let AtDeadline { blocker, has_host, switched_off, drained_until } = deadline;
    if run.is_owed {
        let left = run.owed_wait.saturating_sub(unheld_time(run, job, run.not_before.unwrap_or(run.created_at)));
        let was_held = unheld_time(run, job, run.created_at) < (run.now - run.created_at).to_std().unwrap_or_default();
        return match blocker {
            _ if was_held && run.after(left) > run.now + MIN_WAIT => wait_until(run.after(left)),
            Some(_) => Decision::Drop(DropCause::BlockedAtDeadline),
            None => Decision::Drop(DropCause::Unclaimed),
        };
    }
    match switched_off {
        Some(SwitchedOff::Removed) if !run.is_held => {
            let terms = Terms { until: Some(run.now + REMOVAL_GRACE), is_held: true, promotion: None };
            return Decision::Hold(HoldCause::Definition, Some(terms));
        }
        Some(_) => return Decision::Drop(DropCause::Disabled),
        None => {}
    }
    // A drain waits for the upstream run, so a planned reboot would otherwise always lose the rest of the chain.
    if let Some(until) = drained_until.map(|end| later(end, run.start_deadline)).filter(|until| *until > run.now) {
        return wait_until(until);
    }
    let had_host = has_host && run.now - run.wait_until <= UNATTENDED_AFTER;
    // Without a host, the run may have missed its turn. Only a holder that was there all along shows that it did not.
    let is_real = |since: Option<DateTime<Utc>>| {
        run.queued_at().is_some_and(|queued_at| had_host || since.is_some_and(|since| since <= queued_at))
    };
    if let Some(blocker) = blocker.filter(|blocker| is_real(blocker.since)) {
        return match (blocker.backfill_until, run.kind) {
            (Some(until), TriggerKind::Schedule | TriggerKind::After) => promote(run, Promotion::BehindBackfill(until)),
            (_, TriggerKind::After) if run.lock_wait.is_none() => Decision::Drop(DropCause::BlockedAtDeadline),
            _ => Decision::Drop(DropCause::WaitTimedOut),
        };
    }
    let is_scheduled = matches!(run.kind, TriggerKind::Schedule | TriggerKind::CatchUp);
    let job = job.filter(|job| is_scheduled && job.catch_up != CatchUp::None);
    if let Some(job) = job.filter(|_| !had_host) {
        return catch_up(run, job);
    }
    // A late run has had its turn with catch-up.
    let unclaimed = || match job {
        Some(job) if run.kind == TriggerKind::Schedule => catch_up(run, job),
        _ => Decision::Drop(DropCause::Unclaimed),
    };
    let Some(queued_at) = run.queued_at() else { return unclaimed() };
    // Time in the queue of a lock does not count toward `start_deadline`.
    let until = later(later(queued_at, run.lock_wait.unwrap_or(run.start_deadline)), run.start_deadline);
    let next = job.filter(|_| run.kind == TriggerKind::CatchUp).and_then(|job| next_trigger(run, job));
    match next {
        Some(next) if next <= run.now + MIN_WAIT => Decision::Drop(DropCause::Superseded),
        _ if until > run.now => wait_until(next.map_or(until, |next| next.min(until))),
        _ => unclaimed(),
    }
}

fn next_trigger(run: &WaitFacts, job: &Job) -> Option<DateTime<Utc>> {
    next_due(job, run.stands_for, &run.paused_time())
}

/// Treats a perishable run as catch-up treats a trigger that no host has claimed.
fn catch_up(run: &WaitFacts, job: &Job) -> Decision {
    let age = unheld_time(run, Some(job), run.trigger.scheduled_at + job.start_delay);
    let too_old_at = run.after(job.catch_up_max_age.saturating_sub(age));
    match (job.catch_up, next_trigger(run, job)) {
        (CatchUp::Latest | CatchUp::None, Some(next)) if next <= run.now + MIN_WAIT => {
            Decision::Drop(DropCause::Superseded)
        }
        _ if too_old_at <= run.now + MIN_WAIT => Decision::Drop(DropCause::TooOld),
        (CatchUp::All { .. }, _) if run.is_backlog_full => Decision::Drop(DropCause::TooMany),
        (CatchUp::All { .. }, _) => promote(run, Promotion::Backlog),
        (CatchUp::Latest | CatchUp::None, next) => {
            let until = Some(next.map_or(too_old_at, |next| next.min(too_old_at)));
            let promotion = (run.kind != TriggerKind::CatchUp).then_some(Promotion::Late);
            Decision::Hold(HoldCause::NewTerms, Some(Terms { until, is_held: false, promotion }))
        }
    }
}

#[cfg(test)]
mod tests;
