//! Checks that the database still has the grants that this host has seen.
//!
//! Commits can only disappear when the server changes, which breaks its connections. A grant therefore needs no audit
//! unless the store has opened a connection since the last one. Heartbeats also audit when there are new grants, to
//! learn the receipt of the newest.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use super::token_record::TokenRecord;
use crate::store::{Audit, Receipt, Store, StoreError};

/// How long a granted run waits for the audits of other runs. Equal to the timeout of one call.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Auditor {
    store: Store,
    record: Arc<TokenRecord>,
    /// The store's connection epoch before the last audit that found every receipt.
    verified_epoch: AtomicU64,
    /// Lets grants that arrive together share one audit.
    mutex: Mutex<()>,
}

impl Auditor {
    pub(super) fn new(store: Store, record: Arc<TokenRecord>) -> Self {
        Self { store, record, verified_epoch: AtomicU64::new(0), mutex: Mutex::default() }
    }

    fn has_verified(&self, epoch: u64) -> bool {
        self.verified_epoch.load(Ordering::Acquire) >= epoch
    }

    /// Audits for a heartbeat. Returns `None` if nothing has changed since the last audit, or the store has no grant log.
    pub(super) async fn audit_if_changed(&self, has_new_grants: bool) -> Result<Option<Audit>, StoreError> {
        match self.store.connection_epoch() {
            Some(epoch) if has_new_grants || !self.has_verified(epoch) => self.audit(epoch, None).await,
            _ => Ok(None),
        }
    }

    /// Audits if the store has connected since the last audit. `received` is a grant that is not recorded yet.
    pub(super) async fn audit_if_reconnected(&self, received: Option<Receipt>) -> Result<Option<Audit>, StoreError> {
        let Some(epoch) = self.store.connection_epoch().filter(|epoch| !self.has_verified(*epoch)) else {
            return Ok(None);
        };
        let timed_out = |_| StoreError::TimedOut { operation: "check for lost commits", after: LOCK_TIMEOUT };
        let _guard = timeout(LOCK_TIMEOUT, self.mutex.lock()).await.map_err(timed_out)?;
        if self.has_verified(epoch) {
            return Ok(None);
        }
        // Read again, so that this audit also covers the callers that are waiting for their turn.
        self.audit(self.store.connection_epoch().unwrap_or(epoch), received).await
    }

    async fn audit(&self, epoch: u64, received: Option<Receipt>) -> Result<Option<Audit>, StoreError> {
        let mut receipts = self.record.receipts();
        receipts.extend(received);
        let audit = self.store.audit(&receipts).await?;
        if audit.is_some_and(|audit| !audit.has_lost) {
            self.verified_epoch.fetch_max(epoch, Ordering::AcqRel);
        }
        Ok(audit)
    }
}
