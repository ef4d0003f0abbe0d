//! Emits triggers as they become due by the database clock.
//!
//! `queue` holds the next trigger of each job, and `ticker` decides what is due when the clock steps or the jobs are
//! reloaded. Both are pure; this file adds the timer loop.

mod queue;
mod ticker;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::context::Context;
use super::jobs::JobSet;
use crate::clock::BootInstant;
use crate::run::{HandoverPhase, PreciseTimer};
use queue::Queue;
pub(crate) use queue::{DueTrigger, MAX_DISPATCH_DELAY, start_delay};
use ticker::Ticker;

/// The longest sleep, because the clock may step or the machine may be suspended.
pub(crate) const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The time that an upgrade took is replayed in steps below [`MAX_DISPATCH_DELAY`], so that no trigger counts as too late.
const REPLAY_STEP: TimeDelta = TimeDelta::seconds(4);
/// A longer gap is treated as an outage and left to catch-up.
const MAX_REPLAY: TimeDelta = TimeDelta::seconds(30);

#[derive(Debug)]
pub(crate) struct Scheduler {
    ctx: Arc<Context>,
    jobs: watch::Receiver<Arc<JobSet>>,
    dispatched_through: Mutex<DateTime<Utc>>,
    queued: AtomicUsize,
}

impl Scheduler {
    pub(crate) fn new(ctx: Arc<Context>, jobs: watch::Receiver<Arc<JobSet>>) -> Self {
        Self { ctx, jobs, dispatched_through: Mutex::new(DateTime::UNIX_EPOCH), queued: AtomicUsize::new(0) }
    }

    /// Every trigger that was due by this time has been dispatched or left to catch-up.
    pub(crate) fn dispatched_through(&self) -> DateTime<Utc> {
        *self.dispatched_through.lock()
    }

    /// Returns the number of jobs that have a future trigger.
    pub(crate) fn queued(&self) -> usize {
        self.queued.load(Ordering::Relaxed)
    }

    /// Passes the triggers that are due after `from` to `dispatch`, until the daemon stops. Calls `on_tick` at least
    /// every [`MAX_SLEEP`]. `lifecycle::tasks` connects it to the dispatcher. Cancel safe.
    pub(crate) async fn run(
        &self,
        from: DateTime<Utc>,
        precise_timer: PreciseTimer,
        on_tick: impl Fn(),
        dispatch: impl Fn(Vec<DueTrigger>),
    ) {
        let Context { host, clock, handover, .. } = &*self.ctx;
        let (mut jobs, mut stop, mut phase) = (self.jobs.clone(), self.ctx.watch_stop_level(), handover.watch());
        let mut ticker = Ticker::new(jobs.borrow_and_update().runnable_on(host), from);
        // `from` may be the time at which the previous version stopped dispatching.
        let mut was_paused = true;
        while !self.ctx.is_stopping() {
            on_tick();
            let is_paused = *phase.borrow_and_update() != HandoverPhase::No;
            if !is_paused {
                let horizon = ticker.horizon(clock.now());
                if was_paused && horizon - ticker.dispatched_through() <= MAX_REPLAY {
                    while horizon - ticker.dispatched_through() > REPLAY_STEP {
                        let next = ticker.dispatched_through() + REPLAY_STEP;
                        self.advance(&mut ticker, next, &dispatch);
                    }
                }
                self.advance(&mut ticker, horizon, &dispatch);
                self.queued.store(ticker.queued(), Ordering::Relaxed);
            }
            was_paused = is_paused;
            let next = ticker.next_dispatch().filter(|_| !is_paused);
            tokio::select! {
                () = precise_timer.sleep(self.sleep_until(next)) => {}
                _ = stop.changed() => {}
                Ok(()) = phase.changed() => {}
                Ok(()) = jobs.changed() => ticker.reload(jobs.borrow_and_update().runnable_on(host), clock.now()),
            }
        }
    }

    fn advance(&self, ticker: &mut Ticker, to: DateTime<Utc>, dispatch: impl Fn(Vec<DueTrigger>)) {
        let batch = ticker.advance(to);
        *self.dispatched_through.lock() = ticker.dispatched_through();
        if !batch.due.is_empty() {
            dispatch(batch.due);
        }
        if !batch.too_late.is_empty() {
            self.ctx.wakeups.catch_up.request_all(batch.too_late.iter().map(|job| &job.name));
        }
    }

    fn sleep_until(&self, next: Option<DateTime<Utc>>) -> Duration {
        next.map_or(MAX_SLEEP, |next| (next - self.ctx.clock.now()).to_std().unwrap_or_default().min(MAX_SLEEP))
    }

    /// Schedules only the jobs that may run offline, while a starting daemon cannot reach the database. Cancel safe.
    pub(crate) async fn run_offline(&self, dispatch: impl Fn(DueTrigger)) -> ! {
        let Context { host, clock, .. } = &*self.ctx;
        let offline =
            |jobs: &JobSet| Vec::from_iter(jobs.runnable_on(host).into_iter().filter(|job| job.may_run_offline()));
        let mut jobs = self.jobs.clone();
        let mut ticker = Ticker::new(offline(&jobs.borrow_and_update()), clock.now());
        loop {
            ticker.advance(clock.now()).due.into_iter().for_each(&dispatch);
            *self.dispatched_through.lock() = ticker.dispatched_through();
            tokio::select! {
                () = tokio::time::sleep(self.sleep_until(ticker.next_due())) => {}
                Ok(()) = jobs.changed() => ticker.reload(offline(&jobs.borrow_and_update()), clock.now()),
            }
        }
    }

    /// Returns the triggers that became due during startup, since `registered_at`, and the time from which
    /// [`Self::run`] continues.
    pub(crate) fn due_during_startup(&self, registered_at: BootInstant) -> (Vec<DueTrigger>, DateTime<Utc>) {
        let (now, offline_through) = (self.ctx.clock.now(), self.dispatched_through());
        // Offline scheduling used the host's own clock, which may be ahead of the database's.
        let ran_offline = (now - offline_through).abs() <= MAX_DISPATCH_DELAY;
        let from = if ran_offline { offline_through } else { now };
        let mut jobs = self.jobs.borrow().runnable_on(&self.ctx.host);
        jobs.retain(|job| !(ran_offline && job.may_run_offline()));
        (Queue::new(jobs, now - BootInstant::now().since(registered_at)).take_due(from).due, from)
    }
}

#[cfg(test)]
mod tests;
