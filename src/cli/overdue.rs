//! Jobs that have not succeeded for longer than they may, as `status` shows them.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::table::{Column, Fit};
use super::when;
use crate::clock::human;
use crate::operator::overdue::subject;
use crate::store::Silence;

pub(super) const OVERDUE: [Column<'static>; 4] =
    [("OVERDUE", Fit::Wraps), ("LAST SUCCESS", Fit::Wraps), ("NO SUCCESS FOR", Fit::Whole), ("LIMIT", Fit::Whole)];

pub(super) fn cells(silence: &Silence, now: DateTime<Utc>) -> Vec<String> {
    let last = silence.last_success.map(|at| format!("{} ({})", when::people(at), when::relative(at.min(now), now)));
    vec![subject(silence), last.unwrap_or_else(|| "never".to_owned()), human(silence.quiet), human(silence.alert_after)]
}

pub(super) fn object(silence: &Silence) -> Value {
    json!({
        "kind": "overdue",
        "job": silence.job,
        "target": silence.target.as_str(),
        "last_success_at": silence.last_success.map(when::json),
        "silent_since": when::json(silence.since),
        "quiet_ms": u64::try_from(silence.quiet.as_millis()).unwrap_or(u64::MAX),
        "alert_after_ms": u64::try_from(silence.alert_after.as_millis()).unwrap_or(u64::MAX),
        "told": silence.told_for.is_some(),
    })
}
