//! Logs the acquires that were refused, and counts them in the database for `contention`.
//!
//! A request only raises a count in memory, where [`folds`] bounds the number of counts. A background task logs those
//! that are due and writes those that have changed, in one statement. A count that cannot be written is kept for the next
//! try. A daemon that is killed loses what it has not written yet.

mod folds;

use std::time::Duration;

use chrono::{DateTime, Utc};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use self::folds::{Folds, Line};
use crate::daemon::holder_name;
use crate::events::{self, HolderName, HttpClient};
use crate::store::{Holder, Store};

/// The shortest time between two writes.
const INTERVAL: Duration = Duration::from_secs(2);

/// A slow database costs a log line the name of the holder, but does not delay it for longer.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub struct RefusalRecorder {
    folds: Mutex<Folds>,
    has_refusals: Notify,
}

impl RefusalRecorder {
    /// Counts a request that was refused at the database time `at`.
    pub(super) fn record(&self, client: HttpClient, holder: &Holder, at: DateTime<Utc>) {
        events::hold_contended(&holder.resource, &client, &holder.owner, holder.held, holder.remaining);
        self.folds.lock().add(client, holder, at, Instant::now());
        self.has_refusals.notify_one();
    }

    /// Logs and writes the counts. It is idle while there are none. Cancel safe.
    pub(in crate::http) async fn run(&self, store: &Store) -> ! {
        loop {
            if self.folds.lock().is_empty() {
                self.has_refusals.notified().await;
            }
            let due = self.folds.lock().unlogged(Some(Instant::now()));
            tokio::join!(self.log(store, due, LOOKUP_TIMEOUT), self.write(store));
            self.folds.lock().forget_quiet(Instant::now());
            sleep(INTERVAL).await;
        }
    }

    /// Logs all remaining counts, and tries for up to `within` to write them. Call it when the server has stopped.
    pub(in crate::http) async fn flush(&self, store: &Store, within: Duration) {
        let lines = self.folds.lock().unlogged(None);
        let write = async { timeout(within, self.write(store)).await.ok() };
        tokio::join!(self.log(store, lines, within.min(LOOKUP_TIMEOUT)), write);
    }

    async fn log(&self, store: &Store, lines: Vec<Line>, within: Duration) {
        let names = join_all(lines.iter().map(|line| timeout(within, name_holder(store, line)))).await;
        for (line, name) in lines.iter().zip(names) {
            events::hold_contended_repeatedly(&line.refused, name.unwrap_or_default());
            self.folds.lock().mark_logged(line, Instant::now());
        }
    }

    async fn write(&self, store: &Store) {
        let rows = self.folds.lock().unwritten();
        if rows.is_empty() {
            return;
        }
        match store.record_refusals(&rows).await {
            Ok(()) => rows.iter().for_each(|row| self.folds.lock().mark_written(row)),
            Err(error) => tracing::debug!("The counts of refused lock requests are not stored yet: {error}"),
        }
    }
}

async fn name_holder(store: &Store, line: &Line) -> HolderName {
    let held = store.holder_of(&line.held_lock, line.refused.holder_token).await;
    holder_name(held.ok().flatten().as_ref())
}
