//! Limits the claims that a host makes as a *standby*: in a large fleet, for a trigger that it does not rank first or
//! second for.
//!
//! A trigger that is late for any reason is found unclaimed by all standbys at once. If each claimed it, a brief stall
//! would multiply the load by the number of hosts. Those claims would fill the run slots and delay the next triggers,
//! and the fleet would never recover. A host therefore makes only a few standby claims at a time, and drops the
//! triggers that other hosts have claimed meanwhile.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use super::admission::Admission;
use super::claim::Claimer;
use crate::clock::BootInstant;
use crate::daemon::scheduler::DueTrigger;

/// The number of standby claims in progress on one host.
pub(super) const MAX_STANDBY_CLAIMS: usize = 4;

/// How long one lookup of the unclaimed triggers is reused.
const LOOKUP_LIFETIME: Duration = Duration::from_millis(250);

/// Held until the claim is answered. It is empty if the limit does not apply.
pub(super) struct StandbyPermit(#[expect(dead_code, reason = "a guard")] Option<OwnedSemaphorePermit>);

/// Triggers that were dispatched together, and share their lookups.
pub(super) struct StandbyGroup {
    permits: Arc<Semaphore>,
    unclaimed: Mutex<(BootInstant, Vec<DueTrigger>)>,
}

impl StandbyGroup {
    pub(super) fn new(permits: Arc<Semaphore>, unclaimed: Vec<DueTrigger>) -> Self {
        Self { permits, unclaimed: Mutex::new((BootInstant::now(), unclaimed)) }
    }

    /// Waits until the trigger may be claimed. Returns `None` if another host has claimed it, its `start_deadline` has
    /// passed or the daemon stops. Cancel safe.
    pub(super) async fn wait(
        &self,
        claimer: &Claimer,
        admission: &Admission,
        due: &DueTrigger,
    ) -> Option<StandbyPermit> {
        let permit = async {
            // On a full host the permits are held by triggers that wait for slots, and this one needs none.
            let needs_permit = !admission.skips_slot_queue(due).await;
            let permit = if needs_permit { self.permits.clone().acquire_owned().await.ok() } else { None };
            self.is_unclaimed(claimer, due).await.then_some(StandbyPermit(permit))
        };
        tokio::select! {
            biased;
            () = claimer.ctx.stopping() => None,
            permit = permit => permit,
            // Retries can hold the permits for a whole outage. The claim loop keeps only each job's newest trigger.
            () = claimer.db.health.until_unreachable() => Some(StandbyPermit(None)),
            () = tokio::time::sleep(due.job.start_deadline) => {
                claimer.ctx.wakeups.catch_up.request(&due.job.name);
                None
            }
        }
    }

    async fn is_unclaimed(&self, claimer: &Claimer, due: &DueTrigger) -> bool {
        let (read_at, unclaimed) = &mut *self.unclaimed.lock().await;
        let is_listed = |list: &[DueTrigger]| {
            list.iter().any(|other| other.job.name == due.job.name && other.scheduled_at == due.scheduled_at)
        };
        if is_listed(unclaimed) && BootInstant::now().since(*read_at) > LOOKUP_LIFETIME {
            *unclaimed = claimer.unclaimed(unclaimed).await;
            *read_at = BootInstant::now();
        }
        is_listed(unclaimed)
    }
}
