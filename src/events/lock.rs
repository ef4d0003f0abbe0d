//! Events about locks and their leases.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::wording::{because, scheduled, with_period};
use super::{HolderName, LockSettings, LockWait, RunLabel, at, event, human, ms};
use crate::job::{JobName, OnLeaseLost};
use crate::lock::{FencingToken, PublicOwner, Resource, split_slot};
use crate::metrics::{self, Margin};
use crate::trigger::{RunId, RunState};

/// The lock holder that blocked a trigger.
#[derive(Clone, Copy, Debug)]
pub struct Contention<'a> {
    /// The owner of the lock.
    pub holder: &'a PublicOwner,
    /// The run that holds the lock, if any.
    pub holder_run: Option<RunId>,
    /// The lock that is held, which is not always the trigger's own.
    pub held_lock: &'a Resource,
    /// How long the lock has been held.
    pub held: Duration,
    /// The time until the lock expires, unless it is renewed.
    pub remaining: Duration,
    /// What happens to the blocked trigger, as a clause for the message.
    pub became: &'a str,
}

/// The previous holder of a lock that was taken over.
#[derive(Clone, Copy, Debug)]
pub struct Takeover<'a> {
    /// The owner that let the lock expire.
    pub holder: &'a PublicOwner,
    /// That owner's fencing token.
    pub holder_token: FencingToken,
    /// How long that owner held the lock.
    pub held: Duration,
}

/// Identifies the lease that an event is about.
#[derive(Clone, Copy, Debug)]
pub struct LeaseLabel<'a> {
    /// The locked resource.
    pub lock: &'a Resource,
    /// The owner of the lease.
    pub owner: &'a PublicOwner,
    /// The fencing token of the lease.
    pub token: FencingToken,
    /// What happens to the job if the lease is lost.
    pub on_lost: OnLeaseLost,
}

/// A run acquired its lock.
pub fn lock_acquired(label: RunLabel<'_>, remaining: Duration) {
    metrics::lock_granted(label.trigger.job.as_str());
    event!(debug, "lock.acquired", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), remaining_ms = ms(remaining),
    }, "Job {} acquired lock {}.", scheduled(label.trigger), label.lock);
}

/// A run acquired a lock that its previous holder had let expire.
pub(crate) fn lock_taken_over(label: RunLabel<'_>, from: Takeover<'_>, name: HolderName) {
    metrics::lock_taken_over(label.trigger.job.as_str());
    let name = name.or_owner(from.holder);
    event!(warn, "lock.taken_over", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), holder = from.holder.as_str(), holder_job = name.job,
        holder_host = from.holder.host(), holder_run = name.run_id(), holder_token = from.holder_token.get(),
        held_ms = ms(from.held),
    }, "Job {} took over expired lock {} from {name}{}. The previous holder may have crashed or lost its database \
        connection.", scheduled(label.trigger), label.lock, name.citation());
}

/// What the daemon knows about a blocked trigger besides its [`Contention`].
#[derive(Clone, Debug, Default)]
pub(crate) struct ContentionDetails {
    /// Completes "Job NAME ... lock NAME".
    pub action: String,
    pub holder: HolderName,
    /// The waiter for all slots that the trigger cannot pass.
    pub behind: Option<HolderName>,
    /// Whether only that waiter is in its way.
    pub has_free_slot: bool,
    /// Whether the holder is a waiting retry of the job, and the lock is free.
    pub is_behind_retry: bool,
    pub settings: LockSettings,
}

pub(crate) fn lock_contended(label: RunLabel<'_>, by: Contention<'_>, details: ContentionDetails) {
    let ContentionDetails { action, holder: name, behind, has_free_slot, is_behind_retry, settings } = details;
    let queue = behind.as_ref().map(|waiter| format!(" It cannot pass {waiter}, which waits for all slots."));
    let (has_free_slot, behind) = (behind.is_some().then_some(has_free_slot), behind.unwrap_or_default());
    metrics::lock_contended(label.trigger.job.as_str());
    let name = HolderName { run: by.holder_run.or(name.run), ..name }.or_owner(by.holder);
    let state = match by.holder.forced_by() {
        Some(user) => format!("which was force-released by {user} and will be free in at most {}", human(by.remaining)),
        None if is_behind_retry => format!("which goes to the job's waiting retry first{}", name.citation()),
        None => format!("held by {name} for {}{}", human(by.held), name.citation()),
    };
    event!(warn, "lock.contended", {
        job = label.trigger.job.as_str(), run = %label.run, scheduled_at = at(label.trigger.scheduled_at),
        attempt = label.attempt, lock = by.held_lock.as_str(), lock_mode = settings.mode, lock_scope = settings.scope,
        holder = by.holder.forced_by().is_none().then_some(by.holder.as_str()), holder_job = name.job,
        holder_host = by.holder.host(), holder_run = name.run_id(), forced_by = by.holder.forced_by(),
        held_ms = ms(by.held), remaining_ms = ms(by.remaining), became = by.became,
        behind_job = behind.job, behind_host = behind.host, behind_run = behind.run_id(), has_free_slot,
    }, "Job {} {action} lock {}, {state}.{}", label.trigger.job, split_slot(by.held_lock.as_str()).0,
        queue.unwrap_or_default());
}

/// How a wait that this host logged was ended by another host.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WaitEnd<'a> {
    Granted { host: &'a str },
    Closed { state: RunState, reason: &'a str },
}

/// Another host started or closed a run whose wait this host logged. That host logs and counts the run itself.
pub(crate) fn lock_wait_ended(label: RunLabel<'_>, wait: &LockWait, ended_at: DateTime<Utc>, end: WaitEnd<'_>) {
    let (state, reason, run_host, outcome) = match end {
        WaitEnd::Granted { host } => ("claimed", None, Some(host), format!("It got the lock on {host}.")),
        WaitEnd::Closed { state, reason } => {
            (state.as_str(), Some(reason), None, format!("It was {state}: {}", because(reason)))
        }
    };
    let LockWait { waited, holder } = wait;
    event!(info, "lock.wait_ended", {
        job = label.trigger.job.as_str(), run = %label.run, scheduled_at = at(label.trigger.scheduled_at),
        attempt = label.attempt, lock = label.lock.as_str(), waited_ms = ms(*waited), ended_at = at(ended_at), state,
        reason, run_host, holder_job = holder.job, holder_host = holder.host, holder_run = holder.run_id(),
    }, "Job {} (run {}) waited {} for lock {}{}. {outcome}", label.trigger.job, label.run.short(), human(*waited),
        label.lock, holder.clause());
}

/// A lease was renewed. The renewal `took` this long and completed with `margin` to spare.
pub fn lock_renewed(lease: LeaseLabel<'_>, remaining: Duration, took: Duration, margin: Margin) {
    metrics::lease_renewed(took, margin);
    event!(debug, "lock.renewed", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(remaining),
    }, "Renewed lock {}.", lease.lock);
}

/// A renewal failed and is retried until the lease's deadline.
pub fn lock_renew_late(lease: LeaseLabel<'_>, margin: Margin, reason: &str) {
    metrics::lease_not_renewed(margin);
    let consequence = match lease.on_lost {
        OnLeaseLost::Kill => "its job will be stopped",
        OnLeaseLost::Continue => "its job continues but another holder can take the lock",
    };
    event!(warn, "lock.renew_late", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(margin.left), reason,
    }, "Cannot renew lock {}. Retrying. Unless a renewal succeeds within {}, {consequence}. Cause: {}",
        lease.lock, human(margin.left), with_period(reason));
}

/// Logs `lock.renew_late` at debug level, because [`lock_renew_late`] has already warned.
pub fn lock_renew_failed_again(lease: LeaseLabel<'_>, margin: Margin, reason: &str) {
    metrics::lease_not_renewed(margin);
    event!(debug, "lock.renew_late", {
        lock = lease.lock.as_str(), owner = lease.owner.as_str(), token = lease.token.get(),
        remaining_ms = ms(margin.left), reason,
    }, "Still cannot renew lock {} ({} left): {}", lease.lock, human(margin.left), with_period(reason));
}

/// A lease was lost and cannot be renewed.
pub fn lock_lost(lease: LeaseLabel<'_>, reason: &str) {
    lock_lost_by(lease, None, reason);
}

/// Like [`lock_lost`], with the job that held the lease.
pub(crate) fn lock_lost_by(lease: LeaseLabel<'_>, job: Option<&JobName>, reason: &str) {
    let subject = job.map_or_else(|| "Its job".to_owned(), |job| format!("Job {job}"));
    metrics::lock_lost();
    let outcome = match lease.on_lost {
        OnLeaseLost::Kill => "is being stopped",
        OnLeaseLost::Continue => "continues without the lock, as `on_lease_lost` specifies",
    };
    event!(error, "lock.lost", {
        job = job.map(JobName::as_str), lock = lease.lock.as_str(), owner = lease.owner.as_str(),
        token = lease.token.get(), reason,
    }, "Lost lock {}: {reason}. {subject} {outcome}.", lease.lock);
}

/// A run released its lock.
pub fn lock_released(label: RunLabel<'_>, held: Duration) {
    metrics::lock_held(held);
    event!(debug, "lock.released", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), held_ms = ms(held),
    }, "Released lock {} after {}.", label.lock, human(held));
}

/// What happened to a run whose lock was force-released.
#[derive(Clone, Copy, Debug)]
pub enum Evicted {
    /// The run ended, and the lock is free.
    Ended,
    /// The run ended after the lock had become free.
    OutlivedIt,
    /// The run's host is gone, and the time allowed for stopping the run has passed.
    LostWithItsHost,
}

/// A run's lock was force-released, and the run has now ended or been lost.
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

/// A run ended after its lock did, and this was not detected earlier. Another run may have overlapped with it.
pub fn lock_outlived(label: RunLabel<'_>, found: &str) {
    event!(warn, "lock.outlived", {
        job = label.trigger.job.as_str(), run = %label.run, lock = label.lock.as_str(),
        token = label.token.map(FencingToken::get), reason = found,
    }, "Job {} no longer held lock {} when it ended: {found}. Check whether another run overlapped with it.",
        scheduled(label.trigger), label.lock);
}
