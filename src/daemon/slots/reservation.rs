//! Places in the queue for run slots, for runs that are claimed before they have a slot.
//!
//! The reservations of one burst share their places. A run takes the first one once its claim is granted, and a refused
//! claim gives up the last one, so no slot lies idle behind a slow claim.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use parking_lot::Mutex;
use tokio::task::coop::unconstrained;

use super::{RunSlots, Slot};
use crate::clock::BootInstant;

/// When the runs of a burst stop waiting for a slot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReservationTerms {
    /// No slot is expected to become free before this time.
    pub due_at: BootInstant,
    /// How long the queue may stand still.
    pub max_stall: Duration,
    /// How long a run waits in a queue that moves.
    pub max_wait: Duration,
}

/// The right to one place of a burst.
pub(crate) struct Reservation {
    /// `None` once the place has been taken.
    burst: Option<Arc<Burst>>,
}

struct Burst {
    slots: Arc<RunSlots>,
    terms: ReservationTerms,
    places: Mutex<VecDeque<BoxFuture<'static, Slot>>>,
    /// When a run of the burst last got a slot, or the slots were last seen waiting for the database.
    moved_at: Mutex<BootInstant>,
}

impl RunSlots {
    /// Takes the free slots and the next places in the queue, `count` in all.
    pub(crate) fn reserve(self: &Arc<Self>, count: usize, terms: ReservationTerms) -> Vec<Reservation> {
        let places = Mutex::new((0..count).map(|_| self.place()).collect());
        let burst = Arc::new(Burst { slots: self.clone(), terms, places, moved_at: Mutex::new(terms.due_at) });
        (0..count).map(|_| Reservation { burst: Some(burst.clone()) }).collect()
    }

    fn place(self: &Arc<Self>) -> BoxFuture<'static, Slot> {
        let slots = self.clone();
        // The first poll joins the queue. A task that has used up its budget would return without doing so.
        let mut place = unconstrained(async move { slots.acquire().await }).boxed();
        match place.as_mut().now_or_never() {
            Some(slot) => ready(slot).boxed(),
            None => place,
        }
    }
}

impl Reservation {
    /// Waits for the slot. Returns `None` if it does not come within the terms.
    pub(super) async fn slot(mut self) -> Option<Slot> {
        let burst = self.burst.take()?;
        let mut place = burst.places.lock().pop_front()?;
        let ReservationTerms { due_at, max_stall, max_wait } = burst.terms;
        // A claim can be granted after its due time.
        let since = due_at.max(BootInstant::now());
        loop {
            // Giving runs back needs the database too, and would only add to its backlog.
            if burst.slots.waits_for_database() {
                *burst.moved_at.lock() = due_at.max(BootInstant::now());
            }
            let give_up_at = (since.max(*burst.moved_at.lock()) + max_stall).min(since + max_wait);
            let is_last_look = give_up_at.has_passed();
            tokio::select! {
                biased;
                slot = &mut place => {
                    *burst.moved_at.lock() = BootInstant::now();
                    return Some(slot);
                }
                () = give_up_at.reached() => if is_last_look {
                    return None;
                }
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if let Some(burst) = &self.burst {
            burst.places.lock().pop_back();
        }
    }
}
