//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::BlockedTrigger as HeldOffTrigger;
pub use super::DurationStats as Spread;
pub use super::HoldEnd as End;
pub use super::HoldOutcome as Ended;
pub use super::LockConflict as HeldOff;
pub use super::LogLine as Line;
pub use super::PreviousHolder as TakenFrom;
pub use super::WaitOutcome as Became;
pub use super::format_holder as who;
pub use super::parse_log_line as facts_of_line;
pub use super::summarize_outcomes as fates;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Command {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Blocker {
    pub fn in_words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Holder {
    pub fn what(&self) -> Option<String> { self.purpose() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::LaneHold {
    pub fn is_telling(&self) -> bool { self.is_notable() }
}
