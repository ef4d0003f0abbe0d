//! Polls the lock table during a self-test to record lease renewals and unplanned outages.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;

use super::POLL_INTERVAL;
use super::checker::Disturbance;
use crate::lock::FencingToken;
use crate::store::Store;

/// A slower response counts as an outage.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub(super) struct Observations {
    /// Periods in which the database did not respond or this machine was paused.
    pub(super) outages: Vec<Disturbance>,
    /// The last observed renewal of each lease.
    pub(super) renewals: HashMap<FencingToken, DateTime<Utc>>,
}

/// Clones share their observations.
#[derive(Clone, Debug, Default)]
pub(super) struct Monitor(Arc<Mutex<Observations>>);

impl Monitor {
    /// Polls until dropped. `clock_offset` is the offset of the database's clock from this machine's.
    pub(super) async fn watch(self, store: Store, clock_offset: TimeDelta) -> io::Result<()> {
        let mut from = Utc::now() + clock_offset;
        loop {
            let result = tokio::time::timeout(RESPONSE_TIMEOUT, store.locks()).await;
            let to = Utc::now() + clock_offset;
            // Include the sleep, so that a pause between two polls is also detected.
            let is_in_time = (to - from).to_std().is_ok_and(|took| took <= POLL_INTERVAL + RESPONSE_TIMEOUT);
            match result {
                Ok(Ok(locks)) if is_in_time => {
                    self.0.lock().renewals.extend(locks.iter().map(|lock| (lock.holder.token, lock.renewed_at)));
                }
                _ => self.0.lock().outages.push(Disturbance { host: None, is_death: false, from, to }),
            }
            from = to;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub(super) fn observations(&self) -> Observations {
        self.0.lock().clone()
    }
}
