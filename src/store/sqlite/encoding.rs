//! Converts values to the forms that SQLite stores.

use std::time::Duration;

use chrono::{DateTime, Datelike, TimeDelta, Utc};

use crate::lock::{FencingToken, Ttl};
use crate::trigger::MissedReason;

/// Formats a time so that text order equals time order. Truncates to milliseconds and clamps to the years 0 to 9999.
pub(super) fn timestamp(at: DateTime<Utc>) -> String {
    match at.year() {
        ..0 => "0000-01-01T00:00:00.000Z".to_owned(),
        10_000.. => "9999-12-31T23:59:59.999Z".to_owned(),
        _ => at.format("%Y-%m-%dT%H:%M:%S%.3fZ").to_string(),
    }
}

pub(super) fn saturating_add(at: DateTime<Utc>, by: Duration) -> DateTime<Utc> {
    TimeDelta::from_std(by).ok().and_then(|by| at.checked_add_signed(by)).unwrap_or(DateTime::<Utc>::MAX_UTC)
}

/// Returns the modifier with which `strftime` adds a TTL.
pub(super) fn ttl_modifier(ttl: Ttl) -> String {
    format!("+{}.{:03} seconds", ttl.get().as_secs(), ttl.get().subsec_millis())
}

pub(super) fn raw_token(token: Option<FencingToken>) -> Option<i64> {
    token.map(FencingToken::get)
}

/// Returns the reasons for a missed trigger that count as failures, as a JSON array.
pub(super) fn failures() -> String {
    json(&MissedReason::failures())
}

/// Encodes a list as JSON, because SQLite has no arrays.
pub(super) fn json(list: &impl serde::Serialize) -> String {
    serde_json::to_string(list).expect("strings and numbers serialize to JSON")
}

#[cfg(test)]
mod tests {
    use super::super::decode::parse_time;
    use super::*;

    #[test]
    fn timestamps_sort_by_time_even_out_of_range() {
        let now = DateTime::<Utc>::UNIX_EPOCH;
        let years = |years: u64| Duration::from_secs(years * 366 * 24 * 3_600);
        let times = [
            DateTime::<Utc>::MIN_UTC,
            now,
            saturating_add(now, years(1)),
            saturating_add(now, years(9_000)),
            saturating_add(now, Duration::MAX),
        ];
        let texts = times.map(timestamp);
        assert!(texts.is_sorted() && texts.iter().all(|time| time.len() == 24), "{texts:?}");
        assert!(texts[3] > timestamp(saturating_add(now, years(7_000))));
        assert!(texts.iter().all(|time| parse_time(time).is_ok()));
    }
}
