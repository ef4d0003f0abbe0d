//! Floor 3½: what an operator is told and may ask for, whether by a command or on a page.
//!
//! | file | tells |
//! |---|---|
//! | `situation`, `roll` | who lives, what is under way, waits, is paused, drained or overdue: a few statements |
//! | `jobs` | which there are, and what each came to last |
//! | `verdict` | what of that somebody should know of, the worst first |
//! | `history`, `entry`, `fate`, `told` | runs: which one is meant, how it fares, who held it off |
//! | `held` | locks, and what they guard |
//! | `time_zones` | tzdata versions, and the jobs that a difference affects |
//! | `why` | what became of one trigger |
//! | `overdue`, `restored`, `when` | words |
//!
//! | file | does |
//! |---|---|
//! | `starting` | triggers by hand: judged before they are asked for |
//! | `stopping`, `pausing`, `releasing` | runs, jobs and locks |
//!
//! How that is laid out is for whoever shows it. It asks the tables by their port and decides nothing for a daemon.

pub mod entry;
pub mod fate;
pub mod held;
pub mod history;
mod jobs;
mod names;
pub mod overdue;
pub mod pausing;
mod refusal;
pub mod releasing;
pub mod restored;
mod roll;
mod situation;
pub mod starting;
pub mod stopping;
pub(crate) mod time_zones;
pub mod told;
pub mod verdict;
pub mod when;
pub mod why;

pub use jobs::Jobs;
pub use names::did_you_mean;
pub use refusal::{Because, Refusal};
pub use roll::{Roll, clock};
pub use situation::Situation;

/// More is no reason but a report.
const LONGEST_REASON: usize = 500;

/// A reason that was typed: one line.
///
/// # Errors
/// A sentence that says what may be written.
pub fn reason(text: &str) -> Result<String, String> {
    if text.chars().any(char::is_control) || text.trim().is_empty() {
        return Err("expected one non-empty line of text".to_owned());
    }
    if text.chars().count() > LONGEST_REASON {
        return Err(format!("expected at most {LONGEST_REASON} characters"));
    }
    Ok(text.trim().to_owned())
}
