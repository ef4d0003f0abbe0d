//! Parses and validates `blackouts`, the periods in which a job is not triggered.

use std::time::Duration;

use super::raw::read_moment;
use super::validation::{Validated, both, locate_error, refuse_quartz_weekdays};
use crate::config::document::{BLACKOUT, Field, InvalidValue, Located, Section, Value};
use crate::config::duration::{Bounds, DAY, SECOND};
use crate::job::Moment;
use crate::job::schedule::{Blackout, InvalidBlackout, LocalBounds, ParseOptions, Usage};

const REMEDY: &str = "Use list entries such as `{ from = \"2027-12-24\", until = \"2027-12-26\" }` or \
                      `{ schedule = \"0 22 * * FRI\", lasts = \"58h\" }`.";

#[derive(Clone, Debug)]
pub enum RawBlackout {
    /// `from` and `until`.
    Between(Located<Moment>, Located<Moment>),
    /// `schedule` and `lasts`.
    Recurring(Located<String>, Located<Duration>),
}

impl RawBlackout {
    pub(super) fn local_bounds(&self) -> LocalBounds {
        match self {
            Self::Between(from, until) => (from.value.local_start(), until.value.local_end()),
            Self::Recurring(..) => (None, None),
        }
    }

    pub(super) fn resolve(&self, reading: &ParseOptions<'_>) -> Validated<Blackout> {
        match self {
            Self::Recurring(expression, lasts) => {
                refuse_quartz_weekdays(std::slice::from_ref(expression))?;
                Blackout::recurring(&expression.value, lasts.value, reading).map_err(|error| {
                    vec![match &error {
                        InvalidBlackout::Start(error) => {
                            expression.location.problem_from(error.explain(&expression.value, reading, Usage::Blackout))
                        }
                        InvalidBlackout::Lasts => lasts.location.problem_from(&error),
                    }]
                })
            }
            Self::Between(raw_from, raw_until) => {
                let from = locate_error(raw_from, raw_from.value.start_in(reading.zone));
                let until = locate_error(raw_until, raw_until.value.end_in(reading.zone));
                let (from, until) = both(from, until)?;
                if from >= until {
                    let remedy = "Swap or correct the two values.";
                    return Err(vec![raw_until.location.problem("This must be later than `from`.", remedy)]);
                }
                Ok(Blackout::between(from, until))
            }
        }
    }
}

pub(super) fn read_blackouts(value: &Value<'_>) -> Result<Vec<Located<RawBlackout>>, InvalidValue> {
    value.tables(&BLACKOUT, REMEDY, read)
}

/// Parses one entry, which must have exactly one of the two pairs of keys.
fn read(section: &mut Section<'_>) -> Option<RawBlackout> {
    let from = section.field("from", read_moment);
    let until = section.field("until", read_moment);
    let schedule = section.field("schedule", Value::string);
    let lasts =
        section.field("lasts", |value| value.duration_within(Bounds::between(SECOND, 366 * DAY).whole_seconds()));
    let is_present = [!from.is_absent(), !until.is_absent(), !schedule.is_absent(), !lasts.is_absent()];
    let message = match is_present {
        [true, true, false, false] | [false, false, true, true] => None,
        [true, false, false, false] => Some("The blackout is missing `until`."),
        [false, true, false, false] => Some("The blackout is missing `from`."),
        [false, false, true, false] => Some("The blackout is missing `lasts`."),
        [false, false, false, true] => Some("The blackout is missing `schedule`."),
        [false, false, false, false] => Some("The blackout is empty."),
        _ => Some("A blackout takes either `from` and `until`, or `schedule` and `lasts`, but not both."),
    };
    if let Some(message) = message {
        section.push(section.location().problem(message, REMEDY));
    }
    match (from, until, schedule, lasts) {
        (Field::Set(from), Field::Set(until), ..) => Some(RawBlackout::Between(from, until)),
        (_, _, Field::Set(schedule), Field::Set(lasts)) => Some(RawBlackout::Recurring(schedule, lasts)),
        _ => None,
    }
}
