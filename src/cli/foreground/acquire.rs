//! Acquires a lock, retrying until a deadline or a termination signal.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;

use super::signals::{ReceivedSignal, is_termination};
use crate::cli::Failure;
use crate::cli::database::{IfMissing, database_time, open_store};
use crate::cli::process::requesting_user;
use crate::clock::{BootInstant, DatabaseClock, Sample};
use crate::config::Settings;
use crate::fleet::InstanceId;
use crate::lease::Deadline;
use crate::lock::{LeaseTiming, Owner, Resource};
use crate::store::{Acquire, Acquired, CommandHolder, Grant, Holder, SharedStore, StoreError};

/// The mean time between attempts. Waiting runs poll at the same rate, so that neither is favored. It is jittered
/// because the first attempt after a release wins.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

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
    pub(super) store: SharedStore,
    pub(super) resource: Resource,
    pub(super) owner: Owner,
    pub(super) timing: LeaseTiming,
    pub(super) holding: CommandHolder,
    retry_until: BootInstant,
}

pub(super) enum AcquireOutcome {
    Granted(Grant),
    /// Another owner still held the lock at the deadline.
    Held(Box<Holder>),
    /// The database clock stepped, so lock expiry times are temporarily unreliable.
    ClockStepped,
    Failed(StoreError),
    /// This termination signal was received.
    Interrupted(i32),
}

impl LockRequest {
    /// Opens the store and starts the wait. `command` is recorded as the description of the holder.
    pub(in crate::cli) fn new(
        settings: &Settings,
        resource: Resource,
        timing: LeaseTiming,
        command: String,
        wait: Wait,
    ) -> Result<Self, Failure> {
        let store = open_store(settings, timing.call_timeout(), IfMissing::Fail)?;
        let host = settings.daemon.host.clone();
        let owner = Owner::generate(&host, InstanceId::generate());
        let holding = CommandHolder { host, user: requesting_user(), command, pid: None };
        let retry_until = match wait {
            Wait::Within(wait) => BootInstant::now() + wait,
            Wait::Infinite => BootInstant::NEVER,
        };
        Ok(Self { store, resource, owner, timing, holding, retry_until })
    }

    /// Retries until the lock is granted, the wait ends, or a termination signal arrives. This process holds the lock
    /// only if the outcome is `Granted`.
    pub(super) async fn acquire(&self, signals: &mut mpsc::Receiver<ReceivedSignal>) -> AcquireOutcome {
        let outcome = self.retry(signals).await;
        if !matches!(outcome, AcquireOutcome::Granted(_) | AcquireOutcome::Held(_) | AcquireOutcome::ClockStepped) {
            // An unanswered attempt may have been granted. If the release fails too, the lease expires.
            let release = self.store.let_go(&self.resource, &self.owner, None);
            if matches!(outcome, AcquireOutcome::Interrupted(_)) {
                timeout(INTERRUPT_GRACE, release).await.ok();
            } else {
                release.await.ok();
            }
        }
        outcome
    }

    async fn retry(&self, signals: &mut mpsc::Receiver<ReceivedSignal>) -> AcquireOutcome {
        let clock = DatabaseClock::new();
        let mut interrupted = None;
        loop {
            let Some(outcome) = await_interruptibly(self.try_once(&clock), signals, &mut interrupted).await else {
                return AcquireOutcome::Interrupted(interrupted.unwrap_or_default());
            };
            if let Some(number) = interrupted {
                return AcquireOutcome::Interrupted(number);
            }
            let is_last_attempt = self.retry_until.has_passed();
            let is_too_late = |grant: &Grant| Deadline::of(grant.valid_until, &self.timing).term_at.has_passed();
            match outcome {
                // Acquiring the lock again extends a lease that is too close to its end to be used.
                AcquireOutcome::Granted(grant) if is_too_late(&grant) => continue,
                AcquireOutcome::Failed(error) if !error.is_transient() => return AcquireOutcome::Failed(error),
                AcquireOutcome::Held(_) | AcquireOutcome::ClockStepped | AcquireOutcome::Failed(_)
                    if !is_last_attempt => {}
                outcome => return outcome,
            }
            let pause = RETRY_INTERVAL.mul_f64(0.75 + fastrand::f64() / 2.0).min(self.retry_until.remaining());
            if let Some(number) = sleep_unless_terminated(pause, signals).await {
                return AcquireOutcome::Interrupted(number);
            }
        }
    }

    async fn try_once(&self, clock: &DatabaseClock) -> AcquireOutcome {
        if let Err(error) = self.store.check_schema().await {
            return AcquireOutcome::Failed(error);
        }
        let acquire = Acquire {
            resource: self.resource.clone(),
            owner: self.owner.clone(),
            ttl: self.timing.ttl(),
            expected_now: clock.expected(),
        };
        let sent = BootInstant::now();
        match self.store.hold(&acquire, &self.holding).await {
            Ok(Acquired::Granted(grant)) => AcquireOutcome::Granted(grant),
            Ok(Acquired::Held(holder)) => {
                let sample = Sample { sent, received: BootInstant::now(), at: database_time(&holder) };
                clock.sample(sample, self.timing.ttl().get());
                AcquireOutcome::Held(Box::new(holder))
            }
            Ok(Acquired::ClockStepped { .. }) => AcquireOutcome::ClockStepped,
            Err(error) => AcquireOutcome::Failed(error),
        }
    }
}

/// Sleeps for `pause`. Returns early with the signal number if a termination signal arrives.
async fn sleep_unless_terminated(pause: Duration, signals: &mut mpsc::Receiver<ReceivedSignal>) -> Option<i32> {
    let terminated = async {
        loop {
            match signals.recv().await {
                Some(signal) if is_termination(signal.number) => return signal.number,
                Some(_) => {}
                // The signal reader thread has exited.
                None => std::future::pending().await,
            }
        }
    };
    timeout(pause, terminated).await.ok()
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
