//! Acquires a slot of a lock, waiting in its queue until a deadline or a termination signal.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;
use uuid::Uuid;

use super::nesting::{Nesting, SelfWait, SlotStates};
use super::signals::{ReceivedSignal, is_termination};
use crate::cli::Failure;
use crate::cli::database::{IfMissing, database_time, open_store};
use crate::cli::process::requesting_user;
use crate::clock::{BootInstant, DatabaseClock, Sample};
use crate::config::Settings;
use crate::fleet::InstanceId;
use crate::lease::Deadline;
use crate::lock::{LeaseTiming, Owner, Resource};
use crate::store::queues::{CommandTurn, HeldInTurn, PRESENCE};
use crate::store::{Acquire, Acquired, CommandHolder, Grant, Holder, Listener, Store, StoreError};

/// The time between attempts, each of which confirms the place in the queue. A release ends the pause early.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The time between attempts of a command that does not wait, while the lock is passing to a waiter.
const RESERVED_INTERVAL: Duration = Duration::from_millis(100);

/// After a termination signal, how long to wait for a call in flight, and then for the release of its grant.
const INTERRUPT_GRACE: Duration = Duration::from_secs(1);

/// How long to wait for a lock that is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::cli) enum Wait {
    Within(Duration),
    Infinite,
}

/// This process's request for a lock.
pub(in crate::cli) struct LockRequest {
    pub(super) store: Store,
    pub(super) resource: Resource,
    pub(super) owner: Owner,
    pub(super) timing: LeaseTiming,
    /// The name of the command in this process's own messages.
    pub(super) command: String,
    pub(super) nesting: Nesting,
    holding: CommandHolder,
    turn: CommandTurn,
    retry_until: BootInstant,
}

pub(super) enum AcquireOutcome {
    /// This slot was granted.
    Granted(Resource, Grant),
    /// Another owner still held the lock at the deadline.
    Held(Box<Holder>),
    /// The lock cannot be granted before a run or command that encloses this process releases it.
    HeldByEnclosing,
    /// The lock was still reserved for earlier waiters at the deadline.
    Reserved,
    /// The database clock stepped, so lock expiry times are temporarily unreliable.
    ClockStepped,
    Failed(StoreError),
    /// This termination signal was received.
    Interrupted(i32),
}

impl LockRequest {
    /// Opens the store and starts the wait. `command` is recorded as the holder, with the run that encloses it.
    pub(in crate::cli) fn new(
        settings: &Settings,
        resource: Resource,
        slots: u32,
        timing: LeaseTiming,
        command: String,
        wait: Wait,
    ) -> Result<Self, Failure> {
        let store = open_store(settings, timing.call_timeout(), IfMissing::Fail)?;
        let host = settings.daemon.host.clone();
        let owner = Owner::generate(&host, InstanceId::generate());
        let nesting = Nesting::of_this_process(&resource);
        let description = nesting.run.as_ref().map_or_else(|| command.clone(), |run| run.describe(&command));
        let holding = CommandHolder { host, user: requesting_user(), command: description, pid: None };
        let retry_until = match wait {
            Wait::Within(wait) => BootInstant::now() + wait,
            Wait::Infinite => BootInstant::NEVER,
        };
        let (pid, waits) = (rustix::process::getpid().as_raw_pid(), wait != Wait::Within(Duration::ZERO));
        let turn = CommandTurn { waiter: Uuid::now_v7(), slots, pid, waits };
        Ok(Self { store, resource, owner, timing, command, nesting, holding, turn, retry_until })
    }

    /// Retries until the lock is granted, the wait ends, or a termination signal arrives. This process holds the lock
    /// only if the outcome is `Granted`.
    pub(super) async fn acquire(&self, signals: &mut mpsc::Receiver<ReceivedSignal>) -> AcquireOutcome {
        let store = &self.store;
        let outcome = self.retry(store, signals).await;
        let may_be_granted = matches!(outcome, AcquireOutcome::Failed(_) | AcquireOutcome::Interrupted(_));
        let give_up = async {
            // If these fail, the lease and the place in the queue expire.
            if may_be_granted {
                self.release_unanswered_grant().await?;
            }
            if self.turn.waits { store.leave_queue(&self.resource, self.turn.waiter).await } else { Ok(()) }
        };
        match outcome {
            AcquireOutcome::Granted(..) => {}
            AcquireOutcome::Interrupted(_) => drop(timeout(INTERRUPT_GRACE, give_up).await),
            _ => drop(give_up.await),
        }
        outcome
    }

    async fn release_unanswered_grant(&self) -> Result<(), StoreError> {
        let mut slot = None;
        if self.turn.slots > 1 {
            slot = self.store.locks().await?.into_iter().find(|row| row.holder.owner == self.owner.public());
        }
        let slot = slot.as_ref().map_or(&self.resource, |row| &row.holder.resource);
        self.store.release_hold(slot, &self.owner, None).await.map(drop)
    }

    async fn retry(&self, queues: &Store, signals: &mut mpsc::Receiver<ReceivedSignal>) -> AcquireOutcome {
        let clock = DatabaseClock::new();
        let (mut interrupted, mut suspected) = (None, None);
        let mut releases = Releases { store: &self.store, queues, listener: None, has_tried: false };
        // A dead waiter must not turn away a command that does not wait.
        let reserved_until = BootInstant::now() + PRESENCE + RETRY_INTERVAL;
        loop {
            let began = BootInstant::now();
            let attempt = self.try_once(queues, &clock, &mut suspected);
            let attempt = await_interruptibly(attempt, signals, &mut interrupted).await;
            let (Some((outcome, is_near_the_front)), None) = (attempt, interrupted) else {
                return AcquireOutcome::Interrupted(interrupted.unwrap_or_default());
            };
            let is_too_late = |grant: &Grant| Deadline::of(grant.valid_until, &self.timing).term_at.has_passed();
            let pause = match outcome {
                // Acquiring the lock again extends a lease that is too close to its end to be used.
                AcquireOutcome::Granted(_, grant) if is_too_late(&grant) => continue,
                AcquireOutcome::Granted(..) | AcquireOutcome::HeldByEnclosing => return outcome,
                AcquireOutcome::Failed(ref error) if !error.is_transient() => return outcome,
                _ if !self.retry_until.has_passed() => RETRY_INTERVAL.min(self.retry_until.remaining()),
                AcquireOutcome::Reserved if !reserved_until.has_passed() => RESERVED_INTERVAL,
                outcome => return outcome,
            };
            // Releases are not reported by lock, so this keeps the attempts that they cause to a third of the time.
            let rest = tokio::time::sleep(BootInstant::now().since(began) * 2);
            let released = async { tokio::join!(releases.next(), rest) };
            tokio::select! {
                biased;
                number = termination(signals) => return AcquireOutcome::Interrupted(number),
                () = tokio::time::sleep(pause) => {}
                _ = released, if is_near_the_front && self.turn.waits => {}
            }
        }
    }

    /// Also returns whether this command is near the front of the queue. See [`Self::refusal`] for `suspected`.
    async fn try_once(
        &self,
        queues: &Store,
        clock: &DatabaseClock,
        suspected: &mut Option<SlotStates>,
    ) -> (AcquireOutcome, bool) {
        if let Err(error) = self.store.check_schema().await {
            return (AcquireOutcome::Failed(error), false);
        }
        let acquire = Acquire {
            resource: self.resource.clone(),
            owner: self.owner.clone(),
            ttl: self.timing.ttl(),
            expected_now: clock.expected(),
        };
        let sent = BootInstant::now();
        let HeldInTurn { acquired, resource, is_near_the_front } =
            match queues.hold_in_turn(&acquire, &self.holding, &self.turn).await {
                Ok(answer) => answer,
                Err(error) => return (AcquireOutcome::Failed(error), false),
            };
        let outcome = match acquired {
            Some(Acquired::Granted(grant)) => AcquireOutcome::Granted(resource, grant),
            Some(Acquired::Held(holder)) => {
                let sample = Sample { sent, received: BootInstant::now(), at: database_time(&holder) };
                clock.sample(sample, self.timing.ttl().get());
                self.refusal(holder, suspected).await
            }
            Some(Acquired::ClockStepped { .. }) => AcquireOutcome::ClockStepped,
            None => AcquireOutcome::Reserved,
        };
        (outcome, is_near_the_front)
    }

    /// Tells a wait for an enclosing holder from an ordinary one. `suspected` carries [`SelfWait::Likely`] from one
    /// refusal to the next.
    async fn refusal(&self, holder: Holder, suspected: &mut Option<SlotStates>) -> AcquireOutcome {
        // After an error, the next attempt decides.
        if self.nesting.may_hold_the_lock()
            && let Ok(rows) = self.store.locks().await
        {
            match self.nesting.self_wait(self.turn.slots, &holder, &rows) {
                SelfWait::No => *suspected = None,
                SelfWait::Likely(states) if suspected.as_ref() != Some(&states) => *suspected = Some(states),
                SelfWait::Likely(_) | SelfWait::Certain => return AcquireOutcome::HeldByEnclosing,
            }
        }
        AcquireOutcome::Held(Box::new(holder))
    }
}

/// Learns of releases. That takes a second connection or an inotify instance, so only the first few waiters use it.
struct Releases<'a> {
    store: &'a Store,
    queues: &'a Store,
    listener: Option<Listener>,
    /// Listening fails where notifications are not delivered, so it is tried again only after a lost connection.
    has_tried: bool,
}

impl Releases<'_> {
    /// Waits until the lock may have been released. Cancel safe.
    async fn next(&mut self) {
        if !self.has_tried {
            self.listener = self.store.listen().await.ok().flatten();
            self.has_tried = true;
            // The lock may have been released meanwhile.
            return;
        }
        let Some(listener) = &mut self.listener else { return self.queues.until_released().await };
        tokio::select! {
            () = self.queues.until_released() => {}
            () = async { while listener.notified().await.is_ok() {} } => (self.listener, self.has_tried) = (None, false),
        }
    }
}

/// Waits for a termination signal and returns its number. Cancel safe.
async fn termination(signals: &mut mpsc::Receiver<ReceivedSignal>) -> i32 {
    while let Some(signal) = signals.recv().await {
        if is_termination(signal.number) {
            return signal.number;
        }
    }
    // The signal reader thread has exited.
    std::future::pending().await
}

async fn sleep_until(at: Option<BootInstant>) {
    match at {
        Some(at) => at.reached().await,
        None => std::future::pending().await,
    }
}

/// Awaits a call that may acquire the lock, and records a termination signal in `interrupted`. After that signal the
/// call has [`INTERRUPT_GRACE`] to finish. Returns `None` if it does not, or on a second termination signal.
async fn await_interruptibly<T>(
    call: impl Future<Output = T>,
    signals: &mut mpsc::Receiver<ReceivedSignal>,
    interrupted: &mut Option<i32>,
) -> Option<T> {
    let mut call = std::pin::pin!(call);
    let mut deadline = None;
    loop {
        tokio::select! {
            biased;
            result = &mut call => return Some(result),
            () = sleep_until(deadline) => return None,
            Some(signal) = signals.recv() => {
                if is_termination(signal.number) && interrupted.replace(signal.number).is_some() {
                    return None;
                }
                deadline = interrupted.map(|_| BootInstant::now() + INTERRUPT_GRACE);
            }
        }
    }
}
