//! Accounts for triggers that no host claimed, by running them late or recording them as missed.
//!
//! The database keeps a *watermark* for each job and target: every trigger up to it has a run or a recorded reason.
//! `gaps` finds the triggers after it that have no run, `decision` plans what becomes of them, and `scan` applies the plan.
//! The watermark advances by compare-and-set, so only one host applies a plan. `sharing` limits how many try.

mod decision;
mod gaps;
mod scan;
mod sharing;

pub use decision::unknown_triggers;
pub(crate) use scan::CatchUp;
pub(super) use scan::MAX_FULL_SCAN_INTERVAL;
