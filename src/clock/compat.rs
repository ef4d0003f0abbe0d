//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::ClockSnapshot as CarriedClock;
pub use super::LoopWatchdog as Pulse;

#[doc(hidden)]
#[rustfmt::skip]
impl super::DatabaseClock {
    pub fn again(snapshot: super::ClockSnapshot) -> Self { Self::from_snapshot(snapshot) }
    pub fn carried(&self) -> super::ClockSnapshot { self.snapshot() }
    pub fn is_doubted(&self) -> bool { self.is_untrusted() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::LoopWatchdog {
    pub fn promise(&self, within: std::time::Duration) { self.expect_within(within) }
    pub fn has_stopped(&self) -> bool { self.has_stalled() }
}
