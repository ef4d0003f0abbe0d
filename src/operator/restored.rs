//! A database that came from a backup.

use chrono::{DateTime, Utc};

use super::when;
use crate::events::why_behind;
use crate::lock::FencingToken;
use crate::store::Counter;

/// What is to be done about a database that is older than what was seen of it.
pub const REMEDY: &str = "run `cronlatch migrate --after-restore`";

/// The highest token that a daemon has seen, if the database is older than that.
pub fn highest(counter: &Counter) -> Option<FencingToken> {
    counter.behind(FencingToken::new(0))
}

/// What is wrong, if it is.
pub fn behind(counter: &Counter) -> Option<String> {
    Some(format!("no jobs can start because {}", why_behind(counter.last, highest(counter)?)))
}

/// The cause and the fix, if the database is behind.
pub(crate) fn behind_with_fix(counter: &Counter) -> Option<String> {
    behind(counter).map(|behind| format!("{behind}; {REMEDY}"))
}

/// Why the database grants no locks at present, if that is so.
pub(crate) fn refusal(counter: &Counter) -> Option<String> {
    behind_with_fix(counter).or_else(|| held_back(counter, Utc::now()))
}

/// What is yet to be waited for, if it is.
pub fn held_back(counter: &Counter, now: DateTime<Utc>) -> Option<String> {
    let until = counter.held_until?;
    Some(format!(
        "the database was repaired; no jobs start before {} ({}), when all earlier locks will have expired",
        when::people(until),
        when::relative(until, now)
    ))
}
