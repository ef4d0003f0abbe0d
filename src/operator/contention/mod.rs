//! Reads the contention report from the database, and gives it the JSON form that the CLI and the API share.

mod json;

use chrono::{DateTime, Utc};

use crate::contention::{LockSummary, Tally, Window};
use crate::lock::{Resource, split_slot};
use crate::store::{self, Store, StoreError};
pub(crate) use json::to_json;

/// The number of bars in a sparkline.
pub(crate) const SPARKLINE_BARS: u32 = 24;

/// Reads the activity of one lock with all its slots, or of all locks, from `from` until now. Cancel safe.
pub(crate) async fn read(
    store: &Store,
    from: DateTime<Utc>,
    lock: Option<&Resource>,
) -> Result<(Tally, Window), StoreError> {
    // The queries filter by one exact name. Each reads the whole period, so one for each slot would be slower.
    let exact = match lock {
        Some(lock) if !has_slots(store, lock).await? => Some(lock),
        _ => None,
    };
    let (mut uses, mut holds) = (store.lock_uses(from, exact).await?, store.lock_holds(from, exact).await?);
    if let (Some(lock), None) = (lock, exact) {
        let is_selected = |name: &String| split_slot(name).0 == split_slot(lock.as_str()).0;
        uses.retain(|row| {
            is_selected(&row.resource) || row.held.iter().flat_map(|held| &held.resource).any(is_selected)
        });
        holds.retain(|row| is_selected(&row.resource));
    }
    let mut tally = store::tally(uses, holds);
    store.shared_uses(from, true).await?.into_iter().for_each(|it| tally.sharing.add(it));
    store.refusals_since(from).await?.into_iter().for_each(|it| tally.refusals.add(it));
    Ok((tally, Window { from, to: Utc::now().max(from), parts: SPARKLINE_BARS }))
}

/// Returns whether a slot above the first has been held. The row of a lock is kept as long as the history.
async fn has_slots(store: &Store, lock: &Resource) -> Result<bool, StoreError> {
    let (name, number) = split_slot(lock.as_str());
    let Some(second) = lock.slot(2).filter(|_| number == 1) else { return Ok(number > 1) };
    let names = store.lock_names(&second).await?;
    Ok(names.iter().map(|other| split_slot(other)).any(|(other, number)| other == name && number > 1))
}

/// Returns the report of one lock, or of all. The name of a slot selects its lock. This can take seconds for a long
/// period.
pub(crate) fn reports(tally: &Tally, window: Window, lock: Option<&Resource>) -> Vec<LockSummary> {
    tally.summaries(window, lock.map(|lock| split_slot(lock.as_str()).0))
}
