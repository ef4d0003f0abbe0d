use std::time::Duration;

use super::wording::{scheduled, with_period};
use super::{RunLabel, at, event, human, ms};
use crate::job::OnLeaseLost;
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::metrics::{self, Margin};
use crate::trigger::RunId;

/// By this name metrics count whoever is no job.
const NO_JOB: &str = "";

/// What stood in the way of a trigger.
#[derive(Clone, Copy, Debug)]
pub struct Contention<'a> {
    /// Who holds the lock.
    pub holder: &'a PublicOwner,
    /// Which run of the holder.
    pub holder_run: Option<RunId>,
    /// What is held: not always the trigger's own lock.
    pub held_lock: &'a Resource,
    /// Since how long.
    pub held: Duration,
    /// How long is left unless renewed.
    pub remaining: Duration,
    /// What became of the trigger.
    pub became: &'a str,
}

/// From whom a lock was taken over.
#[derive(Clone, Copy, Debug)]
pub struct Takeover<'a> {
    /// Who let it expire.
    pub holder: &'a PublicOwner,
    /// Its token.
    pub holder_token: FencingToken,
    /// How long it had the lock.
    pub held: Duration,
}

/// Which lease an event is about.
#[derive(Clone, Copy, Debug)]
pub struct LeaseLabel<'a> {
    /// What is locked.
    pub lock: &'a Resource,
    /// Whose.
    pub owner: &'a PublicOwner,
    /// Under which token.
    pub token: FencingToken,
    /// What becomes of its job without it.
    pub on_lost: OnLeaseLost,
}

/// A run has its lock.
pub fn lock_acquired(label: RunLabel<'_>, remaining: Duration) {
    metrics::lock_granted(label.trigger.job.as_str());
    event!(debug, "lock.acquired", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), remaining_ms = ms(remaining),
    }, "Job {} acquired lock {}.", scheduled(label.trigger), label.lock);
}

/// A run has a lock whose holder never released it.
pub fn lock_taken_over(label: RunLabel<'_>, from: Takeover<'_>) {
    metrics::lock_taken_over(label.trigger.job.as_str());
    event!(warn, "lock.taken_over", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), holder = from.holder.as_str(), holder_host = from.holder.host(),
        holder_token = from.holder_token.get(), held_ms = ms(from.held),
    }, "Job {} took over expired lock {} from {}. The previous holder may have crashed or lost its database \
        connection.", scheduled(label.trigger), label.lock, from.holder);
}

/// The lock was still held when a trigger came.
pub fn lock_contended(label: RunLabel<'_>, by: Contention<'_>) {
    metrics::lock_contended(label.trigger.job.as_str());
    let (held, remaining) = (human(by.held), human(by.remaining));
    let state = match by.holder.forced_by() {
        Some(user) => format!("was force-released by {user} and will be free in at most {remaining}"),
        None => {
            let (host, run) = (by.holder.in_words(), by.holder_run.map(|run| format!("run {} on ", run.short())));
            let run = run.unwrap_or_default();
            format!("has been held by {run}{host} for {held} and expires in {remaining} unless renewed")
        }
    };
    event!(warn, "lock.contended", {
        job = label.trigger.job.as_str(), run = %label.run, scheduled_at = at(label.trigger.scheduled_at),
        attempt = label.attempt, lock = by.held_lock.as_str(),
        holder = by.holder.forced_by().is_none().then_some(by.holder.as_str()), holder_host = by.holder.host(),
        holder_run = by.holder_run.map(|run| run.to_string()), forced_by = by.holder.forced_by(),
        held_ms = ms(by.held), remaining_ms = ms(by.remaining), became = by.became,
    }, "Job {} is blocked, so {}. Lock {} {state}.", scheduled(label.trigger), by.became, by.held_lock);
}

/// A renewal went well: it `took` so long, and came when there was this `margin` left.
pub fn lock_renewed(lease: LeaseLabel<'_>, remaining: Duration, took: Duration, margin: Margin) {
    metrics::lease_renewed(took, margin);
    event!(debug, "lock.renewed", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(remaining),
    }, "Renewed lock {}.", lease.lock);
}

/// A lease could not be renewed when it was due; it is tried again until its deadline.
pub fn lock_renew_late(lease: LeaseLabel<'_>, margin: Margin, reason: &str) {
    metrics::lease_not_renewed(margin);
    let threat = match lease.on_lost {
        OnLeaseLost::Kill => "its job will be stopped",
        OnLeaseLost::Continue => "its job continues but another holder can take the lock",
    };
    event!(warn, "lock.renew_late", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(margin.left), reason,
    }, "Cannot renew lock {}. Retrying. Unless a renewal succeeds within {}, {threat}. Cause: {}",
        lease.lock, human(margin.left), with_period(reason));
}

/// Nor could it be at a later try, after [`lock_renew_late`] has said so.
pub fn lock_still_late(lease: LeaseLabel<'_>, margin: Margin, reason: &str) {
    metrics::lease_not_renewed(margin);
    event!(debug, "lock.renew_late", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(margin.left), reason,
    }, "Still cannot renew lock {} ({} left): {}", lease.lock, human(margin.left), with_period(reason));
}

/// A lease is gone for good.
pub fn lock_lost(lease: LeaseLabel<'_>, reason: &str) {
    metrics::lock_lost();
    let outcome = match lease.on_lost {
        OnLeaseLost::Kill => "is being stopped",
        OnLeaseLost::Continue => "continues without the lock, as `on_lease_lost` specifies",
    };
    event!(error, "lock.lost", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(), reason,
    }, "Lost lock {}: {reason}. Its job {outcome}.", lease.lock);
}

/// A run's lock is free.
pub fn lock_released(label: RunLabel<'_>, held: Duration) {
    metrics::lock_held(held);
    event!(debug, "lock.released", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), held_ms = ms(held),
    }, "Released lock {} after {}.", label.lock, human(held));
}

/// What became of a run whose lock somebody took away.
#[derive(Clone, Copy, Debug)]
pub enum Evicted {
    /// It has ended, and the lock is free.
    Ended,
    /// It has ended after its lock was free.
    OutlivedIt,
    /// Its host is gone, and it had its time.
    LostWithItsHost,
}

/// Somebody took a run's lock away, and nobody waits for the run any more.
pub fn lock_forced(label: RunLabel<'_>, held: Duration, reason: &str, run: Evicted) {
    let became = match run {
        Evicted::Ended => "has ended and the lock is free",
        Evicted::OutlivedIt => "has ended",
        Evicted::LostWithItsHost => "was lost with its host and the lock is free",
    };
    if !matches!(run, Evicted::LostWithItsHost) {
        metrics::lock_held(held);
    }
    event!(warn, "lock.forced", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), held_ms = ms(held), reason,
    }, "Lock {} was force-released after {}. Job {} {became}.", label.lock, human(held), scheduled(label.trigger));
}

/// A run ended after its lock, and nobody had noticed until then: another may have run beside it.
pub fn lock_outlived(label: RunLabel<'_>, found: &str) {
    event!(warn, "lock.outlived", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), reason = found,
    }, "Job {} no longer held lock {} when it ended: {found}. Check whether another run overlapped with it.",
        scheduled(label.trigger), label.lock);
}

/// Somebody who asked over HTTP for a lock has it. `holder`: whoever had let it expire.
pub fn hold_acquired(lock: &Resource, owner: &PublicOwner, token: FencingToken, holder: Option<&PublicOwner>) {
    let count = if holder.is_some() { metrics::lock_taken_over } else { metrics::lock_granted };
    count(NO_JOB);
    event!(debug, "hold.acquired", {
        lock = lock.as_str(), owner = owner.as_str(), token = token.get(), holder = holder.map(PublicOwner::as_str),
    }, "HTTP client {owner} acquired lock {lock}.");
}

/// Somebody who asked over HTTP for a lock met its holder.
pub fn hold_contended(lock: &Resource, owner: &PublicOwner, holder: &PublicOwner, held: Duration, remaining: Duration) {
    metrics::lock_contended(NO_JOB);
    event!(debug, "hold.contended", {
        lock = lock.as_str(), owner = owner.as_str(), holder = holder.as_str(), holder_host = holder.host(),
        held_ms = ms(held), remaining_ms = ms(remaining),
    }, "HTTP client {owner} is blocked: lock {lock} has been held by {} for {}.", holder.in_words(), human(held));
}
