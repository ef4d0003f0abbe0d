//! Quiesces the daemon and detaches its runs, so that the next version can resume them after an upgrade.
//!
//! The daemon advances the [`HandoverPhase`] and watches the [`QuiesceCounts`] until all tasks have followed:
//!
//! ```text
//!  No ---> Quiet -- all at a safe point --> Rest -- all paused --> LetGo -- take_detached_runs --> next version
//!   ^        |                               |                       |
//!   +--------+------------- abort -----------+-----------------------+
//! ```
//! A run is at a *safe point* while its job is running and is not being stopped. Runs that are starting, stopping or
//! being recorded must get past that first. `detached_run.rs` detaches, serializes and resumes a run.

mod detached_run;

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

pub use detached_run::{DetachedRun, RunSnapshot};

/// Coordinates an upgrade between the daemon, its runs and its background loops. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Handover {
    phase: watch::Sender<HandoverPhase>,
    counts: watch::Sender<QuiesceCounts>,
    detached: Arc<Mutex<Detached>>,
}

/// What has to be restarted if the upgrade is aborted.
#[derive(Debug, Default)]
struct Detached {
    runs: Vec<DetachedRun>,
    /// The number of tasks that exited after [`Handover::pause`].
    exited_tasks: usize,
}

/// How far an upgrade has progressed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum HandoverPhase {
    /// No upgrade is in progress.
    #[default]
    No,
    /// No new work starts, and waiting triggers are deferred. Work in progress continues to a safe point.
    Quiet,
    /// Runs pause reading their output. Their leases are still renewed and enforced.
    Rest,
    /// Paused runs become [`DetachedRun`]s, which only their shims supervise.
    LetGo,
}

/// The progress of the daemon's tasks towards a handover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuiesceCounts {
    /// The number of tasks at a safe point, including paused ones.
    pub calm: usize,
    /// The number of paused tasks.
    pub resting: usize,
    /// The number of units of work in progress. See [`Handover::begin_work`].
    pub rounds: usize,
}

/// Counts towards one of the [`QuiesceCounts`] until it is dropped.
#[derive(Debug)]
pub struct WorkGuard<'a> {
    handover: &'a Handover,
    counter: fn(&mut QuiesceCounts) -> &mut usize,
}

impl Drop for WorkGuard<'_> {
    fn drop(&mut self) {
        self.handover.counts.send_modify(|counts| *(self.counter)(counts) -= 1);
    }
}

impl Handover {
    /// Waits until no upgrade is in progress, then begins a unit of work, such as one iteration of a background loop.
    /// An upgrade waits until the guard is dropped. Cancel safe.
    pub async fn begin_work(&self) -> WorkGuard<'_> {
        loop {
            // Read the phase while the counts are locked, so that a daemon that sets the phase and then reads the
            // counts cannot miss this work.
            let has_begun = self.counts.send_if_modified(|counts| {
                let may_begin = self.phase() == HandoverPhase::No;
                counts.rounds += usize::from(may_begin);
                may_begin
            });
            if has_begun {
                return WorkGuard { handover: self, counter: |counts| &mut counts.rounds };
            }
            self.wait_for_phase(|phase| *phase == HandoverPhase::No).await;
        }
    }

    /// Returns the current phase.
    pub fn phase(&self) -> HandoverPhase {
        *self.phase.borrow()
    }

    /// Subscribes to phase changes.
    pub fn watch(&self) -> watch::Receiver<HandoverPhase> {
        self.phase.subscribe()
    }

    /// Waits until an upgrade is in progress, so that no new work may start. Cancel safe.
    pub async fn quiescing(&self) {
        self.wait_for_phase(|phase| *phase != HandoverPhase::No).await;
    }

    /// Sets the phase and wakes the tasks that watch it.
    pub fn set_phase(&self, phase: HandoverPhase) {
        self.phase.send_replace(phase);
    }

    /// Returns the current counts.
    pub fn counts(&self) -> QuiesceCounts {
        *self.counts.borrow()
    }

    /// Removes and returns the runs that have been detached.
    pub fn take_detached_runs(&self) -> Vec<DetachedRun> {
        std::mem::take(&mut self.detached.lock().runs)
    }

    /// Aborts the upgrade. Returns the detached runs and the number of [paused](Self::pause) tasks that have exited,
    /// both of which the caller must restart. All other runs and tasks continue by themselves.
    pub fn abort(&self) -> (Vec<DetachedRun>, usize) {
        let mut detached = self.detached.lock();
        self.set_phase(HandoverPhase::No);
        let Detached { runs, exited_tasks } = std::mem::take(&mut *detached);
        (runs, exited_tasks)
    }

    /// Counts the calling task as paused until the upgrade is aborted or reaches its last phase. Returns true in the
    /// latter case, and the task must then exit. Call this only with no work in progress. Cancel safe.
    pub async fn pause(&self) -> bool {
        let guards = (self.enter_safe_point(), self.enter_paused());
        self.wait_for_phase(|phase| matches!(phase, HandoverPhase::No | HandoverPhase::LetGo)).await;
        drop(guards);
        let mut detached = self.detached.lock();
        let must_exit = self.phase() == HandoverPhase::LetGo;
        detached.exited_tasks += usize::from(must_exit);
        must_exit
    }

    /// Stores a detached run, or returns it if the upgrade has been aborted meanwhile.
    fn deposit(&self, run: DetachedRun) -> Option<Box<DetachedRun>> {
        let mut detached = self.detached.lock();
        if self.phase() != HandoverPhase::LetGo {
            return Some(Box::new(run));
        }
        detached.runs.push(run);
        None
    }

    pub(super) fn enter_safe_point(&self) -> WorkGuard<'_> {
        self.increment(|counts| &mut counts.calm)
    }

    pub(super) fn enter_paused(&self) -> WorkGuard<'_> {
        self.increment(|counts| &mut counts.resting)
    }

    fn increment(&self, counter: fn(&mut QuiesceCounts) -> &mut usize) -> WorkGuard<'_> {
        self.counts.send_modify(|counts| *counter(counts) += 1);
        WorkGuard { handover: self, counter }
    }

    async fn wait_for_phase(&self, condition: impl FnMut(&HandoverPhase) -> bool) {
        // `self` owns the sender, so the wait cannot fail.
        self.watch().wait_for(condition).await.map_or_default(drop);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_is_counted_and_cannot_begin_during_an_upgrade() {
        let handover = Handover::default();
        let work = handover.begin_work().await;
        handover.set_phase(HandoverPhase::Quiet);
        assert_eq!(handover.counts().rounds, 1);
        drop(work);
        assert_eq!(handover.counts().rounds, 0);
        let soon = std::time::Duration::from_millis(20);
        assert!(tokio::time::timeout(soon, handover.begin_work()).await.is_err());
        handover.abort();
        let _work = handover.begin_work().await;
        assert_eq!(handover.counts().rounds, 1);
    }

    #[tokio::test]
    async fn a_paused_task_exits_and_is_counted_only_in_the_last_phase() {
        let handover = std::sync::Arc::new(Handover::default());
        for (last, must_exit) in [(HandoverPhase::No, false), (HandoverPhase::LetGo, true)] {
            handover.set_phase(HandoverPhase::Quiet);
            let pausing = handover.clone();
            let mut paused = tokio::task::JoinSet::new();
            paused.spawn(async move { pausing.pause().await });
            while handover.counts().resting == 0 {
                tokio::task::yield_now().await;
            }
            assert_eq!(handover.counts(), QuiesceCounts { calm: 1, resting: 1, rounds: 0 });
            handover.set_phase(HandoverPhase::Rest);
            handover.set_phase(last);
            assert_eq!(paused.join_next().await.unwrap().unwrap(), must_exit);
            assert_eq!(handover.abort().1, usize::from(must_exit));
        }
    }
}
