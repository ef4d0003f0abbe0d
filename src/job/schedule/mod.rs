//! Computes the scheduled times (triggers) of a job. Nothing here reads a clock.
//!
//! A [`Schedule`] is a list of cron expressions in one time zone, a fixed interval (`every`), a single time (`at`), or
//! empty (manual). An active period and blackouts can restrict it. A time that several expressions match is one
//! trigger. `docs/schedules.md` describes the syntax.
//!
//! # Semantics
//! - A field is *starred* if it is `?` or starts with `*`, as in `*/2` or `*,5`. If neither day field is starred,
//!   either may match; otherwise both must. This follows crontab(5) and Debian's `cron.c`.
//! - Weekdays 0 and 7 are both Sunday. The week ends at 7, so `1/2` means `1-7/2`, as in crontab(5).
//! - A *gap* is the local times skipped when clocks go forward. A *fold* is the local times repeated when they go
//!   back, in a first and a second *pass*. As in Debian's cron(8), a *fixed-time* expression (neither minute nor hour
//!   starred) runs once at the end of a gap and only in the first pass of a fold. Other expressions run whenever the
//!   local time matches. `dst_gap` and `dst_fold` override these defaults.
//! - Debian applies those rules only to changes under three hours, because it cannot distinguish them from clock
//!   corrections. Zone data is never a correction, so there is no limit here: a job due on a skipped day (Apia,
//!   2011-12-30) runs once at the start of the next day.
//! - *Relative days* (`L`, `L-3`, `LW`, `15W`, `FRI#2`, `FRIL`) are not starred. As in Quartz's `CronExpression`, `15W`
//!   stays within its month, and `31W` skips months without a 31st.
//! - `H` is derived from the job name and the field. As in Jenkins, it is 1 to 28 for the day of month.
//! - Syntax on which dialects disagree is rejected with a suggested rewrite: descending ranges, a step after a name,
//!   `~`, names that are neither complete nor three letters long, and a lone `L` as a weekday.
//!
//! # Structure
//! `expression` parses text and finds matching local times, `dst` converts them to UTC, and `source` combines them.
//! This module then applies the active period and the blackouts. `count`, `describe` and `warnings` work directly on
//! the parsed fields. `advice` translates the syntax of other schedulers for error messages.
//!
//! # Limits
//! Years end at 2100, and holidays are not supported. A schedule keeps the time zone rules that were current when it
//! was created: the host's tzdata or the bundled copy, whichever is newer.

mod advice;
mod blackout;
pub(crate) mod coincidence;
pub(crate) mod collisions;
mod count;
mod describe;
mod dst;
mod error;
mod expression;
mod history;
mod interval;
mod local_times;
mod options;
mod rule_changes;
mod source;
mod spacing;
mod stored;
mod warnings;
mod zone;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, SubsecRound, TimeDelta, Utc};

use super::tzdata::{self, Zone};
use crate::job::Tz;
use blackout::Blackouts;
use interval::{ActivePeriod, Interval};
use source::{CronSet, Every, Source};

pub(crate) use advice::{
    Usage, ambiguous_weekdays, interval_setting, quartz_weekday_warning, quartz_weekdays, translate_calendar,
};
pub use blackout::{Blackout, InvalidBlackout};
pub use count::{TriggerCounts, TriggerSpan};
pub(crate) use describe::join_list;
pub(crate) use error::FieldProblem;
pub use error::InvalidSchedule;
pub(crate) use history::{FormerPeriod, ScheduleHistory};
pub(crate) use local_times::{LocalBounds, LocalTimes};
pub use options::{FoldRule, GapRule, ParseOptions};
pub use source::InvalidEvery;
pub(crate) use warnings::ScheduleWarning;
pub use zone::parse_zone;
pub(crate) use zone::parse_zone_quickly;

/// The times at which a job runs, with their time zone. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    zone: Zone,
    source: Source,
    active: ActivePeriod,
    blackouts: Blackouts,
    local_times: Option<Arc<LocalTimes>>,
    /// Present if the schedule follows the rules of a cluster.
    past: Option<Arc<rule_changes::PastRules>>,
}

/// The search for the next trigger gives up after skipping this many consecutive blackout windows.
const MAX_WINDOWS: usize = 10_000;

/// At most this many blackout windows count as idle time. That is ten weeks of one window a minute.
const MAX_IDLE_WINDOWS: usize = 100_000;

impl Schedule {
    /// Parses one expression. Fails if it is invalid or never matches.
    pub fn parse(expression: &str, zone: Tz) -> Result<Self, InvalidSchedule> {
        Self::parse_all([expression], zone)
    }

    /// Like [`parse_with`](Self::parse_with), using the default options for `zone`.
    pub fn parse_all<I>(expressions: I, zone: Tz) -> Result<Self, InvalidSchedule>
    where
        I: IntoIterator<Item: AsRef<str>>,
    {
        Self::parse_with(expressions, &ParseOptions::in_zone(zone))
    }

    /// Parses the expressions of one job.
    ///
    /// # Errors
    /// Fails if the list is empty, or with the first expression that is invalid or never matches.
    pub fn parse_with<I>(expressions: I, options: &ParseOptions<'_>) -> Result<Self, InvalidSchedule>
    where
        I: IntoIterator<Item: AsRef<str>>,
    {
        Ok(Self::from_source(Source::Cron(CronSet::parse(expressions, options)?), options.zone))
    }

    /// Creates a fixed interval. It counts from the Unix epoch plus `offset`, so restarts and reloads do not shift it.
    /// The zone is used only for display.
    ///
    /// # Errors
    /// Fails unless both are whole seconds, `period` is from 1 second to 100 years, and `offset` is less than `period`.
    pub fn every(period: Duration, offset: Duration, zone: Tz) -> Result<Self, InvalidEvery> {
        Ok(Self::from_source(Source::Every(Every::new(period, offset)?), zone))
    }

    /// Creates a single trigger at `instant`, truncated to whole seconds. The zone is used only for display.
    pub fn at(instant: DateTime<Utc>, zone: Tz) -> Self {
        Self::from_source(Source::At(instant.trunc_subsecs(0)), zone)
    }

    /// Creates a schedule without any triggers. The zone is used only for display.
    pub fn manual(zone: Tz) -> Self {
        Self::from_source(Source::Manual, zone)
    }

    fn from_source(source: Source, zone: Tz) -> Self {
        let (zone, active, blackouts) = (Zone::current(zone), ActivePeriod::default(), Blackouts::default());
        Self { zone, source, active, blackouts, local_times: None, past: None }
    }

    /// Limits the triggers to `from..until`, replacing any previous active period.
    #[must_use]
    pub fn with_active_period(self, from: Option<DateTime<Utc>>, until: Option<DateTime<Utc>>) -> Self {
        let local_times = self.local_times_except(|times| times.window = (None, None));
        Self { active: ActivePeriod { from, until }, local_times, past: None, ..self }
    }

    /// Replaces the blackouts. Set the active period first, because the checks depend on it.
    ///
    /// # Errors
    /// Returns [`InvalidSchedule::DenseBlackout`] if a blackout recurs too often without a gap, and
    /// [`InvalidSchedule::BlackedOut`] if the blackouts cover every trigger.
    pub fn with_blackouts(self, blackouts: Vec<Blackout>) -> Result<Self, InvalidSchedule> {
        let local_times = self.local_times_except(|times| times.blackouts.clear());
        let base = Self { blackouts: Blackouts::default(), local_times, past: None, ..self };
        let has_triggers = |schedule: &Self| schedule.next_after(DateTime::<Utc>::MIN_UTC).is_some();
        let schedule = Self { blackouts: Blackouts::new(blackouts), ..base.clone() };
        match has_triggers(&base) {
            true if schedule.blackouts.is_dense() => Err(InvalidSchedule::DenseBlackout),
            true if !has_triggers(&schedule) => Err(InvalidSchedule::BlackedOut),
            _ => Ok(schedule),
        }
    }

    /// Returns the indexes of the [`expressions`](Self::expressions) that match no time after `now`.
    ///
    /// Such expressions are valid: the passage of time must not invalidate a configuration, and catch-up may still have
    /// to record their past triggers.
    pub fn expired_expressions(&self, now: DateTime<Utc>) -> Vec<usize> {
        source::expired(self.source.expressions(), &self.zone, now)
    }

    /// Returns the time zone of the expressions.
    pub fn zone(&self) -> Tz {
        self.zone.name
    }

    /// Whether the schedule was created by [`manual`](Self::manual).
    pub fn is_manual(&self) -> bool {
        self.source == Source::Manual
    }

    /// Returns the cron expressions as written, if there are any.
    pub fn expressions(&self) -> impl ExactSizeIterator<Item = &str> {
        self.source.expressions().iter().map(|expression| &*expression.text)
    }

    /// Returns the first scheduled time strictly after `after`, if any.
    ///
    /// This typically takes about a microsecond. The search is bounded: it ends with the year 2100 or after skipping
    /// 10,000 blackout windows.
    pub fn next_after(&self, mut after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        for period in self.periods() {
            if after < period.through {
                match period.schedule.next_after(after) {
                    Some(next) if next <= period.through => return Some(next),
                    _ => after = period.through,
                }
            }
        }
        self.next_under_current_rules(after)
    }

    fn next_under_current_rules(&self, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let mut after = self.active.search_start(after);
        for _ in 0..MAX_WINDOWS {
            let next = self.source.next_after(&self.zone, after)?;
            if self.active.until.is_some_and(|until| next >= until) {
                return None;
            }
            match self.blackouts.end_at(next) {
                None => return Some(next),
                // The end is exclusive, so it can be a trigger.
                Some(end) => after = end - TimeDelta::nanoseconds(1),
            }
        }
        None
    }

    /// Counts the triggers in `(after, through]` without enumerating them. A year of per-second triggers takes well
    /// under a millisecond.
    ///
    /// The result is exact unless the range contains tens of thousands of blackout windows.
    pub fn count_between(&self, mut after: DateTime<Utc>, through: DateTime<Utc>) -> TriggerCounts {
        let mut earlier = TriggerCounts::default();
        for period in self.periods() {
            earlier = earlier.followed_by(period.schedule.count_between(after, through.min(period.through)));
            after = after.max(period.through);
        }
        let interval = Interval::between(after, through).intersect(self.active.interval());
        earlier.followed_by(count::count_triggers(&self.source, &self.zone, &self.blackouts, interval))
    }

    /// Returns the scheduled times within a period, in order.
    pub(crate) fn times_within(&self, within: Range<DateTime<Utc>>) -> impl Iterator<Item = DateTime<Utc>> {
        let first = self.next_after(within.start - TimeDelta::nanoseconds(1));
        std::iter::successors(first, |at| self.next_after(*at)).take_while(move |at| *at < within.end)
    }

    /// Returns the time of a schedule that was created by [`at`](Self::at), unless it is blacked out or inactive.
    pub(crate) fn only_time(&self) -> Option<DateTime<Utc>> {
        matches!(self.source, Source::At(_)).then(|| self.next_after(interval::MIN_TIME)).flatten()
    }

    /// Returns the parts of `within` that are outside the active period or in a blackout. They may overlap or be empty.
    pub(crate) fn idle_periods(&self, within: Range<DateTime<Utc>>) -> Vec<Range<DateTime<Utc>>> {
        let (start, end) = (within.start, within.end);
        let mut periods = self.blackout_periods(within);
        periods.extend(self.active.from.map(|from| start..from.min(end)));
        periods.extend(self.active.until.map(|until| until.max(start)..end));
        periods
    }

    /// Returns when the blackout ends that contains `at`. Another one may follow at once.
    pub(crate) fn blackout_end(&self, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.blackouts.end_at(at)
    }

    /// Returns the parts of `within` that are in a blackout.
    pub(crate) fn blackout_periods(&self, within: Range<DateTime<Utc>>) -> Vec<Range<DateTime<Utc>>> {
        let (mut periods, mut next, end) = (Vec::new(), Some(within.start), within.end);
        while let Some(at) = next.filter(|at| *at < end && periods.len() < MAX_IDLE_WINDOWS) {
            let window_end = self.blackouts.end_at(at);
            periods.extend(window_end.map(|until| at..until.min(end)));
            next = window_end.or_else(|| self.blackouts.next_start(at));
        }
        periods
    }

    /// Returns the key-value pairs that determine the triggers, for use in digests. Schedules with equal pairs have the
    /// same triggers.
    ///
    /// The result does not depend on any time zone rules: local times appear as if they were in UTC, and a last pair says
    /// which those are.
    pub fn canonical_form(&self) -> Vec<(&'static str, String)> {
        if let Some(times) = &self.local_times {
            let as_utc = Zone { name: self.zone.name, offsets: tzdata::installed(Tz::UTC).offsets };
            let mut pairs = Self { local_times: None, ..self.with_rules(&as_utc) }.canonical_form();
            pairs.push((stored::LOCAL_TIMES, serde_json::json!([self.zone.name.name(), **times]).to_string()));
            return pairs;
        }
        let mut pairs = self.source.canonical_form(self.zone.name);
        let bounds = [("active_from", self.active.from), ("active_until", self.active.until)];
        pairs.extend(bounds.into_iter().filter_map(|(name, bound)| Some((name, rfc3339(bound?)))));
        pairs.extend(self.blackouts.canonical_form());
        pairs
    }
}

fn rfc3339(instant: DateTime<Utc>) -> String {
    instant.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            Source::Cron(_) => {
                write!(f, "{} ({})", self.expressions().collect::<Vec<_>>().join(" and "), self.zone.name)
            }
            Source::Every(every) if every.offset == 0 => write!(f, "every {}s", every.period),
            Source::Every(every) => write!(f, "every {}s, offset {}s", every.period, every.offset),
            Source::At(instant) => write!(f, "at {}", rfc3339(*instant)),
            Source::Manual => f.write_str("manual"),
        }
    }
}
