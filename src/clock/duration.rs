//! Parses the durations that people type, in files, commands and requests alike.

use std::time::Duration;

#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum DurationError {
    #[error(transparent)]
    Syntax(#[from] humantime::DurationError),
    /// `humantime` reads `5M` as five months, but people often type it for minutes.
    #[error("the unit `M` is ambiguous; write `m` for minutes, or `months`")]
    Months,
}

impl DurationError {
    /// Returns the message, which is `expected` for a text that is no duration at all.
    pub(crate) fn explain(&self, expected: &str) -> String {
        match self {
            Self::Syntax(_) => expected.to_owned(),
            Self::Months => self.to_string(),
        }
    }
}

pub(crate) fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let duration = humantime::parse_duration(text)?;
    if text.contains('M') { Err(DurationError::Months) } else { Ok(duration) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_capital_unit_is_ambiguous() {
        for text in ["5M", "5 M", "1h5M", "5M30s"] {
            assert_eq!(parse_duration(text), Err(DurationError::Months), "{text}");
        }
        assert_eq!(parse_duration("5m"), Ok(Duration::from_mins(5)));
        assert!(parse_duration("5months").unwrap() > Duration::from_hours(24 * 150));
    }
}
