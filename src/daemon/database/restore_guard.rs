//! Stops all claims while the database is missing commits, as after a restore from a backup or a lossy failover.
//!
//! Fencing tokens only increase. A database whose counter is below a token that some host has seen is *behind*: it would
//! grant locks and triggers a second time. Nothing is claimed until a heartbeat finds that `migrate --after-restore`
//! has repaired it. This host's highest token survives restarts in the token record; other hosts publish theirs in the
//! `hosts` table. On PostgreSQL new grants can raise the counter above the lost ones, so specific grants are audited too.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::grant_audit::Auditor;
use super::health::DatabaseHealth;
use super::token_record::TokenRecord;
use crate::clock::DatabaseClock;
use crate::events;
use crate::lock::{FencingToken, Owner};
use crate::store::{Receipt, Store, StoreError, TokenCounter};
use crate::trigger::ReasonCode;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Status {
    #[default]
    Intact,
    Behind,
    /// Repaired, but nothing is granted before this time, by the database clock.
    HeldUntil(DateTime<Utc>),
}

#[derive(Debug)]
pub(crate) struct RestoreGuard {
    store: Store,
    health: DatabaseHealth,
    clock: Arc<DatabaseClock>,
    record: Arc<TokenRecord>,
    auditor: Auditor,
    highest_token: AtomicI64,
    status: watch::Sender<Status>,
    /// When the database was last repaired. The outer `None` means that it has not been read yet.
    restored_at: Mutex<Option<Option<DateTime<Utc>>>>,
}

impl RestoreGuard {
    pub(super) fn new(store: Store, health: DatabaseHealth, clock: Arc<DatabaseClock>, record: TokenRecord) -> Self {
        let record = Arc::new(record);
        let auditor = Auditor::new(store.clone(), record.clone());
        let (highest_token, status, restored_at) = Default::default();
        Self { store, health, clock, record, auditor, highest_token, status, restored_at }
    }

    /// Returns the highest token seen so far, or 0. Read it before a request: any token drawn later must be higher.
    pub(crate) fn highest_token(&self) -> FencingToken {
        FencingToken::new(self.highest_token.load(Ordering::Acquire))
    }

    fn raise(&self, token: FencingToken) {
        self.highest_token.fetch_max(token.get(), Ordering::AcqRel);
    }

    /// Returns whether the status changed.
    fn set_status(&self, new: Status) -> bool {
        self.status.send_if_modified(|status| std::mem::replace(status, new) != new)
    }

    pub(crate) fn is_behind(&self) -> bool {
        *self.status.borrow() == Status::Behind
    }

    pub(crate) fn may_claim(&self) -> bool {
        match *self.status.borrow() {
            Status::Intact => true,
            Status::Behind => false,
            Status::HeldUntil(until) => self.clock.now() >= until,
        }
    }

    /// Cancel safe.
    pub(crate) async fn until_may_claim(&self) {
        let mut status = self.status.subscribe();
        while !self.may_claim() {
            // A hold ends without a change of status.
            tokio::time::timeout(Duration::from_secs(1), status.changed()).await.ok();
        }
    }

    /// Cancel safe.
    pub(crate) async fn until_behind_is(&self, is_behind: bool) {
        self.status.subscribe().wait_for(|status| (*status == Status::Behind) == is_behind).await.map(drop).ok();
    }

    /// Updates the status from the database's token counter. `floor` is the highest token seen before the counter was
    /// read. After a repair, `on_restored` is awaited before claims resume. Cancel safe: the next heartbeat checks again.
    pub(crate) async fn check_counter(
        &self,
        counter: &TokenCounter,
        floor: FencingToken,
        on_restored: impl Future<Output = Result<(), StoreError>>,
    ) -> Result<(), StoreError> {
        let floor = floor.max(self.record.open(&counter.identity).await.unwrap_or(floor));
        self.raise(floor);
        let audit = self.auditor.audit_if_changed(counter.last != floor).await?;
        // A record left by an earlier release may hold a token that never committed, so compare it with the sequence.
        let drawn = TokenCounter { last: audit.map_or(counter.last, |audit| audit.drawn), ..counter.clone() };
        let has_lost = audit.is_some_and(|audit| audit.has_lost);
        let was_behind = self.is_behind();
        let was_restored = self.restored_at.lock().is_some_and(|known| known != counter.restored_at);
        // Only a repair ends the state. Other hosts may raise the counter by claiming from the damaged database.
        let still_behind = (has_lost || was_behind && !was_restored).then(|| self.highest_token());
        if let Some(highest) = drawn.behind(floor).or(still_behind) {
            self.raise(highest);
            if !was_behind {
                *self.restored_at.lock() = Some(counter.restored_at);
            }
            self.mark_behind(counter.last, highest);
            return match counter.noticed {
                None => self.store.note_behind(highest, counter.restored_at).await,
                Some(_) => Ok(()),
            };
        }
        if was_behind || was_restored {
            on_restored.await?;
        }
        *self.restored_at.lock() = Some(counter.restored_at);
        self.raise(counter.last);
        if let Some(newest) = audit.and_then(|audit| audit.newest) {
            self.raise(newest.token);
            self.record.add(newest);
        }
        self.record.persist(self.highest_token()).await;
        let has_changed = self.set_status(counter.held_until.map_or(Status::Intact, Status::HeldUntil));
        if has_changed && (was_behind || counter.held_until.is_some()) {
            events::database_restored(counter.last, counter.held_until);
        }
        Ok(())
    }

    fn mark_behind(&self, last: FencingToken, highest: FencingToken) {
        if self.set_status(Status::Behind) {
            events::database_behind(last, highest);
        }
    }

    /// Also records the loss in the database, which stops the other hosts.
    async fn report_loss(&self, last: FencingToken, highest: FencingToken) {
        self.mark_behind(last, highest);
        let restored_at = self.restored_at.lock().flatten();
        self.health.on_error(self.store.note_behind(highest, restored_at).await);
    }

    /// Whether the answer just read from the database came from one that has lost no grant. Reports a loss if not.
    /// `received` is the grant in that answer, if any.
    pub(crate) async fn confirm_intact(&self, received: Option<Receipt>) -> Result<bool, StoreError> {
        let Some(audit) = self.auditor.audit_if_reconnected(received).await?.filter(|audit| audit.has_lost) else {
            return Ok(true);
        };
        let last = audit.newest.map_or(FencingToken::new(0), |newest| newest.token);
        self.report_loss(last, self.highest_token()).await;
        Ok(false)
    }

    /// Checks a grant and records it on disk. `floor` is the highest token seen before the claim was sent. Returns the
    /// reason to requeue the run if the token is not above that, or if the database has lost an earlier grant.
    pub(crate) async fn verify_grant(
        &self,
        token: FencingToken,
        owner: &Owner,
        floor: FencingToken,
    ) -> Result<(), &'static str> {
        if token <= floor {
            self.report_loss(token, floor).await;
            return Err(ReasonCode::DatabaseBehind.as_str());
        }
        let receipt = Receipt::new(token, owner);
        if !self
            .health
            .on_error(self.confirm_intact(Some(receipt)).await)
            .ok_or(ReasonCode::DatabaseUnverified.as_str())?
        {
            return Err(ReasonCode::DatabaseBehind.as_str());
        }
        self.raise(token);
        if self.store.connection_epoch().is_some() {
            self.record.add(receipt);
        }
        self.record.persist(token).await;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
