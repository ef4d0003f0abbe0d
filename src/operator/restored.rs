//! Messages about a database that was restored from a backup and is behind the fencing tokens already issued.

use chrono::{DateTime, Utc};

use super::timestamp;
use crate::events::explain_missing_grants;
use crate::lock::FencingToken;
use crate::store::TokenCounter;

/// The fix for a database that is behind.
pub const REMEDY: &str = "run `cronlatch migrate --after-restore`";

/// Returns the highest token that a daemon has seen, if the database is behind it.
pub fn highest_seen_token(counter: &TokenCounter) -> Option<FencingToken> {
    counter.behind(FencingToken::new(0))
}

/// Explains why no jobs can start, if the database is behind.
pub fn behind(counter: &TokenCounter) -> Option<String> {
    Some(format!("no jobs can start because {}", explain_missing_grants(counter.last, highest_seen_token(counter)?)))
}

/// Like [`behind`], followed by the fix.
pub(crate) fn behind_with_fix(counter: &TokenCounter) -> Option<String> {
    behind(counter).map(|behind| format!("{behind}; {REMEDY}"))
}

/// Explains why the database currently grants no locks, if that is the case.
pub(crate) fn refusal(counter: &TokenCounter) -> Option<String> {
    behind_with_fix(counter).or_else(|| describe_repair_wait(counter, Utc::now()))
}

/// Describes the wait for earlier locks to expire after a repair, if it is still in progress.
pub fn describe_repair_wait(counter: &TokenCounter, now: DateTime<Utc>) -> Option<String> {
    let until = counter.held_until?;
    Some(format!(
        "the database was repaired; no jobs start before {} ({}), when all earlier locks will have expired",
        timestamp::display(until),
        timestamp::relative(until, now)
    ))
}
