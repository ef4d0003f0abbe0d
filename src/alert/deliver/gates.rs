//! Limits the load on each destination, so that one that hangs delays only its own notifications.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::MAX_CONCURRENT_DELIVERIES;
use crate::store::outbox::Destination;

/// Outcomes only need the database, whose connections are shared with claims.
const MAX_CONCURRENT_OUTCOMES: usize = 2;

#[derive(Debug, Default)]
pub(crate) struct Gates(Mutex<HashMap<Destination, Gate>>);

#[derive(Clone, Debug)]
struct Gate {
    slots: Arc<Semaphore>,
    /// Set by `Retry-After`, which applies to the notifications of all jobs.
    closed_until: Instant,
}

impl Gates {
    fn gate(&self, destination: &Destination) -> Gate {
        let slots =
            if *destination == Destination::Undecided { MAX_CONCURRENT_OUTCOMES } else { MAX_CONCURRENT_DELIVERIES };
        let new = || Gate { slots: Arc::new(Semaphore::new(slots)), closed_until: Instant::now() };
        self.0.lock().entry(destination.clone()).or_insert_with(new).clone()
    }

    /// Forgets what receivers asked for with `Retry-After`, because a webhook may now have another URL.
    pub(crate) fn open_all(&self) {
        self.0.lock().values_mut().for_each(|gate| gate.closed_until = Instant::now());
    }

    pub(crate) fn is_running_commands(&self) -> bool {
        self.gate(&Destination::Command).slots.available_permits() < MAX_CONCURRENT_DELIVERIES
    }

    /// Waits for a turn. Returns `None` if the receiver has asked for a delay. Cancel safe.
    pub(crate) async fn enter(&self, destination: &Destination) -> Option<OwnedSemaphorePermit> {
        let slot = self.gate(destination).slots.acquire_owned().await.ok();
        slot.filter(|_| self.closed_for(destination).is_zero())
    }

    pub(super) fn closed_for(&self, destination: &Destination) -> Duration {
        self.gate(destination).closed_until.saturating_duration_since(Instant::now())
    }

    pub(super) fn close(&self, destination: &Destination, time: Duration) {
        if let Some(gate) = self.0.lock().get_mut(destination) {
            gate.closed_until = gate.closed_until.max(Instant::now() + time);
        }
    }
}
