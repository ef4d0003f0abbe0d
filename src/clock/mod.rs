//! Floor 0: the clocks that the house reads, and nothing else.
//!
//! | clock | what it is for |
//! |---|---|
//! | [`BootInstant`] | every local deadline: it is monotonic and goes on while the machine sleeps |
//! | [`DatabaseClock`] | when triggers fire and whether a take-over may be believed: the last sample of the database's clock, extrapolated by `BootInstant` |
//! | [`Timer`] | to wake at an instant, not a millisecond or two after it |
//! | [`Pulse`] | whether a loop still comes round |
//!
//! Rust's `Instant` is `CLOCK_MONOTONIC`, which stands still in suspend
//! (`clock_gettime(2)`); a lease that was measured with it would outlive its row.

mod backoff;
mod boot;
mod database;
mod human;
mod pulse;
mod timer;

pub(crate) use backoff::Backoff;
pub use boot::BootInstant;
pub use database::{CarriedClock, DatabaseClock, Expected, Sample, Trust};
pub use human::{counted, human};
pub use pulse::Pulse;
pub use timer::Timer;
