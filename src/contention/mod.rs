//! Lock contention analysis: who held each lock and which triggers that blocked. This layer does no I/O.
//!
//! Database rows and log lines ([`parse_log_line`]) are converted to [`Fact`]s. A [`Tally`] merges them and produces a
//! [`LockReport`] (statistics) or a [`Lane`] (timeline) for each lock. Facts may arrive in any order, more than once
//! and from several hosts. `wrappers` finds the events in container and syslog files, and `budget` limits how many
//! facts are kept. A `LockSummary` combines the slots of a counted lock, and adds the suggestions of `advice`. Those
//! come from a `replay` of past requests, which `forecast` also uses for future ones.
//!
//! # Terms
//! - A *hold* lasts from the grant of a lock to its end. Lock name and fencing token identify it, since tokens are
//!   never reused. Retries of a run share one hold.
//! - A trigger is *blocked* if its lock is held when it becomes due. It then waits or is skipped. A retry's delay is no
//!   wait, and a run of a backfill or catch-up is not blocked by the run before it.
//! - A lock *expires* if it is not renewed in time. It is *taken over* if it is granted again before recovery frees it.
//! - A run is *lost* if its hold ends before it does.
//!
//! # Limits
//! Losing the race to claim a trigger is not contention, since all hosts but one normally lose it. If the logs begin
//! during a hold, only the logged part of it is counted.

mod advice;
mod budget;
mod fact;
pub(crate) mod forecast;
mod format;
mod log_line;
mod refusals;
mod replay;
mod report;
mod sharing;
mod tally;
mod wrappers;

pub(crate) use advice::{Change, Suggestion};
pub(crate) use budget::Budget;
pub(crate) use fact::{Blocker, Command, Fact, Hold, HoldEnd, LockConflict, Loss};
pub(crate) use format::{bar, format_holder, spark_line, summarize_outcomes, times};
pub(crate) use log_line::{Event, Skipped};
pub use log_line::{LogLine, parse_log_line};
pub(crate) use refusals::{Refusals, RefusedClient};
pub use report::BlockedTrigger;
pub(crate) use report::{DurationStats, Holder, HostShare, LockReport, WaitOutcome};
pub(crate) use sharing::SharedUse;
#[cfg(test)]
pub(crate) use tally::lanes::PreviousHolder;
pub(crate) use tally::lanes::{HoldOutcome, Lane, LaneHold};
pub(crate) use tally::slots::LockSummary;
pub use tally::{Tally, Window};
pub(crate) use wrappers::{LogParser, MAX_LINE_BYTES, Parsed};
