//! Claims the short jobs of a burst before they are due, although the host has fewer run slots than the burst has jobs.
//!
//! Otherwise most claims would have to wait for a slot, and would then compete with the starting jobs for the CPU, in
//! small batches. A host claims only what it expects to start within [`HORIZON`]. If the jobs take longer than they did
//! last time, the runs that still have no slot are given back, so that any host can take them.

use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use tokio::sync::OwnedMutexGuard;
use tokio::time::timeout;

use super::claim_mutex::ClaimMutexes;
use super::lookups::Lookups;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::scheduler::DueTrigger;
use crate::daemon::slots::{Reservation, ReservationTerms, RunSlots};
use crate::run::MAX_EARLY_CLAIM;

/// How long after the due time the last run that is claimed ahead is expected to start.
const HORIZON: Duration = Duration::from_secs(1);

/// How long such a run waits while slots keep becoming free. Giving it back would delay it by about as much.
const MAX_WAIT: Duration = Duration::from_secs(2);

/// How much longer than the longest job of the burst it may take for any slot to become free.
const STALL_MARGIN: Duration = Duration::from_millis(250);

/// Limits the runs that a crash loses before they have started.
const MAX_CLAIMS: usize = 1_024;

/// What a trigger needs to be claimed at once: its job's claim mutex, and a place in the queue for slots.
pub(super) type HeadStart = (OwnedMutexGuard<()>, Reservation);

pub(super) struct ClaimAhead {
    pub ctx: Arc<Context>,
    pub slots: Arc<RunSlots>,
    pub lookups: Arc<dyn Lookups>,
}

impl ClaimAhead {
    /// Returns the triggers of `group` to claim ahead, by their positions. Cancel safe.
    pub(super) async fn plan(&self, group: &[DueTrigger], mutexes: &ClaimMutexes) -> Vec<(usize, HeadStart)> {
        let now = self.ctx.clock.now();
        let lead = group.iter().map(|due| due.time_until_due(now)).min().unwrap_or_default();
        // The reservations come first in the queue for slots, so they must not pass a trigger that is due or urgent.
        if !(1..group.len()).contains(&self.slots.free()) || lead.is_zero() || group.iter().any(is_urgent) {
            return Vec::new();
        }
        let candidates = Vec::from_iter(group.iter().enumerate().filter(|(_, due)| may_wait(due)).take(MAX_CLAIMS));
        let Some((_, last)) = candidates.last() else { return Vec::new() };
        let due_at = BootInstant::now() + last.time_until_due(now) + self.host_clock_lag();
        let names = Vec::from_iter(candidates.iter().map(|(_, due)| due.job.name.as_str()));
        // The rest of the lead is for the claims.
        let durations = timeout(lead / 2, self.lookups.last_durations(&names)).await.unwrap_or_default();

        let (mut budget, mut chosen) = (Budget::new(self.slots.free()), Vec::new());
        for (position, due) in candidates {
            if let Some(duration) = durations.get(due.job.name.as_str())
                && let Some(guard) = mutexes.try_acquire(due)
                && budget.spend(*duration)
            {
                chosen.push((position, guard));
            }
        }
        let terms = ReservationTerms { due_at, max_stall: budget.longest + STALL_MARGIN, max_wait: MAX_WAIT };
        let reservations = self.slots.reserve(chosen.len(), terms);
        chosen.into_iter().zip(reservations).map(|((position, guard), place)| (position, (guard, place))).collect()
    }

    /// A job also waits until it is due by the host's clock, unless that is far behind.
    fn host_clock_lag(&self) -> Duration {
        let lag = (self.ctx.clock.now() - Utc::now()).to_std().unwrap_or_default();
        if lag < MAX_EARLY_CLAIM { lag } else { Duration::ZERO }
    }
}

/// Whether a trigger cannot wait behind the reservations. In an outage, they keep their slots while they retry.
fn is_urgent(DueTrigger { job, .. }: &DueTrigger) -> bool {
    job.start_deadline <= MAX_WAIT || job.may_run_offline()
}

/// Whether a trigger may hold its lock while it waits for a slot. A shared lock would block other jobs meanwhile, and a
/// splayed trigger is not claimed early at all.
fn may_wait(DueTrigger { job, .. }: &DueTrigger) -> bool {
    job.resource == job.name.own_lock() && job.start_delay.is_zero()
}

/// The time that the free slots have within the horizon.
struct Budget {
    left: Duration,
    longest: Duration,
}

impl Budget {
    fn new(free_slots: usize) -> Self {
        let left = HORIZON.saturating_mul(u32::try_from(free_slots).unwrap_or(u32::MAX));
        Self { left, longest: Duration::ZERO }
    }

    /// Accepts a job if it is short and would start within the horizon.
    fn spend(&mut self, duration: Duration) -> bool {
        let fits = duration < HORIZON && !self.left.is_zero();
        if fits {
            (self.left, self.longest) = (self.left.saturating_sub(duration), self.longest.max(duration));
        }
        fits
    }
}
