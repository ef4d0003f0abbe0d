//! The [`LeaseRenewer`], which owns the renewal task, and the [`Lease`] through which a holder observes one lease.

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use super::task::{Command, RenewalTask};
use super::tracked::TrackedLease;
use super::{Deadline, LeaseState};
use crate::clock::{BootInstant, LoopWatchdog};
use crate::job::{JobName, OnLeaseLost};
use crate::lock::{FencingToken, LeaseTiming, Owner, Resource};
use crate::store::Store;

/// The capacity of the renewer's command channel.
const COMMAND_CAPACITY: usize = 1_024;

/// Owns the renewal task. Dropping it aborts the task, after which every lease expires.
#[derive(Debug)]
pub struct LeaseRenewer {
    handle: RenewerHandle,
    task: JoinHandle<()>,
}

/// A handle for registering leases with a [`LeaseRenewer`].
#[derive(Clone, Debug)]
pub struct RenewerHandle {
    commands: mpsc::Sender<Command>,
    watchdog: LoopWatchdog,
}

/// The lock that a lease covers, and how to renew it.
#[derive(Debug)]
pub struct LeaseTerms {
    /// The name of the lock.
    pub resource: Resource,
    /// The owner to which the lock was granted.
    pub owner: Owner,
    /// The TTL, renewal interval and kill grace period.
    pub timing: LeaseTiming,
    /// Whether the job is killed if the lease ends. The renewer uses this only for timeouts and log messages.
    pub on_lost: OnLeaseLost,
}

/// A held lock that is being renewed.
///
/// Call [`Lease::stop`] before releasing the lock. If the lease and its watchers are dropped instead, renewals end and
/// the lock expires.
#[derive(Debug)]
pub struct Lease {
    resource: Resource,
    owner: Owner,
    token: FencingToken,
    state: watch::Receiver<LeaseState>,
    renewer: RenewerHandle,
}

/// A lease that is no longer renewed, with the values needed to release its lock.
#[derive(Debug)]
pub struct StoppedLease {
    /// The name of the lock.
    pub resource: Resource,
    /// The owner to which the lock was granted.
    pub owner: Owner,
    /// The fencing token of the grant.
    pub token: FencingToken,
    /// The last deadline.
    pub deadline: Deadline,
}

impl LeaseRenewer {
    /// Spawns the renewal task.
    #[expect(clippy::disallowed_methods, reason = "its handle is kept and aborts it on drop")]
    pub fn start(store: Store) -> Self {
        let (commands, inbox) = mpsc::channel(COMMAND_CAPACITY);
        let watchdog = LoopWatchdog::new();
        let task = tokio::spawn(RenewalTask::new(store, inbox, watchdog.clone()).run());
        Self { handle: RenewerHandle { commands, watchdog }, task }
    }

    /// Returns a handle to the task.
    pub fn handle(&self) -> RenewerHandle {
        self.handle.clone()
    }

    /// Waits until the task exits. That happens only through a bug, and means that no lease is renewed any more.
    ///
    /// Cancel safe. Must not be called again after it has returned.
    pub(crate) async fn exited(&mut self) {
        // The task returns only when every handle is dropped. `self` holds one, so the task has panicked.
        (&mut self.task).await.ok();
    }
}

impl Drop for LeaseRenewer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl RenewerHandle {
    /// Returns the watchdog that shows whether the task's loop is still running.
    pub fn watchdog(&self) -> &LoopWatchdog {
        &self.watchdog
    }

    /// Starts renewing a grant. `token` and `valid_until` come from the [`Grant`](crate::store::Grant).
    ///
    /// If the future is dropped, the lock is not renewed.
    pub async fn start_renewing(&self, token: FencingToken, valid_until: BootInstant, terms: LeaseTerms) -> Lease {
        self.start_renewing_for(None, token, valid_until, terms).await
    }

    /// Like [`Self::start_renewing`], with the job to name in the log.
    pub(crate) async fn start_renewing_for(
        &self,
        job: Option<JobName>,
        token: FencingToken,
        valid_until: BootInstant,
        terms: LeaseTerms,
    ) -> Lease {
        let (sender, state) = watch::channel(LeaseState::Held(Deadline::of(valid_until, &terms.timing)));
        let mut lease = TrackedLease::new(&terms, token, valid_until, sender);
        lease.job = job;
        let LeaseTerms { resource, owner, .. } = terms;
        if self.commands.send(Command::Track(Box::new(lease))).await.is_err() {
            // The daemon is exiting. The first deadline remains in force and stops the job.
            tracing::debug!(
                lock = resource.as_str(),
                "The lease on lock {resource} will not be renewed because the renewal task has exited."
            );
        }
        Lease { resource, owner, token, state, renewer: self.clone() }
    }

    /// Returns a lease that is never renewed and never expires, for an offline run that a local lock protects instead.
    pub fn unexpiring_lease(&self, token: FencingToken, resource: Resource, owner: Owner) -> Lease {
        let never = Deadline { term_at: BootInstant::NEVER, kill_at: BootInstant::NEVER };
        let (_, state) = watch::channel(LeaseState::Held(never));
        Lease { resource, owner, token, state, renewer: self.clone() }
    }
}

impl Lease {
    /// Subscribes to the lease's state, which changes with each successful renewal and on a loss.
    pub fn watch(&self) -> watch::Receiver<LeaseState> {
        self.state.clone()
    }

    /// Returns the fencing token of the grant.
    pub fn token(&self) -> FencingToken {
        self.token
    }

    /// Returns the time from which the lock may have expired, unless it is renewed.
    pub(crate) fn valid_until(&self, timing: &LeaseTiming) -> BootInstant {
        self.state.borrow().deadline().valid_until(timing)
    }

    /// Stops renewing. A renewal that was already sent may still arrive, but cannot revive a released lock.
    ///
    /// If the future is dropped, renewals still stop, but possibly later.
    pub async fn stop(self) -> StoppedLease {
        let (done, stopped) = oneshot::channel();
        // An error from either channel means that the task has exited, so renewals have stopped anyway.
        if self.renewer.commands.send(Command::Stop { token: self.token, done }).await.is_ok() {
            stopped.await.ok();
        }
        let deadline = self.state.borrow().deadline();
        StoppedLease { resource: self.resource, owner: self.owner, token: self.token, deadline }
    }
}
