//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::BlockedOutcome as Became;
pub use super::CancelCause as Asked;
pub use super::CancelOutcome as CancelAsked;
pub use super::CommandHolder as Holding;
pub use super::DatabaseFacts as Examined;
pub use super::DownstreamJob as Follower;
pub use super::DrainRequest as Draining;
pub use super::ForcedReleaseMode as Freed;
pub use super::GapResolver as Judge;
pub use super::HostHeartbeat as HostBeat;
pub use super::JobRegistration as JobSeen;
pub use super::ManualRequest as StartWish;
pub use super::NotificationLease as Telling;
pub use super::NotifiedState as Told;
pub use super::OutcomeSubject as EndOf;
pub use super::PauseDetails as PauseTold;
pub use super::PauseRequest as Pausing;
pub use super::PendingRequests as AskedFor;
pub use super::RestoreGap as Unknown;
pub use super::RunResult as Ending;
pub use super::SilenceAlert as Due;
pub use super::StoredJobState as JobStanding;
pub use super::TokenCounter as Counter;
pub use super::TriggerOutcome as Standing;
pub use super::WatchedJob as Watched;
pub use super::WriteBarrier as BetweenWrites;

#[doc(hidden)]
#[rustfmt::skip]
impl super::HostDrain {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Cancel {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::CancelCause {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::StartedBy {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Sandbox {
    pub fn in_words(&self) -> String { self.describe() }
    pub async fn make(&self) -> Result<(), super::StoreError> { self.create().await }
    pub async fn obstruct(&self, duration: std::time::Duration) -> Result<(), super::StoreError> { self.block_locks(duration).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::StoreError {
    pub fn is_unknown(&self) -> bool { self.may_have_committed() }
}
