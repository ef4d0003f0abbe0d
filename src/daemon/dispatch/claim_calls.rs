//! The calls to the store that claiming makes. The dispatcher's tests script their answers and their timing.

use async_trait::async_trait;

use crate::job::JobName;
use crate::lock::Resource;
use crate::store::{Claim, Claimed, RunFilter, RunRow, Store, StoreError};
use crate::trigger::Trigger;

/// Each is the method of [`Store`] with the same name.
#[async_trait]
pub(crate) trait ClaimCalls: Send + Sync {
    async fn claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError>;
    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError>;
    async fn may_be_committing(&self, job: &JobName) -> Result<bool, StoreError>;
    async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError>;
}

#[async_trait]
impl ClaimCalls for Store {
    async fn claim(&self, claim: &Claim, slots: u32) -> Result<(Claimed, Resource), StoreError> {
        self.claim(claim, slots).await
    }

    async fn unclaimed(&self, triggers: &[Trigger]) -> Result<Vec<Trigger>, StoreError> {
        self.unclaimed(triggers).await
    }

    async fn may_be_committing(&self, job: &JobName) -> Result<bool, StoreError> {
        self.may_be_committing(job).await
    }

    async fn history(&self, filter: &RunFilter) -> Result<Vec<RunRow>, StoreError> {
        self.history(filter).await
    }
}
