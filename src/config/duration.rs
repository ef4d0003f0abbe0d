//! Parses durations such as `"90s"`, `"3m"`, `"24h"`, `"90d"` and `"1h 30m"`.

use std::time::Duration;

use humantime::format_duration;

pub const SECOND: Duration = Duration::from_secs(1);
pub const MINUTE: Duration = Duration::from_secs(60);
pub const HOUR: Duration = Duration::from_secs(60 * 60);
pub const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The upper limit for all keys. It keeps date arithmetic from overflowing.
const MAX: Duration = Duration::from_secs(100 * 366 * 24 * 60 * 60);

#[derive(Debug, PartialEq, thiserror::Error)]
pub enum InvalidDuration {
    #[error("Invalid duration: {0}.")]
    Syntax(#[from] humantime::DurationError),
    /// `humantime` reads `"5M"` as five months, but the author probably meant minutes.
    #[error("The unit \"M\" (months) is not supported. The unit for minutes is \"m\".")]
    Months,
    #[error("The duration must be at least {}.", format_duration(*.0))]
    TooShort(Duration),
    #[error("The duration must be at most 100 years.")]
    TooLong,
}

pub fn parse(text: &str, min: Duration) -> Result<Duration, InvalidDuration> {
    if text.contains('M') {
        return Err(InvalidDuration::Months);
    }
    let duration = humantime::parse_duration(text)?;
    if duration < min {
        return Err(InvalidDuration::TooShort(min));
    }
    if duration > MAX {
        return Err(InvalidDuration::TooLong);
    }
    Ok(duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_common_formats() {
        for (text, seconds) in [("90s", 90), ("3m", 180), ("24h", 86_400), ("90d", 7_776_000), ("1h 30m", 5_400)] {
            assert_eq!(parse(text, Duration::ZERO), Ok(Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn rejects_ambiguous_durations() {
        assert_eq!(parse("5M", Duration::ZERO), Err(InvalidDuration::Months));
        assert!(matches!(parse("30", Duration::ZERO), Err(InvalidDuration::Syntax(_))));
        assert!(matches!(parse("-3s", Duration::ZERO), Err(InvalidDuration::Syntax(_))));
    }

    #[test]
    fn enforces_bounds() {
        let second = Duration::from_secs(1);
        assert_eq!(parse("0s", second), Err(InvalidDuration::TooShort(second)));
        assert_eq!(parse("101 years", second), Err(InvalidDuration::TooLong));
    }
}
