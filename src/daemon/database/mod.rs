//! The store, and what this daemon knows about the state of the database.
//!
//! `health` tracks whether it answers. `restore_guard` stops all claims if it has lost commits, with the evidence that
//! `token_record` keeps on disk and `grant_audit` checks.

mod failing_claims;
mod grant_audit;
mod health;
mod recent_grants;
mod restore_guard;
mod token_record;

use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;

use super::context::Context;
use crate::clock::{BootInstant, Expected, Period};
use crate::store::{Outage, Store, StoreError};
pub(crate) use health::DatabaseHealth;
use restore_guard::RestoreGuard;
use token_record::TokenRecord;

#[derive(Debug)]
pub(crate) struct Database {
    pub store: Store,
    pub health: DatabaseHealth,
    pub restore: RestoreGuard,
    /// The maintenance windows with an end, as of the last poll for requests. They excuse an outage.
    pub maintenance_windows: Mutex<Option<Vec<Period>>>,
    /// The database's time when it was last known to have nothing from the future.
    checked_at: Mutex<Option<DateTime<Utc>>>,
    /// The end of the outage that was last sent, and the clock estimate that converted its times. One entry is enough,
    /// because all callers share a task and send the oldest outage.
    sent_outage: Mutex<Option<(BootInstant, Expected)>>,
    ctx: Arc<Context>,
}

impl Database {
    pub(crate) fn new(ctx: Arc<Context>, store: Store) -> Self {
        let health = DatabaseHealth::default();
        let record = TokenRecord::new(ctx.options.state_dir.clone(), ctx.options.database.clone());
        let restore = RestoreGuard::new(store.clone(), health.clone(), ctx.clock.clone(), record);
        Self {
            store,
            health,
            restore,
            maintenance_windows: Mutex::default(),
            checked_at: Mutex::default(),
            sent_outage: Mutex::default(),
            ctx,
        }
    }

    /// Whether deadlines in the database may be treated as expired: not after a clock step, nor after lost commits.
    pub(crate) fn deadlines_are_reliable(&self) -> bool {
        !self.ctx.clock.is_untrusted() && !self.restore.is_behind()
    }

    /// Corrects what waits for a time of a clock that was ahead: at the first call, and whenever the database's clock has
    /// gone back since the last one.
    pub(crate) async fn correct_future_times(&self, now: DateTime<Utc>) -> Result<(), StoreError> {
        if self.checked_at.lock().is_none_or(|at| at > now) {
            self.store.restart_future_waits().await?;
            self.store.recheck_future().await?;
            self.store.redate_future().await?;
        }
        *self.checked_at.lock() = Some(now);
        Ok(())
    }

    /// Records finished outages in the database, for `cronlatch why`. Those that fail are kept for the next call.
    pub(crate) async fn record_outages(&self) -> Result<(), StoreError> {
        let Some(latest) = self.ctx.clock.expected() else { return Ok(()) };
        while let Some((from, to)) = self.health.oldest_outage() {
            let clock = self.clock_for_outage(to, latest);
            let (host, instance) = (self.ctx.host.name.clone(), self.ctx.instance);
            self.store.note_outage(&Outage { host, instance, from: clock.at(from), to: clock.at(to) }).await?;
            self.health.forget_outage(to);
        }
        Ok(())
    }

    /// The database recognizes a repeated outage by its end, so every attempt must date it with the same estimate.
    fn clock_for_outage(&self, end: BootInstant, latest: Expected) -> Expected {
        let mut sent = self.sent_outage.lock();
        sent.take_if(|(sent_end, _)| *sent_end != end);
        sent.get_or_insert((end, latest)).1
    }
}
