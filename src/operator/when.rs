//! Instants in words.

use chrono::{DateTime, SecondsFormat, Utc};
use chrono_tz::Tz;

use crate::clock::human;
use crate::job::tzdata;

/// RFC 3339 in UTC, for programs.
pub fn json(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// In UTC, for people.
pub fn people(at: DateTime<Utc>) -> String {
    at.format("%Y-%m-%d %H:%M:%SZ").to_string()
}

/// By the clocks of a zone, for people.
pub fn local(at: DateTime<Utc>, zone: Tz) -> String {
    tzdata::local_time(at, zone).format("%a %Y-%m-%d %H:%M:%S %:z").to_string()
}

/// How far an instant lies from now.
pub fn relative(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    let text = human((at - now).abs().to_std().unwrap_or_default());
    if at > now { format!("in {text}") } else { format!("{text} ago") }
}

/// How long ago an instant was; one that is to come says so.
pub fn ago(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    if at > now { relative(at, now) } else { human((now - at).to_std().unwrap_or_default()) }
}
