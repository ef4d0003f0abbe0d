//! The `expect_duration` key.

use std::time::Duration;

use crate::config::document::{EXPECT_DURATION, Field, InvalidValue, Section, Value};
use crate::job::ExpectedDuration;

const REMEDY: &str = "Use a value such as `expect_duration = { min = \"1m\", max = \"2h\" }`.";

/// `None` is written as `{}`, which overrides a value in `[defaults]`.
pub type RawExpectedDuration = Field<Option<ExpectedDuration>>;

pub fn read_expect_duration(value: &Value<'_>) -> Result<Option<ExpectedDuration>, InvalidValue> {
    let read = |section: &mut Section<'_>| ExpectedDuration {
        min: section.field("min", |value| value.duration(Duration::from_millis(1))).value(),
        max: section.field("max", |value| value.duration(Duration::from_secs(1))).value(),
    };
    match value.record(&EXPECT_DURATION, REMEDY, read)? {
        ExpectedDuration { min: None, max: None } => Ok(None),
        ExpectedDuration { min: Some(min), max: Some(max) } if min >= max => {
            Err(value.reject("`min` must be less than `max`, or every run would cause an alert.", REMEDY))
        }
        expected => Ok(Some(expected)),
    }
}
