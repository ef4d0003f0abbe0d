//! The task that renews all leases of a process.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};

use super::timeout::{LastCall, renewal_timeout};
use super::tracked::TrackedLease;
use crate::clock::{BootInstant, LoopWatchdog};
use crate::events::{self, DatabaseFailure};
use crate::lock::FencingToken;
use crate::store::{Renewed, Store, StoreError};

/// Stands in for "never" when there is no lease to derive a time from.
const IDLE: Duration = Duration::from_secs(3_600);

/// The task wakes at least this often to feed its watchdog.
const WATCHDOG_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) enum Command {
    Track(Box<TrackedLease>),
    Stop { token: FencingToken, done: oneshot::Sender<()> },
}

/// A renewal call in progress.
struct Attempt {
    tokens: Vec<FencingToken>,
    sent: BootInstant,
    call: BoxFuture<'static, Result<Vec<Renewed>, StoreError>>,
}

pub(super) struct RenewalTask {
    store: Store,
    inbox: mpsc::Receiver<Command>,
    leases: BTreeMap<FencingToken, TrackedLease>,
    last_call: LastCall,
    /// A first attempt that has passed its timeout. It continues beside the retries until any call succeeds.
    overdue: Option<Attempt>,
    watchdog: LoopWatchdog,
}

impl RenewalTask {
    pub(super) fn new(store: Store, inbox: mpsc::Receiver<Command>, watchdog: LoopWatchdog) -> Self {
        let last_call = LastCall::Took(Duration::ZERO);
        Self { store, inbox, leases: BTreeMap::new(), last_call, overdue: None, watchdog }
    }

    pub(super) async fn run(mut self) {
        // No lease is due earlier. A burst sends thousands of commands, so they do not each cause a search.
        let mut check_at = self.next_due();
        loop {
            self.watchdog.expect_within(WATCHDOG_INTERVAL);
            tokio::select! {
                biased;
                command = self.inbox.recv() => {
                    let Some(command) = command else { return };
                    if let Command::Track(lease) = &command {
                        check_at = check_at.min(lease.renew_at);
                    }
                    self.handle_command(command);
                    continue;
                }
                (attempt, results) = late_answer(&mut self.overdue) => self.apply_results(attempt, results),
                () = check_at.reached() => if self.next_due().has_passed() {
                    self.renew_due().await;
                },
                () = tokio::time::sleep(WATCHDOG_INTERVAL) => {}
            }
            check_at = self.next_due();
        }
    }

    fn next_due(&self) -> BootInstant {
        let next = self.leases.values().map(|lease| lease.renew_at).min();
        next.unwrap_or_else(|| BootInstant::now() + IDLE)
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
        let timeout = self.timeout(now);
        let (mut attempt, may_outlast) = self.send(due, now, timeout);
        // The store ends any other call at its timeout.
        let mut give_up_at = if may_outlast { now + timeout } else { BootInstant::NEVER };
        let error = loop {
            self.watchdog.expect_within(WATCHDOG_INTERVAL);
            tokio::select! {
                biased;
                results = &mut attempt.call => match results {
                    Ok(results) => return self.apply_results(attempt, results),
                    Err(error) => break error,
                },
                (overdue, results) = late_answer(&mut self.overdue) => return self.apply_results(overdue, results),
                Some(command) = self.inbox.recv() => {
                    if let Command::Track(lease) = &command {
                        give_up_at = give_up_at.min(lease.give_up_at(BootInstant::now(), self.last_call));
                    }
                    self.handle_command(command);
                }
                () = give_up_at.reached() => {
                    events::database_failed(DatabaseFailure::TimedOut);
                    let error = StoreError::TimedOut { operation: "renew leases", after: BootInstant::now().since(now) };
                    self.apply_error(&attempt.tokens, &error);
                    // Dropping the call has the same effect as its timeout: the renewals may or may not have been written.
                    if may_outlast {
                        self.overdue = Some(attempt);
                    }
                    return;
                }
                () = tokio::time::sleep(WATCHDOG_INTERVAL) => {}
            }
        };
        self.apply_error(&attempt.tokens, &error);
    }

    /// All leases share the connection, so a call ends when any of them cannot wait longer, even one that is not due.
    fn timeout(&self, now: BootInstant) -> Duration {
        // A lease past its deadline has nothing to lose, so it must not shorten the call for the others.
        let live = self.leases.values().filter(|lease| !lease.is_past_deadline());
        let earliest = live.map(|lease| lease.give_up_at(now, self.last_call)).min();
        let whole = |lease: &TrackedLease| renewal_timeout(&lease.timing, lease.timing.ttl().get(), self.last_call);
        earliest.map(|at| at.since(now)).or_else(|| self.leases.values().map(whole).max()).unwrap_or(IDLE)
    }

    /// Also returns whether the call continues after `timeout`, which only a first attempt does.
    fn send(&self, tokens: Vec<FencingToken>, sent: BootInstant, timeout: Duration) -> (Attempt, bool) {
        let leases = || tokens.iter().map(|token| &self.leases[token]);
        let (store, batch) = (self.store.clone(), || leases().map(|lease| lease.renewal.clone()).collect::<Vec<_>>());
        let left = leases().map(|lease| lease.margin().left).filter(|left| !left.is_zero()).min().unwrap_or_default();
        let may_outlast = matches!(self.last_call, LastCall::Took(_)) && left / 2 >= timeout;
        if may_outlast && let Some(call) = store.renew_concurrently(batch(), left) {
            return (Attempt { tokens, sent, call }, true);
        }
        let batch = batch();
        (Attempt { tokens, sent, call: Box::pin(async move { store.renew(&batch, timeout).await }) }, false)
    }

    fn apply_results(&mut self, attempt: Attempt, results: Vec<Renewed>) {
        // An older answer would move deadlines back.
        self.overdue = None;
        self.last_call = LastCall::Took(BootInstant::now().since(attempt.sent));
        for (token, result) in attempt.tokens.into_iter().zip(results) {
            self.apply_result(token, attempt.sent, result);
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

    fn apply_error(&mut self, tokens: &[FencingToken], error: &StoreError) {
        self.last_call = LastCall::Failed;
        for token in tokens {
            if let Some(lease) = self.leases.get_mut(token) {
                lease.on_failure(&error.to_string());
            }
        }
    }
}

/// Completes if the overdue attempt succeeds after all. Its failure has been reported already. Cancel safe.
async fn late_answer(overdue: &mut Option<Attempt>) -> (Attempt, Vec<Renewed>) {
    if let Some(attempt) = overdue {
        let results = (&mut attempt.call).await;
        if let (Some(attempt), Ok(results)) = (overdue.take(), results) {
            return (attempt, results);
        }
    }
    std::future::pending().await
}
