//! Decides when a trigger may be claimed: once it is due and has a run slot.
//!
//! A trigger waits for a slot only while its lock is free. If the lock is held, the trigger is claimed without a slot, so
//! that `overlap` decides its fate as it would on an idle host. The same goes for a trigger whose job already has a run
//! that waits in the database, where the waiting policy decides between the two.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::held_locks::{HeldLocks, LockLookup};
use crate::daemon::context::Context;
use crate::daemon::database::DatabaseHealth;
use crate::daemon::scheduler::{DueTrigger, MAX_SLEEP};
use crate::daemon::slots::{RunSlots, Slot};
use crate::job::{Job, JobName, Overlap};
use crate::run::SpawnBackoff;

/// How long a trigger that has waited for a slot also waits for an ended run of this host to release its lock.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) enum Admitted {
    WithSlot(Slot),
    /// There is no slot, usually because the lock is held. If the claim is granted, the run is requeued.
    LockHeld,
}

pub(crate) struct Admission {
    ctx: Arc<Context>,
    health: DatabaseHealth,
    slots: Arc<RunSlots>,
    spawn_backoff: SpawnBackoff,
    held_locks: Arc<HeldLocks>,
    /// The jobs that had a run waiting in the database at the last poll.
    waiting_jobs: watch::Sender<BTreeSet<JobName>>,
}

impl Admission {
    pub(crate) fn new(
        ctx: Arc<Context>,
        health: DatabaseHealth,
        locks: Arc<dyn LockLookup>,
        slots: Arc<RunSlots>,
        spawn_backoff: SpawnBackoff,
    ) -> Self {
        let held_locks = HeldLocks::new(ctx.clone(), locks);
        Self { ctx, health, slots, spawn_backoff, held_locks, waiting_jobs: watch::Sender::default() }
    }

    pub(super) fn set_waiting_jobs(&self, jobs: BTreeSet<JobName>) {
        self.waiting_jobs.send_replace(jobs);
    }

    /// Whether this host can start processes, as far as recent attempts show.
    pub(super) fn can_spawn(&self) -> bool {
        self.spawn_backoff.remaining().is_zero()
    }

    /// Waits until a trigger that is `early_by` is due; false if the daemon stops first. Cancel safe.
    pub(super) async fn until_due(&self, due: &DueTrigger, mut early_by: Duration) -> bool {
        while !early_by.is_zero() {
            tokio::select! {
                biased;
                () = self.ctx.stopping() => return false,
                () = sleep(early_by.min(MAX_SLEEP)) => {}
            }
            // A heartbeat may have corrected the clock meanwhile.
            early_by = due.time_until_due(self.ctx.clock.now());
        }
        true
    }

    /// Waits until a trigger can be claimed; `None` if its `start_deadline` passes or the daemon stops first. Cancel safe.
    pub(super) async fn admit(&self, due: &DueTrigger) -> Option<Admitted> {
        let mut slot = pin!(self.slot(due));
        tokio::select! {
            biased;
            slot = &mut slot => return slot.map(Admitted::WithSlot),
            () = sleep(due.time_until_due(self.ctx.clock.now())) => {}
        }
        // A slot that is granted meanwhile must not lie idle until the answer comes.
        tokio::select! {
            biased;
            slot = &mut slot => return slot.map(Admitted::WithSlot),
            is_held = self.is_lock_held(&due.job) => if is_held {
                return Some(Admitted::LockHeld);
            }
        }
        // A replacing trigger must also stop a run of its job that starts here during the wait.
        let replaces = matches!(due.job.overlap, Overlap::Replace(_));
        let mut waiting_jobs = self.waiting_jobs.subscribe();
        let another_waits = |jobs: &BTreeSet<JobName>| jobs.contains(&due.job.name) && self.health.is_reachable();
        tokio::select! {
            biased;
            slot = slot => slot.map(Admitted::WithSlot),
            () = self.slots.until_active(&due.job.name), if replaces => Some(Admitted::LockHeld),
            true = async { waiting_jobs.wait_for(another_waits).await.is_ok() } => Some(Admitted::LockHeld),
        }
    }

    async fn slot(&self, due: &DueTrigger) -> Option<Slot> {
        let slot = async {
            self.spawn_backoff.wait().await;
            if let Some(slot) = self.slots.try_acquire() {
                return slot;
            }
            let slot = self.slots.acquire().await;
            // The slot may come from a run under the same lock. That run is over, and must not make this one skip.
            if self.health.is_reachable() {
                timeout(RELEASE_TIMEOUT, self.slots.until_released(&due.job.resource)).await.ok();
            }
            slot
        };
        tokio::select! {
            biased;
            () = self.ctx.stopping() => None,
            slot = slot => Some(slot),
            () = sleep(due.time_until_due(self.ctx.clock.now()) + due.job.start_deadline) => {
                self.ctx.wakeups.catch_up.request(&due.job.name);
                None
            }
        }
    }

    /// Whether the trigger would be admitted now although the host is full.
    pub(super) async fn skips_slot_queue(&self, due: &DueTrigger) -> bool {
        self.slots.is_full() && self.is_lock_held(&due.job).await
    }

    /// Whether any slot of the lock is held; `false` if the query fails. If another slot is granted, the run is requeued.
    async fn is_lock_held(&self, job: &Job) -> bool {
        self.held_slots(job).await > 0
    }

    /// Calls that are made before the first is awaited usually share a query.
    pub(super) fn held_slots(&self, job: &Job) -> impl Future<Output = usize> + Send + use<> {
        self.held_locks.ask(job)
    }
}
