//! The keys that determine when a job runs, and their conversion to a [`Schedule`](crate::job::schedule::Schedule).
//!
//! A job sets at most one of `schedule`, `every`, `at` and `after`: its [`TriggerKey`]. Keys such as `splay`,
//! `blackouts` and the DST rules apply only to some triggers. Setting one where it has no effect is an error in a job,
//! but not in `[defaults]`.

mod blackouts;
mod cache;
mod raw;
mod summary;
mod validation;

pub use cache::ScheduleCache;
pub use raw::{RawSchedule, TriggerKey, read_zone};
pub use summary::ScheduleSummary;
pub use validation::{SCHEDULE_KEYS, ScheduleBuilder, periods};
