//! Clocks and timers.
//!
//! | Type | Purpose |
//! |---|---|
//! | [`BootInstant`] | Local deadlines. Monotonic, and keeps running during suspend. |
//! | [`DatabaseClock`] | Estimates the database's time, which decides when triggers fire and locks can be taken over. |
//! | [`Timer`] | Wakes at a deadline without the millisecond or two of delay that other timers add. |
//! | [`LoopWatchdog`] | Detects a stalled loop. |
//!
//! Do not measure leases with `std::time::Instant`. It uses `CLOCK_MONOTONIC`, which stops during suspend (see
//! `clock_gettime(2)`), so a host could consider a lease valid after it has expired in the database.

mod backoff;
mod boot;
mod database;
mod disk;
mod duration;
mod human;
mod periods;
mod timer;
mod watchdog;

pub(crate) use backoff::Backoff;
pub use boot::BootInstant;
pub use database::Expected;
pub(crate) use database::{ClockSnapshot, DatabaseClock, Sample, Trust};
pub(crate) use disk::with_disk_timeout;
pub(crate) use duration::{DurationError, parse_duration};
pub(crate) use human::{counted, human};
pub(crate) use periods::{Period, Periods};
pub(crate) use timer::Timer;
pub(crate) use watchdog::LoopWatchdog;
