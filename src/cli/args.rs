//! Parses argument values that several commands accept.

use std::time::Duration;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;

use super::Failure;
use crate::job::instant::{TimeDirection, TimeInput};

pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "expected a duration such as `60s` or `2m 30s`".to_owned())
}

/// Parses `NAME=VALUE`. The parameter is validated later, against the job's definition.
pub(super) fn parse_parameter(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Converts the value of a time option, such as `--since 2h`, to an absolute time. `zone` applies if it has no offset.
pub(super) fn resolve_time(
    flag: &str,
    value: Option<&TimeInput>,
    zone: Tz,
    now: DateTime<Utc>,
    side: TimeDirection,
) -> Result<Option<DateTime<Utc>>, Failure> {
    let time = value.map(|value| value.at(zone, now, side)).transpose();
    time.map_err(|error| Failure::usage(format!("invalid `{flag}` value {error}")))
}
