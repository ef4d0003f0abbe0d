//! A database that came from a backup, as `status` and `doctor` tell of it.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::when;
use crate::lock::FencingToken;
use crate::operator::restored::{REMEDY, behind, held_back, highest};
use crate::store::Counter;

/// For people; empty while all is as it was left.
pub(super) fn in_words(counter: &Counter, now: DateTime<Utc>) -> String {
    match (behind(counter), held_back(counter, now)) {
        (Some(behind), _) => format!("BEHIND: {behind}; {REMEDY}\n\n"),
        (None, Some(held_back)) => format!("WAITING: {held_back}\n\n"),
        (None, None) => String::new(),
    }
}

/// For programs; `None` while all is as it was left.
pub(super) fn object(counter: &Counter) -> Option<Value> {
    let highest = highest(counter);
    let is_odd = highest.is_some() || counter.held_until.is_some();
    is_odd.then(|| {
        json!({
            "kind": "database",
            "is_behind": highest.is_some(),
            "token": counter.last.get(),
            "highest_token": highest.or(counter.told).map(FencingToken::get),
            "held_until": counter.held_until.map(when::json),
        })
    })
}
