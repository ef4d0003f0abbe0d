//! Reads the contention report from the database, and gives it the JSON form that the CLI and the API share.

mod json;

use chrono::{DateTime, Utc};

use crate::contention::{LockReport, Tally, Window};
use crate::lock::Resource;
use crate::store::{self, SharedStore, StoreError};
pub(crate) use json::to_json;

/// The number of bars in a sparkline.
pub(crate) const SPARKLINE_BARS: u32 = 24;

/// Reads the activity of one lock, or of all, from `from` until now. Cancel safe.
pub(crate) async fn read(
    store: &SharedStore,
    from: DateTime<Utc>,
    lock: Option<&Resource>,
) -> Result<(Tally, Window), StoreError> {
    let tally = store::tally(store.lock_uses(from, lock).await?, store.lock_holds(from, lock).await?);
    Ok((tally, Window { from, to: Utc::now().max(from), parts: SPARKLINE_BARS }))
}

/// Returns the report of one lock, or of all. This can take seconds for a long period.
pub(crate) fn reports(tally: &Tally, window: Window, lock: Option<&Resource>) -> Vec<LockReport> {
    let is_selected = |report: &LockReport| lock.is_none_or(|lock| lock.as_str() == report.lock);
    tally.reports(window).into_iter().filter(is_selected).collect()
}
