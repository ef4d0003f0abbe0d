//! What this host runs while it doesn't reach the database: the triggers of its own jobs that say so, also before it has
//! reached it for the first time.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::Shared;
use super::queue::Due;
use super::room::Room;
use super::ticker::Ticker;
use crate::events::{self, RunLabel};
use crate::run::{BegunAlone, Stop, Supervised};
use crate::store::{Claim, PausedJob, StoreError};

/// The longest sleep between two looks at the clock.
const SLICE: Duration = Duration::from_secs(1);

/// The pause before what could not be told to the tables is told again.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a daemon may take to begin until the jobs that don't wait for the database don't wait for it any more, though
/// nobody can say that it is away.
const BEGUN_WITHIN: Duration = Duration::from_secs(10);

/// How long a run that has ended stays under way for being told to the tables; after that it is told beside it.
const RECORDED_WITHIN: Duration = Duration::from_secs(5);

/// The jobs that are paused: written by `beat`, read while the tables can't be asked.
#[derive(Debug, Default)]
pub(super) struct KnownPauses(Mutex<Vec<PausedJob>>);

impl Shared {
    /// Asks which jobs are paused, if this host runs any without the database.
    pub(super) async fn look_at_pauses(&self) -> Result<(), StoreError> {
        if self.plan().jobs_on(&self.site).iter().any(|job| job.runs_alone()) {
            let paused = self.store.paused_jobs().await?;
            *self.pauses.0.lock().unwrap_or_else(PoisonError::into_inner) = paused;
        }
        Ok(())
    }

    /// Whether a job was paused when the tables were asked last, and still is at its instant by that.
    fn was_paused(&self, Due { job, at }: &Due) -> bool {
        let now = self.clock.now().max(*at);
        let pauses = self.pauses.0.lock().unwrap_or_else(PoisonError::into_inner);
        pauses.iter().any(|it| it.job == job.name.as_str() && it.until.is_none_or(|until| until > now))
    }

    /// Runs a trigger by this host's own lock alone. False if that is held by a run that the tables know, or can't be
    /// had: then only the database can say what becomes of the trigger.
    pub(super) async fn run_alone(&self, due: &Due, claim: &Claim, room: Room) -> bool {
        let Room::Free(permit) = room else { return false };
        if self.was_paused(due) {
            return false;
        }
        let assignment = Arc::new(self.assignment(due, claim));
        let hold = match self.runner.begin_alone(&assignment, claim).await {
            Ok(BegunAlone::Yes(hold)) => hold,
            Ok(BegunAlone::HeldOff | BegunAlone::RanBefore) => return true,
            Ok(BegunAlone::Held) => return false,
            Err(error) => {
                let lock = &assignment.resource;
                let label = RunLabel { trigger: &claim.trigger, run: claim.run, attempt: 1, lock, token: None };
                events::host_unlockable(label, &error.to_string());
                return false;
            }
        };
        let running = self.runner.see_out_alone(&assignment, hold);
        if self.accompany(&assignment, running, Some(permit)).await == Supervised::GivenBack {
            self.unsettled.add([due.job.name.clone()]);
        }
        let mut stop = self.stop.subscribe();
        tokio::select! {
            () = self.runner.alone.is_recorded(assignment.run) => {}
            () = self.health.wait_until_away() => {}
            () = tokio::time::sleep(RECORDED_WITHIN) => {}
            // The sender is our own, so the wait can't fail.
            _ = stop.wait_for(|stop| *stop == Stop::Kill) => {}
        }
        true
    }
}

impl Shared {
    /// One more try for what a daemon that ends has not told; the next one tells the rest.
    pub(super) async fn record_the_last(&self, gone_by: Instant) {
        let plan = self.plan();
        let told = self.runner.record_alone(|name| plan.find(name).cloned());
        if let Ok(Err(error)) = tokio::time::timeout_at(gone_by, told).await {
            tracing::debug!("Cannot record offline runs; the daemon will record them after its next start: {error}");
        }
    }
}

/// Tells the tables of what ran without them, until it is dropped.
///
/// # Cancel safety
/// Safe: what was not told is told by the next daemon.
pub(super) async fn record_on(shared: &Shared) {
    let mut changed = shared.runner.alone.watch();
    loop {
        changed.borrow_and_update();
        shared.health.wait_until_reachable().await;
        shared.wait_until_firm().await;
        let plan = shared.plan();
        match shared.runner.record_alone(|name| plan.find(name).cloned()).await {
            // The sender is our own, so the wait can't fail.
            Ok(true) => changed.changed().await.unwrap_or_default(),
            Ok(false) => tokio::time::sleep(PAUSE).await,
            Err(error) => {
                shared.health.failed(&error);
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Hands out what this host runs without the database, until it is dropped: while a daemon that begins can't reach it.
///
/// # Cancel safety
/// Safe.
pub(super) async fn tick_on(shared: &Arc<Shared>) -> Infallible {
    tokio::select! {
        () = shared.health.wait_until_away() => {}
        () = tokio::time::sleep(BEGUN_WITHIN) => {}
    }
    let jobs = shared.plan().jobs_on(&shared.site).into_iter().filter(|job| job.runs_alone()).collect();
    let mut ticker = Ticker::new(jobs, shared.clock.now());
    loop {
        for due in ticker.look(shared.clock.now()).due {
            let alone = shared.clone();
            shared.tasks.spawn(async move {
                let Some(room) = alone.find_room(&due).await else { return };
                let Some(due) = alone.revalidate(&due).filter(|due| due.job.runs_alone()) else { return };
                let claim = alone.new_claim(&due);
                if !alone.run_alone(&due, &claim, room).await {
                    alone.unsettled.add([due.job.name.clone()]);
                }
            });
        }
        shared.handed_out.send_replace(ticker.handed_out());
        let until = ticker.until_due(shared.clock.now()).map(|until| until.to_std().unwrap_or_default());
        tokio::time::sleep(until.unwrap_or(SLICE).min(SLICE)).await;
    }
}
