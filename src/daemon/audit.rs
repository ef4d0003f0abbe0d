//! Checks that the database still has the grants that this host has seen.
//!
//! Commits can only disappear when the server changes, which breaks its connections. A grant therefore needs no audit
//! unless the store has opened a connection since the last one. Heartbeats also audit when there are new grants, to
//! learn the receipt of the newest. `footing` acts on the result.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use super::Shared;
use crate::lock::FencingToken;
use crate::store::{Audit, Counter, Receipt, StoreError};

/// How long a granted run waits for the audits of other runs. Equal to the timeout of one call.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Auditor {
    /// The store's connection epoch before the last audit that found every receipt.
    verified_epoch: AtomicU64,
    /// Lets grants that arrive together share one audit.
    turn: Mutex<()>,
}

impl Auditor {
    fn has_verified(&self, epoch: u64) -> bool {
        self.verified_epoch.load(Ordering::Acquire) >= epoch
    }
}

impl Shared {
    /// Audits for a heartbeat. Returns `None` if nothing has changed since the last audit, or the store has no grant log.
    /// `before` is the highest token seen before the counter was read.
    pub(super) async fn audit_counter(
        &self,
        counter: &Counter,
        before: FencingToken,
    ) -> Result<Option<Audit>, StoreError> {
        let Some(epoch) = self.store.connection_epoch() else { return Ok(None) };
        if self.tokens.auditor.has_verified(epoch) && counter.last == before {
            return Ok(None);
        }
        self.audit(epoch, None).await
    }

    /// Audits if the store has connected since the last audit. `received` is a grant that is not recorded yet.
    pub(super) async fn audit_if_reconnected(&self, received: Option<Receipt>) -> Result<Option<Audit>, StoreError> {
        let auditor = &self.tokens.auditor;
        let Some(epoch) = self.store.connection_epoch().filter(|epoch| !auditor.has_verified(*epoch)) else {
            return Ok(None);
        };
        let timed_out = |_| StoreError::TimedOut { operation: "check for lost commits", after: TURN_TIMEOUT };
        let _turn = timeout(TURN_TIMEOUT, auditor.turn.lock()).await.map_err(timed_out)?;
        if auditor.has_verified(epoch) {
            return Ok(None);
        }
        // Read again, so that this audit also covers the callers that are waiting for their turn.
        self.audit(self.store.connection_epoch().unwrap_or(epoch), received).await
    }

    async fn audit(&self, epoch: u64, received: Option<Receipt>) -> Result<Option<Audit>, StoreError> {
        let mut receipts = self.tokens.record.receipts();
        receipts.extend(received);
        let audit = self.store.audit(&receipts).await?;
        if audit.is_some_and(|audit| !audit.has_lost) {
            self.tokens.auditor.verified_epoch.fetch_max(epoch, Ordering::AcqRel);
        }
        Ok(audit)
    }
}
