use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use super::timeout::{LastCall, renewal_timeout};
use super::{Deadline, LeaseState};
use crate::clock::{BootInstant, Pulse};
use crate::events::{self, LeaseLabel, Margin};
use crate::job::OnLeaseLost;
use crate::lock::{FencingToken, LeaseTiming, Owner, PublicOwner, Resource};
use crate::store::{Loss, Renewal, Renewed, SharedStore, StoreError};

/// How many leases may be on their way to the keeper.
const QUEUE: usize = 1_024;

/// The first pause after a renewal that brought no answer; doubles up to
/// [`LeaseTiming::retry_pause`].
const FIRST_RETRY: Duration = Duration::from_millis(50);

/// How long nothing is due when there is no lease.
const IDLE: Duration = Duration::from_secs(3_600);

/// How often it comes round at least, so that somebody sees it.
const ROUND: Duration = Duration::from_secs(1);

/// The one heartbeat task. Dropped, it stops and every lease runs out by itself.
#[derive(Debug)]
pub struct Keeper {
    handle: KeeperHandle,
    task: JoinHandle<()>,
}

/// The way to the keeper.
#[derive(Clone, Debug)]
pub struct KeeperHandle {
    commands: mpsc::Sender<Command>,
    /// Beaten by the task; read by whoever watches it.
    pulse: Pulse,
}

/// What is leased, to whom, and how.
#[derive(Debug)]
pub struct Terms {
    /// What is locked.
    pub resource: Resource,
    /// For whom.
    pub owner: Owner,
    /// How long it lasts and how often it is renewed.
    pub timing: LeaseTiming,
    /// What becomes of its job without it: only told, the keeper stops nothing.
    pub on_lost: OnLeaseLost,
}

/// Our timed hold of a lock. Not `Clone`: it is consumed by [`Lease::stop`], after which its lock
/// may be released. Dropped without, it is renewed no more and expires.
#[derive(Debug)]
pub struct Lease {
    resource: Resource,
    owner: Owner,
    token: FencingToken,
    /// Written by the keeper, read by the run.
    state: watch::Receiver<LeaseState>,
    keeper: KeeperHandle,
}

/// A lease that no renewal touches any more: what is needed to release its lock.
#[derive(Debug)]
pub struct StoppedLease {
    /// What is locked.
    pub resource: Resource,
    /// For whom.
    pub owner: Owner,
    /// Under which token.
    pub token: FencingToken,
    /// The deadline that stands, or stood when it was lost.
    pub deadline: Deadline,
}

#[derive(Debug)]
enum Command {
    Hold(Box<Held>),
    Stop { token: FencingToken, done: oneshot::Sender<()> },
}

/// A lease as the keeper has it.
#[derive(Debug)]
struct Held {
    renewal: Renewal,
    token: FencingToken,
    public: PublicOwner,
    timing: LeaseTiming,
    on_lost: OnLeaseLost,
    next_at: BootInstant,
    retry: Duration,
    /// Whether its lateness was logged.
    late: bool,
    /// Whether its job was stopped because a renewal came too late.
    ran_out: bool,
    state: watch::Sender<LeaseState>,
}

impl Keeper {
    /// Starts the task.
    #[expect(clippy::disallowed_methods, reason = "its handle is kept and aborts it on drop")]
    pub fn start(store: SharedStore) -> Self {
        let (commands, inbox) = mpsc::channel(QUEUE);
        let pulse = Pulse::new();
        let last_call = LastCall::Took(Duration::ZERO);
        let task =
            tokio::spawn(Beating { store, inbox, leases: BTreeMap::new(), last_call, pulse: pulse.clone() }.run());
        Self { handle: KeeperHandle { commands, pulse }, task }
    }

    /// The way to it.
    pub fn handle(&self) -> KeeperHandle {
        self.handle.clone()
    }

    /// Waits until the task is gone, which is a bug: no lease is renewed any more. To be waited for
    /// once.
    ///
    /// # Cancel safety
    /// Safe.
    pub async fn gone(&mut self) {
        // It ends by itself only without any handle, and we hold one: it panicked.
        (&mut self.task).await.ok();
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl KeeperHandle {
    /// Whether it comes round.
    pub fn pulse(&self) -> &Pulse {
        &self.pulse
    }

    /// Takes a grant on, which ends at `valid_until` on this host's clock: from now on it is renewed.
    ///
    /// # Cancel safety
    /// Dropped, the lease is not renewed.
    pub async fn hold(&self, token: FencingToken, valid_until: BootInstant, terms: Terms) -> Lease {
        let Terms { resource, owner, timing, on_lost } = terms;
        let (sender, state) = watch::channel(LeaseState::Held(Deadline::of(valid_until, &timing)));
        let renewal =
            Renewal { resource: resource.clone(), owner: owner.clone(), token: Some(token), ttl: timing.ttl() };
        let granted_at = valid_until - timing.ttl().get();
        let held = Held {
            renewal,
            token,
            public: owner.public(),
            timing,
            on_lost,
            next_at: granted_at + timing.heartbeat(),
            retry: FIRST_RETRY,
            late: false,
            ran_out: false,
            state: sender,
        };
        if self.commands.send(Command::Hold(Box::new(held))).await.is_err() {
            // The keeper is gone with the daemon: the deadline stands, and the run stops by it.
            tracing::debug!(
                lock = resource.as_str(),
                "The lease on lock {resource} will not be renewed because the renewal task has exited."
            );
        }
        Lease { resource, owner, token, state, keeper: self.clone() }
    }

    /// A lease that nobody renews and nothing ends, for a holder whose guard is another lock.
    pub fn lend(&self, token: FencingToken, resource: Resource, owner: Owner) -> Lease {
        let for_ever = Deadline { term_at: BootInstant::NEVER, kill_at: BootInstant::NEVER };
        let (_, state) = watch::channel(LeaseState::Held(for_ever));
        Lease { resource, owner, token, state, keeper: self.clone() }
    }
}

impl Lease {
    /// What is known of it, as it changes.
    pub fn watch(&self) -> watch::Receiver<LeaseState> {
        self.state.clone()
    }

    /// Its lock's token.
    pub fn token(&self) -> FencingToken {
        self.token
    }

    /// Ends the renewals. One that was already sent may still arrive; it cannot revive a released lock.
    ///
    /// # Cancel safety
    /// Dropped, the renewals end all the same, but possibly later.
    pub async fn stop(self) -> StoppedLease {
        let (done, stopped) = oneshot::channel();
        // Either way round, an error means that the keeper is gone, and its renewals with it.
        if self.keeper.commands.send(Command::Stop { token: self.token, done }).await.is_ok() {
            stopped.await.ok();
        }
        let deadline = self.state.borrow().deadline();
        StoppedLease { resource: self.resource, owner: self.owner, token: self.token, deadline }
    }
}

/// The task itself.
struct Beating {
    store: SharedStore,
    inbox: mpsc::Receiver<Command>,
    leases: BTreeMap<FencingToken, Held>,
    last_call: LastCall,
    pulse: Pulse,
}

impl Beating {
    async fn run(mut self) {
        loop {
            let next = self.leases.values().map(|held| held.next_at).min();
            let due = next.unwrap_or_else(|| BootInstant::now() + IDLE);
            self.pulse.promise(ROUND);
            tokio::select! {
                biased;
                command = self.inbox.recv() => match command {
                    Some(command) => self.obey(command),
                    None => return,
                },
                () = due.reached() => self.beat().await,
                () = tokio::time::sleep(ROUND) => {}
            }
        }
    }

    fn obey(&mut self, command: Command) {
        match command {
            Command::Hold(held) => {
                self.leases.insert(held.token, *held);
            }
            Command::Stop { token, done } => {
                if let Some(held) = self.leases.remove(&token).filter(|held| held.ran_out || held.has_run_out()) {
                    events::lock_lost(held.label(), "the lease could not be renewed in time");
                }
                // The run may have stopped waiting; there is nobody else to tell.
                done.send(()).ok();
            }
        }
    }

    /// Renews everything that is due, or nearly: one statement for many.
    async fn beat(&mut self) {
        let now = BootInstant::now();
        self.leases.retain(|_, held| !held.state.is_closed());
        let due: Vec<FencingToken> = self
            .leases
            .iter()
            .filter(|(_, held)| held.next_at <= now + held.timing.heartbeat() / 4)
            .map(|(token, _)| *token)
            .collect();
        if due.is_empty() {
            return;
        }
        let batch: Vec<_> = due.iter().map(|token| self.leases[token].renewal.clone()).collect();
        match self.renew(&batch, now).await {
            Ok(answers) => {
                self.last_call = LastCall::Took(BootInstant::now().since(now));
                for (token, answer) in due.into_iter().zip(answers) {
                    self.learn(token, now, answer);
                }
            }
            Err(error) => {
                self.last_call = LastCall::Failed;
                due.into_iter().for_each(|token| self.miss(token, &error));
            }
        }
    }

    /// Sends one batch. All leases share the connection, so the call ends when any of them cannot wait longer, including
    /// one that is not in the batch or that begins during the call.
    async fn renew(&mut self, batch: &[Renewal], sent: BootInstant) -> Result<Vec<Renewed>, StoreError> {
        let last_call = self.last_call;
        // A lease that has run out has nothing to lose, so it must not shorten the call for the others.
        let live = self.leases.values().filter(|held| !held.has_run_out());
        let longest =
            || self.leases.values().map(|held| renewal_timeout(&held.timing, held.timing.ttl().get(), last_call)).max();
        let earliest = live.map(|held| held.give_up_at(sent, last_call)).min();
        let timeout = earliest.map(|at| at.since(sent)).or_else(longest).unwrap_or(IDLE);
        let store = self.store.clone();
        let mut call = pin!(store.renew(batch, timeout));
        let mut abandon_at = BootInstant::NEVER;
        loop {
            self.pulse.promise(ROUND);
            tokio::select! {
                biased;
                answers = &mut call => return answers,
                Some(command) = self.inbox.recv() => {
                    if let Command::Hold(held) = &command {
                        abandon_at = abandon_at.min(held.give_up_at(BootInstant::now(), last_call));
                    }
                    self.obey(command);
                }
                // Dropping the call has the same effect as its timeout: the renewals may or may not have been written.
                () = abandon_at.reached() => {
                    return Err(StoreError::TimedOut { operation: "renew leases", after: BootInstant::now().since(sent) });
                }
                () = tokio::time::sleep(ROUND) => {}
            }
        }
    }

    fn learn(&mut self, token: FencingToken, sent: BootInstant, answer: Renewed) {
        let Some(held) = self.leases.get_mut(&token) else { return };
        match answer {
            Renewed::Renewed { valid_until, .. } => held.renewed(sent, valid_until),
            Renewed::Unknown => held.missed("another transaction has locked the lock's database row"),
            Renewed::Lost(loss) => {
                if let Some(held) = self.leases.remove(&token) {
                    held.lost(loss);
                }
            }
        }
    }

    fn miss(&mut self, token: FencingToken, error: &StoreError) {
        if let Some(held) = self.leases.get_mut(&token) {
            held.missed(&error.to_string());
        }
    }
}

impl Held {
    fn label(&self) -> LeaseLabel<'_> {
        LeaseLabel { lock: &self.renewal.resource, owner: &self.public, token: self.token, on_lost: self.on_lost }
    }

    fn renewed(&mut self, sent: BootInstant, valid_until: BootInstant) {
        self.retry = FIRST_RETRY;
        self.late = false;
        self.ran_out |= self.on_lost == OnLeaseLost::Kill && self.has_run_out();
        self.next_at = sent + self.timing.heartbeat();
        let (took, margin) = (BootInstant::now().since(sent), self.margin());
        self.state.send_replace(LeaseState::Held(Deadline::of(valid_until, &self.timing)));
        events::lock_renewed(self.label(), valid_until.remaining(), took, margin);
    }

    fn has_run_out(&self) -> bool {
        self.margin().left.is_zero()
    }

    /// When this lease needs the connection back from a call that occupies it at `now`.
    fn give_up_at(&self, now: BootInstant, last_call: LastCall) -> BootInstant {
        let until_due = self.next_at.since(now);
        now + until_due + renewal_timeout(&self.timing, self.margin().left.saturating_sub(until_due), last_call)
    }

    /// How long it may go on without a renewal.
    fn margin(&self) -> Margin {
        let deadline = self.state.borrow().deadline();
        let (ends_at, kept) = match self.on_lost {
            OnLeaseLost::Kill => (deadline.term_at, self.timing.slack() + self.timing.kill_grace()),
            OnLeaseLost::Continue => (deadline.kill_at + self.timing.slack(), Duration::ZERO),
        };
        let on_time = self.timing.ttl().get() - kept - self.timing.heartbeat();
        Margin { left: ends_at.remaining(), on_time }
    }

    /// No answer, or not for this row: the deadline stays, and it is tried again at once, then with
    /// doubling pauses, jittered so that many daemons don't come back in step.
    fn missed(&mut self, why: &str) {
        let pause = self.retry.mul_f64(0.5 + fastrand::f64() / 2.0);
        self.next_at = BootInstant::now() + pause;
        self.retry = (self.retry * 2).min(self.timing.retry_pause());
        let say = if self.late { events::lock_still_late } else { events::lock_renew_late };
        say(self.label(), self.margin(), why);
        self.late = true;
    }

    fn lost(self, loss: Loss) {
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
