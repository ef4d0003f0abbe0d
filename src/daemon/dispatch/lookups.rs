//! The queries on which admission bases its decisions. No guarantee depends on them, so an error gives an empty answer.

use std::collections::HashMap;
use std::time::Duration;

use async_trait::async_trait;

use crate::daemon::database::Database;
use crate::lock::Resource;
use crate::store::StoreError;

/// It is a trait so that dispatch can be tested without a database.
#[async_trait]
pub(crate) trait Lookups: Send + Sync {
    /// Returns those of `locks` that are held.
    async fn held_among(&self, locks: &[&Resource]) -> Vec<Resource>;

    /// Returns how long the latest run took, for those of `jobs` that have one.
    async fn last_durations(&self, jobs: &[&str]) -> HashMap<String, Duration>;
}

#[async_trait]
impl Lookups for Database {
    async fn held_among(&self, locks: &[&Resource]) -> Vec<Resource> {
        if !self.health.is_reachable() {
            return Vec::new();
        }
        let holders = self.extensions().holders();
        let mut held = holders.held_among(locks).await;
        // One name that the database's encoding cannot represent must not spoil the answers for the others.
        if held.as_ref().is_err_and(StoreError::is_untranslatable) {
            held = holders.held_among(&Vec::from_iter(locks.iter().copied().filter(|it| it.as_str().is_ascii()))).await;
        }
        self.health.on_error(held).unwrap_or_default()
    }

    async fn last_durations(&self, jobs: &[&str]) -> HashMap<String, Duration> {
        if !self.health.is_reachable() {
            return HashMap::new();
        }
        self.health.on_error(self.extensions().cleanups().last_durations(jobs).await).unwrap_or_default()
    }
}
