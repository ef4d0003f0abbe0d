//! Drained hosts, as `status` and `hosts` show them.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};

use super::table::{Column, Fit};
use super::when;
use crate::store::HostDrain;

pub(super) const DRAINED: [Column<'static>; 4] =
    [("DRAINED", Fit::Wraps), ("SINCE", Fit::Whole), ("BY", Fit::Wraps), ("REASON", Fit::Wraps)];

pub(super) fn cells(drain: &HostDrain, now: DateTime<Utc>) -> Vec<String> {
    vec![
        drain.host.to_string(),
        format!("{} ({})", when::people(drain.from), when::relative(drain.from.min(now), now)),
        drain.by.clone(),
        drain.reason.clone().unwrap_or_default(),
    ]
}

pub(super) fn object(drain: &HostDrain) -> Value {
    json!({
        "kind": "drain",
        "host": drain.host.as_str(),
        "since": when::json(drain.from),
        "by": drain.by,
        "reason": drain.reason,
    })
}
