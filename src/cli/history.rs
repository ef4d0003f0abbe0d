//! Runs that somebody names on the command line.

use super::{Failure, when};
use crate::operator::history::{Found, MOST_NAMED};
use crate::store::RunRow;

impl Found {
    /// The one that was meant.
    ///
    /// # Errors
    /// [`Failure`]: `none`, or several may be meant.
    pub(super) fn one(self, typed: &str, none: impl FnOnce() -> Failure) -> Result<RunRow, Failure> {
        match self {
            Self::One(row) => Ok(*row),
            Self::None => Err(none()),
            Self::Many(runs) => Err(Failure::usage(ambiguous(typed, &runs))),
        }
    }
}

/// What to say of a word that means several runs.
fn ambiguous(typed: &str, runs: &[RunRow]) -> String {
    let most = usize::try_from(MOST_NAMED).unwrap_or(usize::MAX);
    let line = |row: &RunRow| {
        let host = row.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
        format!("\n  {}  {} at {}, {}{host}", row.run, row.job, when::people(row.scheduled_at), row.state)
    };
    let lines: String = runs.iter().take(most).map(line).collect();
    format!("{typed:?} matches several runs; specify one by its ID or its last digits:{lines}")
}
