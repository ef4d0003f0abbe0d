//! The task that renews all leases of a process, and the [`Lease`] through which a holder observes one.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use super::timeout::{LastCall, renewal_timeout};
use super::{Deadline, LeaseState};
use crate::clock::{Backoff, BootInstant, LoopWatchdog};
use crate::events::{self, LeaseLabel, Margin};
use crate::job::OnLeaseLost;
use crate::lock::{FencingToken, LeaseTiming, Owner, PublicOwner, Resource};
use crate::store::{Loss, Renewal, Renewed, SharedStore, StoreError};

/// The capacity of the renewer's command channel.
const COMMAND_CAPACITY: usize = 1_024;

/// The first delay after a failed renewal. It doubles up to [`LeaseTiming::retry_pause`].
const FIRST_RETRY: Duration = Duration::from_millis(50);

/// Stands in for "never" when there is no lease to derive a time from.
const IDLE: Duration = Duration::from_secs(3_600);

/// The task wakes at least this often to feed its watchdog.
const WATCHDOG_INTERVAL: Duration = Duration::from_secs(1);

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

#[derive(Debug)]
enum Command {
    Track(Box<TrackedLease>),
    Stop { token: FencingToken, done: oneshot::Sender<()> },
}

/// The renewal task's record of one lease.
#[derive(Debug)]
struct TrackedLease {
    renewal: Renewal,
    token: FencingToken,
    public_owner: PublicOwner,
    timing: LeaseTiming,
    on_lost: OnLeaseLost,
    renew_at: BootInstant,
    backoff: Backoff,
    /// Whether the last renewal failed. Only the first failure in a row is logged as a new problem.
    is_failing: bool,
    /// Whether a renewal succeeded only after the deadline, by which time the job had been stopped.
    job_was_stopped: bool,
    state: watch::Sender<LeaseState>,
}

impl LeaseRenewer {
    /// Spawns the renewal task.
    #[expect(clippy::disallowed_methods, reason = "its handle is kept and aborts it on drop")]
    pub fn start(store: SharedStore) -> Self {
        let (commands, inbox) = mpsc::channel(COMMAND_CAPACITY);
        let watchdog = LoopWatchdog::new();
        let last_call = LastCall::Took(Duration::ZERO);
        let task = tokio::spawn(
            RenewalTask { store, inbox, leases: BTreeMap::new(), last_call, watchdog: watchdog.clone() }.run(),
        );
        Self { handle: RenewerHandle { commands, watchdog }, task }
    }

    /// Returns a handle to the task.
    pub fn handle(&self) -> RenewerHandle {
        self.handle.clone()
    }

    /// Waits until the task exits. That happens only through a bug, and means that no lease is renewed any more.
    ///
    /// Cancel safe. Must not be called again after it has returned.
    pub async fn exited(&mut self) {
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
        let LeaseTerms { resource, owner, timing, on_lost } = terms;
        let (sender, state) = watch::channel(LeaseState::Held(Deadline::of(valid_until, &timing)));
        let renewal =
            Renewal { resource: resource.clone(), owner: owner.clone(), token: Some(token), ttl: timing.ttl() };
        let granted_at = valid_until - timing.ttl().get();
        let lease = TrackedLease {
            renewal,
            token,
            public_owner: owner.public(),
            timing,
            on_lost,
            renew_at: granted_at + timing.heartbeat(),
            backoff: Backoff::new(FIRST_RETRY, timing.retry_pause()),
            is_failing: false,
            job_was_stopped: false,
            state: sender,
        };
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

struct RenewalTask {
    store: SharedStore,
    inbox: mpsc::Receiver<Command>,
    leases: BTreeMap<FencingToken, TrackedLease>,
    last_call: LastCall,
    watchdog: LoopWatchdog,
}

impl RenewalTask {
    async fn run(mut self) {
        loop {
            let next = self.leases.values().map(|lease| lease.renew_at).min();
            let due = next.unwrap_or_else(|| BootInstant::now() + IDLE);
            self.watchdog.expect_within(WATCHDOG_INTERVAL);
            tokio::select! {
                biased;
                command = self.inbox.recv() => match command {
                    Some(command) => self.handle_command(command),
                    None => return,
                },
                () = due.reached() => self.renew_due().await,
                () = tokio::time::sleep(WATCHDOG_INTERVAL) => {}
            }
        }
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Track(lease) => {
                self.leases.insert(lease.token, *lease);
            }
            Command::Stop { token, done } => {
                if let Some(lease) =
                    self.leases.remove(&token).filter(|lease| lease.job_was_stopped || lease.is_past_deadline())
                {
                    events::lock_lost(lease.label(), "the lease could not be renewed in time");
                }
                // The caller of `stop` may have been cancelled.
                done.send(()).ok();
            }
        }
    }

    /// Renews in one statement all leases that are due now or within a quarter of their heartbeat interval.
    async fn renew_due(&mut self) {
        let now = BootInstant::now();
        self.leases.retain(|_, lease| !lease.state.is_closed());
        let due: Vec<FencingToken> = self
            .leases
            .iter()
            .filter(|(_, lease)| lease.renew_at <= now + lease.timing.heartbeat() / 4)
            .map(|(token, _)| *token)
            .collect();
        if due.is_empty() {
            return;
        }
        let batch: Vec<_> = due.iter().map(|token| self.leases[token].renewal.clone()).collect();
        match self.send_batch(&batch, now).await {
            Ok(results) => {
                self.last_call = LastCall::Took(BootInstant::now().since(now));
                for (token, result) in due.into_iter().zip(results) {
                    self.apply_result(token, now, result);
                }
            }
            Err(error) => {
                self.last_call = LastCall::Failed;
                due.into_iter().for_each(|token| self.apply_error(token, &error));
            }
        }
    }

    /// Sends one batch. All leases share the connection, so the call ends when any of them cannot wait longer,
    /// including one that is not in the batch or that begins during the call.
    async fn send_batch(&mut self, batch: &[Renewal], sent: BootInstant) -> Result<Vec<Renewed>, StoreError> {
        let last_call = self.last_call;
        // A lease past its deadline has nothing to lose, so it must not shorten the call for the others.
        let live = self.leases.values().filter(|lease| !lease.is_past_deadline());
        let longest = || {
            self.leases.values().map(|lease| renewal_timeout(&lease.timing, lease.timing.ttl().get(), last_call)).max()
        };
        let earliest = live.map(|lease| lease.give_up_at(sent, last_call)).min();
        let timeout = earliest.map(|at| at.since(sent)).or_else(longest).unwrap_or(IDLE);
        let store = self.store.clone();
        let mut call = pin!(store.renew(batch, timeout));
        let mut abandon_at = BootInstant::NEVER;
        loop {
            self.watchdog.expect_within(WATCHDOG_INTERVAL);
            tokio::select! {
                biased;
                results = &mut call => return results,
                Some(command) = self.inbox.recv() => {
                    if let Command::Track(lease) = &command {
                        abandon_at = abandon_at.min(lease.give_up_at(BootInstant::now(), last_call));
                    }
                    self.handle_command(command);
                }
                // Dropping the call has the same effect as its timeout: the renewals may or may not have been written.
                () = abandon_at.reached() => {
                    return Err(StoreError::TimedOut { operation: "renew leases", after: BootInstant::now().since(sent) });
                }
                () = tokio::time::sleep(WATCHDOG_INTERVAL) => {}
            }
        }
    }

    fn apply_result(&mut self, token: FencingToken, sent: BootInstant, result: Renewed) {
        let Some(lease) = self.leases.get_mut(&token) else { return };
        match result {
            Renewed::Renewed { valid_until, .. } => lease.on_success(sent, valid_until),
            Renewed::Unknown => lease.on_failure("another transaction has locked the lock's database row"),
            Renewed::Lost(loss) => {
                if let Some(lease) = self.leases.remove(&token) {
                    lease.on_loss(loss);
                }
            }
        }
    }

    fn apply_error(&mut self, token: FencingToken, error: &StoreError) {
        if let Some(lease) = self.leases.get_mut(&token) {
            lease.on_failure(&error.to_string());
        }
    }
}

impl TrackedLease {
    fn label(&self) -> LeaseLabel<'_> {
        LeaseLabel { lock: &self.renewal.resource, owner: &self.public_owner, token: self.token, on_lost: self.on_lost }
    }

    fn on_success(&mut self, sent: BootInstant, valid_until: BootInstant) {
        self.backoff.reset();
        self.is_failing = false;
        self.job_was_stopped |= self.on_lost == OnLeaseLost::Kill && self.is_past_deadline();
        self.renew_at = sent + self.timing.heartbeat();
        let (took, margin) = (BootInstant::now().since(sent), self.margin());
        self.state.send_replace(LeaseState::Held(Deadline::of(valid_until, &self.timing)));
        events::lock_renewed(self.label(), valid_until.remaining(), took, margin);
    }

    fn is_past_deadline(&self) -> bool {
        self.margin().left.is_zero()
    }

    /// When this lease needs the connection back from a call that occupies it at `now`.
    fn give_up_at(&self, now: BootInstant, last_call: LastCall) -> BootInstant {
        let until_due = self.renew_at.since(now);
        now + until_due + renewal_timeout(&self.timing, self.margin().left.saturating_sub(until_due), last_call)
    }

    /// Returns the time left before the job is stopped or, if it continues on a loss, before the lock expires.
    fn margin(&self) -> Margin {
        let deadline = self.state.borrow().deadline();
        let (ends_at, reserved) = match self.on_lost {
            OnLeaseLost::Kill => (deadline.term_at, self.timing.slack() + self.timing.kill_grace()),
            OnLeaseLost::Continue => (deadline.kill_at + self.timing.slack(), Duration::ZERO),
        };
        let on_time = self.timing.ttl().get() - reserved - self.timing.heartbeat();
        Margin { left: ends_at.remaining(), on_time }
    }

    /// Schedules a retry after a failed renewal. The deadline does not move, because the renewal may not have
    /// committed.
    fn on_failure(&mut self, reason: &str) {
        self.renew_at = BootInstant::now() + self.backoff.next_jittered();
        let log = if self.is_failing { events::lock_renew_failed_again } else { events::lock_renew_late };
        log(self.label(), self.margin(), reason);
        self.is_failing = true;
    }

    fn on_loss(self, loss: Loss) {
        let reason = match &loss {
            Loss::Expired => "the lease expired before it could be renewed".to_owned(),
            Loss::TakenOver(other) => match other.forced_by() {
                Some(by) => format!("it was force-released by {by}"),
                None => format!("it was taken over by {other}"),
            },
            Loss::Gone => "it was deleted or released in the database".to_owned(),
        };
        events::lock_lost(self.label(), &reason);
        self.state.send_modify(|state| *state = LeaseState::Lost(loss, state.deadline()));
    }
}
