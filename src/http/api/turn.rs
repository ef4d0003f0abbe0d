//! Keeps HTTP clients, which do not join the queue of a lock, from starving the runs and commands that wait in it.
//!
//! A client that released a lock would otherwise have it again before any waiter had heard of the release. The API has
//! no answer for a lock that is free but reserved, so the request waits until the waiter has taken the lock. A waiter
//! that does not do so in time is passed.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::clock::Backoff;
use crate::store::{Acquire, Acquired, CommandHolder, Store, StoreError};

/// How long a free lock is left to its waiters. The API promises this limit.
const PATIENCE: Duration = Duration::from_millis(500);

/// The pauses between attempts. A waiter usually needs a few milliseconds.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(100));

/// Acquires a lock or reports its holder. It never waits for a held lock. Like
/// [`Store::hold`], it may have been granted if it fails or is dropped.
pub(super) async fn hold_after_waiters(
    store: &Store,
    acquire: &Acquire,
    holder: &CommandHolder,
) -> Result<Acquired, StoreError> {
    let (mut pauses, mut deadline) = (PAUSES, None);
    loop {
        if let Some(acquired) = store.hold_unless_reserved(acquire, holder).await? {
            return Ok(acquired);
        }
        let deadline = *deadline.get_or_insert_with(|| Instant::now() + PATIENCE);
        sleep_until(deadline.min(Instant::now() + pauses.next_delay())).await;
        if Instant::now() >= deadline {
            return store.hold(acquire, holder).await;
        }
    }
}
