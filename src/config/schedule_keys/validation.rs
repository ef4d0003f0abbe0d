//! The validation stage for the schedule keys: builds a job's [`Schedule`].

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::cache::ScheduleCache;
use super::raw::{RawSchedule, TriggerKey};
use crate::config::document::{InvalidValue, Located, all};
use crate::config::problem::Problem;
use crate::job::schedule::{Blackout, InvalidEvery, LocalTimes, ParseOptions, Schedule, Usage, ambiguous_weekdays};
use crate::job::{JobName, Tz};

/// How many periods are sampled. With just one, hosts that load an uneven schedule (`0 9,10 * * *`) at different times
/// of day would disagree about its shortest period.
const SAMPLED_PERIODS: usize = 8;
pub const SCHEDULE_KEYS: &str = "`schedule`, `every` or `at`";

/// The list of problems is empty if the cause has already been reported.
pub(super) type Validated<T> = Result<T, Vec<Problem>>;
/// The inclusive start and exclusive end of a job's active window.
type Bounds = (Option<DateTime<Utc>>, Option<DateTime<Utc>>);

pub struct ScheduleBuilder<'a> {
    pub job: &'a JobName,
    /// The keys in the job's own table.
    pub own: &'a RawSchedule,
    /// `own` merged with `[defaults]`.
    pub keys: &'a RawSchedule,
    pub zone: Tz,
    pub cache: &'a ScheduleCache,
}

impl ScheduleBuilder<'_> {
    pub fn build(&self) -> Validated<Schedule> {
        let Some(has_scheduled_times) = self.keys.has_scheduled_times() else { return Err(Vec::new()) };
        let problems = self.ineffective_keys(has_scheduled_times);
        let effective = if problems.is_empty() { Ok(()) } else { Err(problems) };
        let Some(trigger) = self.keys.trigger.located().filter(|_| has_scheduled_times) else {
            return effective.map(|()| Schedule::manual(self.zone));
        };
        let (((), schedule), ((from, until), blackouts)) =
            both(both(effective, self.unbounded(trigger)), both(self.bounds(), self.blackouts()))?;
        let schedule = self.apply_blackouts(schedule.with_active_period(from, until), blackouts)?;
        if let Some(window) = self.keys.active_until.located().or(self.keys.active_from.located())
            && schedule.next_after(DateTime::<Utc>::MIN_UTC).is_none()
        {
            let message = "The job has no scheduled time between `active_from` and `active_until`, so it never runs.";
            return Err(vec![window.location.problem(message, "Widen the range, or remove these keys.").cross_key()]);
        }
        Ok(schedule.with_local_times(self.local_times(&trigger.value)))
    }

    fn local_times(&self, trigger: &TriggerKey) -> LocalTimes {
        let (from, until) = (self.keys.active_from.located(), self.keys.active_until.located());
        let blackouts = self.keys.blackouts.located().into_iter().flat_map(|all| &all.value);
        LocalTimes {
            at: if let TriggerKey::At(moment) = trigger { moment.local_start() } else { None },
            window: (from.and_then(|it| it.value.local_start()), until.and_then(|it| it.value.local_end())),
            blackouts: blackouts.map(|blackout| blackout.value.local_bounds()).collect(),
        }
    }

    fn apply_blackouts(&self, schedule: Schedule, blackouts: Vec<Blackout>) -> Validated<Schedule> {
        let Some(key) = self.keys.blackouts.located().filter(|key| !key.value.is_empty()) else { return Ok(schedule) };
        locate_error(key, schedule.with_blackouts(blackouts))
    }

    /// Rejects the job's own keys that have no effect with its kind of trigger.
    fn ineffective_keys(&self, has_scheduled_times: bool) -> Vec<Problem> {
        let trigger = self.keys.trigger.located().map(|trigger| &trigger.value);
        let has_expressions = has_scheduled_times && matches!(trigger, Some(TriggerKey::Expressions(_)));
        let own = self.own;
        let mut problems = Vec::new();
        if !matches!(trigger, Some(TriggerKey::Every(_))) {
            problems.extend(own.offset.ineffective_without("offset", "`every`"));
        }
        if !has_expressions {
            problems.extend(own.dst_gap.ineffective_without("dst_gap", "`schedule`"));
            problems.extend(own.dst_fold.ineffective_without("dst_fold", "`schedule`"));
        }
        if !has_scheduled_times {
            problems.extend(own.splay.ineffective_without("splay", SCHEDULE_KEYS));
            problems.extend(own.active_from.ineffective_without("active_from", SCHEDULE_KEYS));
            problems.extend(own.active_until.ineffective_without("active_until", SCHEDULE_KEYS));
            problems.extend(own.blackouts.ineffective_without("blackouts", SCHEDULE_KEYS));
        }
        problems
    }

    /// Builds the schedule without its active window and blackouts.
    fn unbounded(&self, trigger: &Located<TriggerKey>) -> Validated<Schedule> {
        match &trigger.value {
            TriggerKey::Expressions(expressions) => self.crontab(expressions),
            TriggerKey::Every(period) => self.every(trigger, *period),
            TriggerKey::At(moment) => Ok(Schedule::at(locate_error(trigger, moment.start_in(self.zone))?, self.zone)),
            TriggerKey::After(_) => Ok(Schedule::manual(self.zone)),
        }
    }

    /// Parses all expressions together, which almost always succeeds. On failure, parses them one by one to report each
    /// error at its own location.
    fn crontab(&self, expressions: &[Located<String>]) -> Validated<Schedule> {
        let reading = self.reading();
        let texts = expressions.iter().map(|expression| expression.value.as_str());
        let error = match self.cache.read(texts, &reading) {
            Ok(schedule) => return refuse_quartz_weekdays(expressions).map(|()| schedule),
            Err(error) => error,
        };
        let each = expressions.iter().filter_map(|expression| {
            let error = Schedule::parse_with([expression.value.as_str()], &reading).err()?;
            Some(expression.location.problem_from(error.explain(&expression.value, &reading, Usage::Schedule)))
        });
        let mut problems: Vec<Problem> = each.collect();
        if problems.is_empty() {
            problems.extend(expressions.first().map(|first| first.location.problem_from(error)));
        }
        Err(problems)
    }

    fn every(&self, trigger: &Located<TriggerKey>, period: Duration) -> Validated<Schedule> {
        if self.keys.offset.is_invalid() {
            return Err(Vec::new());
        }
        let offset = self.keys.offset.value_or(Duration::ZERO);
        Schedule::every(period, offset, self.zone).map_err(|error| {
            let concerns_offset = matches!(error, InvalidEvery::Offset | InvalidEvery::OffsetTooLong { .. });
            let problem = match self.keys.offset.located().filter(|_| concerns_offset) {
                Some(offset) => offset.location.problem_from(error).cross_key(),
                None => trigger.location.problem_from(error),
            };
            vec![problem]
        })
    }

    fn bounds(&self) -> Validated<Bounds> {
        let (from, until) = (self.keys.active_from.located(), self.keys.active_until.located());
        let start = from.map(|from| locate_error(from, from.value.start_in(self.zone))).transpose();
        let end = until.map(|until| locate_error(until, until.value.end_in(self.zone))).transpose();
        let (start, end) = both(start, end)?;
        if let (Some(from), Some(until)) = (from, until)
            && start >= end
        {
            let line = from.location.relative_to(&until.location);
            let message = format!("This must be later than `active_from` ({line}).");
            return Err(vec![until.location.problem(message, "Swap the two values, or remove one.").cross_key()]);
        }
        Ok((start, end))
    }

    fn blackouts(&self) -> Validated<Vec<Blackout>> {
        let Some(key) = self.keys.blackouts.located() else { return Ok(Vec::new()) };
        // `dst_gap` and `dst_fold` apply to triggers, not to blackouts.
        let reading = ParseOptions { job: Some(self.job), ..ParseOptions::in_zone(self.zone) };
        all(key.value.iter().map(|blackout| blackout.value.resolve(&reading).map_err(InvalidValue)))
            .map_err(|invalid| invalid.0)
    }

    fn reading(&self) -> ParseOptions<'_> {
        ParseOptions {
            zone: self.zone,
            job: Some(self.job),
            gap: self.keys.dst_gap.value(),
            fold: self.keys.dst_fold.value(),
        }
    }
}

pub(super) fn refuse_quartz_weekdays(expressions: &[Located<String>]) -> Validated<()> {
    let problem = |it: &Located<String>| Some(it.location.problem_from(ambiguous_weekdays(&it.value)?));
    let problems = Vec::from_iter(expressions.iter().filter_map(problem));
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// Returns both values, or the problems of both results.
pub(super) fn both<A, B>(a: Validated<A>, b: Validated<B>) -> Validated<(A, B)> {
    match (a, b) {
        (Ok(a), Ok(b)) => Ok((a, b)),
        (a, b) => Err([a.err(), b.err()].into_iter().flatten().flatten().collect()),
    }
}

/// Reports an error at the location of `key`.
pub(super) fn locate_error<K, T>(key: &Located<K>, result: Result<T, impl ToString>) -> Validated<T> {
    result.map_err(|error| vec![key.location.problem_from(error)])
}

/// Returns the intervals between the next few triggers. Empty if at most one trigger remains.
pub fn periods(schedule: &Schedule, from: DateTime<Utc>) -> impl Iterator<Item = Duration> {
    let mut before = schedule.next_after(from);
    let periods = std::iter::from_fn(move || {
        let at = before?;
        before = schedule.next_after(at);
        (before? - at).to_std().ok()
    });
    periods.take(SAMPLED_PERIODS)
}
