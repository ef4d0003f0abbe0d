//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

use chrono::{DateTime, Utc};

use super::schedule::{Blackout, InvalidSchedule, ParseOptions, ScheduleWarning, TriggerCounts};

pub use super::JobNotifications as Notices;
pub use super::OutputPlaceholders as OutputNames;
pub use super::OutputRetention as OutputKeep;
pub use super::validate_parameters as judge_parameters;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Job {
    pub fn runs_alone(&self) -> bool { self.may_run_offline() }
    pub fn ticks_in_words(&self) -> String { self.describe_schedule() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Parameter {
    pub fn judge(&self, value: &str) -> Result<(), String> { self.validate(value) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Placement {
    pub fn words(&self) -> Option<String> { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::schedule::Schedule {
    pub fn read<I: IntoIterator<Item: AsRef<str>>>(expressions: I, options: &ParseOptions<'_>) -> Result<Self, InvalidSchedule> { Self::parse_with(expressions, options) }
    pub fn by_hand(zone: chrono_tz::Tz) -> Self { Self::manual(zone) }
    pub fn is_by_hand(&self) -> bool { self.is_manual() }
    pub fn within(self, from: Option<DateTime<Utc>>, until: Option<DateTime<Utc>>) -> Self { self.with_active_period(from, until) }
    pub fn without(self, blackouts: Vec<Blackout>) -> Result<Self, InvalidSchedule> { self.with_blackouts(blackouts) }
    pub fn spent(&self, now: DateTime<Utc>) -> Vec<usize> { self.expired_expressions(now) }
    pub fn passed(&self, after: DateTime<Utc>, through: DateTime<Utc>) -> TriggerCounts { self.count_between(after, through) }
    pub fn words(&self) -> String { self.describe() }
    pub fn cautions(&self, from: DateTime<Utc>) -> Vec<ScheduleWarning> { self.warnings(from) }
    pub fn canon(&self) -> Vec<(&'static str, String)> { self.canonical_form() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::PingUrl {
    pub fn shown(&self) -> String { self.host() }
}
