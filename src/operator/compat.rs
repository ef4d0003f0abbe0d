//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::ClusterStatus as Situation;
pub use super::HostRoster as Roll;
pub use super::JobOutcomes as Jobs;
pub use super::RefusalKind as Because;
pub use super::cancel as stopping;
pub use super::describe_clock_offset as clock;
pub use super::health as verdict;
pub use super::held_locks as held;
pub use super::held_locks as releasing;
pub use super::history as entry;
pub use super::manual_run as starting;
pub use super::parse_reason as reason;
pub use super::pause as pausing;
pub use super::run_details as fate;
pub use super::run_details as told;
pub use super::timestamp as when;

#[doc(hidden)]
#[rustfmt::skip]
impl super::HostRoster {
    pub async fn call(store: &crate::store::SharedStore) -> Result<Self, crate::store::StoreError> { Self::read(store).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Refusal {
    pub fn senseless(text: impl Into<String>) -> Self { Self::invalid(text) }
    pub fn needless(text: impl Into<String>) -> Self { Self::not_applicable(text) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::held_locks::HeldLock {
    pub async fn of(store: &crate::store::SharedStore, rows: Vec<crate::store::LockRow>) -> Result<Vec<Self>, crate::store::StoreError> { Self::read(store, rows).await }
    pub fn place(&self) -> Option<&str> { self.location() }
    pub fn what(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::run_details::RunContext {
    pub async fn of(store: &crate::store::SharedStore, row: &crate::store::RunRow) -> Result<Self, crate::store::StoreError> { Self::read(store, row).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::manual_run::RunRequest {
    pub async fn ask(&self, store: &crate::store::SharedStore, row: &crate::store::JobRow, local: Option<super::manual_run::LocalJob<'_>>) -> Result<Result<Vec<super::manual_run::SubmittedTrigger>, super::Refusal>, crate::store::StoreError> { self.submit(store, row, local).await }
}
