//! The parse stage for the schedule keys.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{Datelike, Timelike};

use super::blackouts::{RawBlackout, read_blackouts};
use crate::config::document::{Field, InvalidValue, Located, Section, Value, key, key_group};
use crate::config::duration::SECOND;
use crate::job::schedule::{FoldRule, GapRule, parse_zone};
use crate::job::{JobName, Moment, Tz};

/// The range that schedule arithmetic supports.
const YEARS: std::ops::RangeInclusive<i32> = 1970..=2100;

const GAPS: [(&str, GapRule); 2] = [("run", GapRule::Run), ("skip", GapRule::Skip)];
const FOLDS: [(&str, FoldRule); 3] =
    [("first", FoldRule::First), ("second", FoldRule::Second), ("both", FoldRule::Both)];

key_group! {
    pub struct RawSchedule {
        /// Whichever of `schedule`, `every`, `at` and `after` is set.
        pub trigger: Field<TriggerKey> = read_trigger,
        pub offset: Field<Duration> = key("offset", |value| value.whole_seconds(Duration::ZERO)),
        pub timezone: Field<Tz> = key("timezone", read_zone),
        pub dst_gap: Field<GapRule> = key("dst_gap", |value| value.keyword(&GAPS)),
        pub dst_fold: Field<FoldRule> = key("dst_fold", |value| value.keyword(&FOLDS)),
        pub splay: Field<Duration> = key("splay", |value| value.whole_seconds(Duration::ZERO)),
        pub active_from: Field<Moment> = key("active_from", read_moment),
        pub active_until: Field<Moment> = key("active_until", read_moment),
        pub blackouts: Field<Vec<Located<RawBlackout>>> = key("blackouts", read_blackouts),
    }
}

/// What triggers a job.
#[derive(Clone, Debug)]
pub enum TriggerKey {
    /// `schedule`. An empty list declares that the job runs only manually.
    Expressions(Vec<Located<String>>),
    Every(Duration),
    At(Moment),
    /// Never empty.
    After(Vec<Located<JobName>>),
}

impl RawSchedule {
    pub fn upstream(&self) -> &[Located<JobName>] {
        match &self.trigger {
            Field::Set(Located { value: TriggerKey::After(names), .. }) => names,
            _ => &[],
        }
    }

    /// Returns `false` for a job that runs only manually or after other jobs, and `None` if the trigger key is invalid.
    pub fn has_scheduled_times(&self) -> Option<bool> {
        match self.trigger.located().map(|trigger| &trigger.value) {
            None if self.trigger.is_invalid() => None,
            None | Some(TriggerKey::After(_)) => Some(false),
            Some(TriggerKey::Expressions(expressions)) => Some(!expressions.is_empty()),
            Some(TriggerKey::Every(_) | TriggerKey::At(_)) => Some(true),
        }
    }
}

pub fn read_zone(value: &Value<'_>) -> Result<Tz, InvalidValue> {
    parse_zone(&value.string()?).map_err(|error| value.location.problem_from(error).into())
}

/// Parses `schedule`, `every`, `at` and `after`, which are mutually exclusive.
fn read_trigger(section: &mut Section<'_>) -> Field<TriggerKey> {
    let schedule = section.field("schedule", |value| value.one_or_more(Value::string).map(TriggerKey::Expressions));
    let every = section.field("every", |value| value.whole_seconds(SECOND).map(TriggerKey::Every));
    // Messages list the keys in the order in which they are first read, and `offset` belongs next to `every`.
    section.field("offset", |_| Ok(()));
    let at = section.field("at", |value| read_moment(value).map(TriggerKey::At));
    let after = section.field("after", |value| read_names(value).map(TriggerKey::After));
    let found = [("schedule", schedule), ("every", every), ("at", at), ("after", after)];
    let mut present = found.into_iter().filter(|(_, field)| !field.is_absent());
    let Some((key, first)) = present.next() else { return Field::Absent };
    let others: Vec<_> = present.collect();
    for (_, other) in &others {
        if let (Some(first), Some(other)) = (first.located(), other.located()) {
            let message =
                format!("This key cannot be combined with `{key}` ({}).", first.location.relative_to(&other.location));
            section.push(other.location.problem(message, "Remove one of them.").cross_key());
        }
    }
    if others.is_empty() { first } else { Field::Invalid }
}

fn read_names(value: &Value<'_>) -> Result<Vec<Located<JobName>>, InvalidValue> {
    let names = value.one_or_more(|name| name.checked(JobName::new))?;
    if names.is_empty() {
        let remedy = "Use `after = \"JOB\"`, or `schedule = []` for a job that runs only manually.";
        return Err(value.reject("The list is empty.", remedy));
    }
    let mut seen = BTreeSet::new();
    let duplicates = names.iter().filter(|name| !seen.insert(&name.value));
    let problems: Vec<_> =
        duplicates.map(|name| name.location.problem("This job is listed twice.", "Remove the duplicate.")).collect();
    if problems.is_empty() { Ok(names) } else { Err(InvalidValue(problems)) }
}

pub(super) fn read_moment(value: &Value<'_>) -> Result<Moment, InvalidValue> {
    let moment = value.moment()?;
    let (year, nanosecond) = match moment {
        Moment::Instant(at) => (at.year(), at.nanosecond()),
        Moment::Local(local) => (local.year(), local.nanosecond()),
        Moment::Day(day) => (day.year(), 0),
    };
    if !YEARS.contains(&year) {
        let remedy = format!("Use a year from {} to {}, or remove the key.", YEARS.start(), YEARS.end());
        return Err(value.reject("The year is out of range.", remedy));
    }
    if nanosecond > 0 {
        return Err(value.reject("Fractional seconds are not supported.", "Use whole seconds."));
    }
    Ok(moment)
}
