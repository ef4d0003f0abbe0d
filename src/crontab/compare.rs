//! Compares the run times of an entry in Debian cron or supercronic ("old") with those of its job in cronlatch ("new").
//!
//! Supercronic's times are those at which the local clock matches. Its handling of clock changes is not simulated.

use std::collections::HashMap;
use std::rc::Rc;

use chrono::{DateTime, TimeDelta, Utc};

use super::generate::GeneratedJob;
use super::simulator::CronSimulator;
use crate::job::Tz;
use crate::job::schedule::Schedule;

/// The period to compare. `from` is exclusive and `until` is inclusive.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub from: DateTime<Utc>,
    pub until: DateTime<Utc>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Starts {
    pub count: usize,
    /// The earliest start times.
    pub first: Vec<DateTime<Utc>>,
}

/// The scheduled times at which one scheduler starts the job more often than the other, for the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    pub cause: String,
    pub more_in: Scheduler,
    pub count: usize,
    /// The earliest of these times, each with its number of extra runs.
    pub first: Vec<(DateTime<Utc>, usize)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scheduler {
    Cron,
    Cronlatch,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Comparison {
    pub old: Starts,
    pub new: Starts,
    pub differences: Vec<Difference>,
}

const MAX_LISTED_STARTS: usize = 3;
const MAX_LISTED_DIFFERENCES: usize = 5;

#[derive(Debug)]
pub(super) struct Comparator {
    /// Debian cron schedules every entry in the host's time zone.
    host: Tz,
    span: Span,
    simulators: HashMap<Tz, CronSimulator>,
    /// Results by time fields and zone. Jobs that run every minute are common and are the slowest to compare.
    cache: HashMap<(String, Tz), Rc<Comparison>>,
}

impl Comparator {
    pub(super) fn new(host: Tz, span: Span) -> Self {
        Self { host, span, simulators: HashMap::new(), cache: HashMap::new() }
    }

    /// Compares the times at which cron runs the job's entry with the times of `schedule`.
    pub(super) fn compare(&mut self, job: &GeneratedJob, schedule: &Schedule) -> Rc<Comparison> {
        let Self { host, span, .. } = *self;
        let comparison = self.cache.entry((job.spec.original.clone(), job.zone)).or_insert_with(|| {
            // Unlike Debian cron, supercronic supports `CRON_TZ`.
            let zone = if job.spec.is_supercronic { job.zone } else { host };
            // The minute that contains the start of the span can have later seconds.
            let simulate = || CronSimulator::run(zone, span.from - TimeDelta::minutes(1), span.until);
            let simulator = self.simulators.entry(zone).or_insert_with(simulate);
            let times = job.spec.cron_times();
            let seconds = times.seconds();
            if seconds.len() > 1
                && let Some(starts) = equal_starts(simulator.starts(times), &seconds, schedule, span)
            {
                return Rc::new(Comparison { old: starts.clone(), new: starts, differences: Vec::new() });
            }
            let old = simulator.starts(times).flat_map(|minute| span.seconds_of(minute, &seconds));
            Rc::new(compare_each(old, schedule, span, |old_runs, new_runs| cause(job, host, old_runs, new_runs)))
        });
        Rc::clone(comparison)
    }
}

impl Span {
    /// Returns the given seconds of a minute that are within the span.
    fn seconds_of(self, minute: DateTime<Utc>, seconds: &[i64]) -> impl Iterator<Item = DateTime<Utc>> {
        let times = seconds.iter().map(move |second| minute + TimeDelta::seconds(*second));
        times.filter(move |at| self.from < *at && *at <= self.until)
    }

    fn next_start(self, schedule: &Schedule, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        schedule.next_after(after).filter(|at| *at <= self.until)
    }
}

/// Compares every start time. `cause` receives the old and new number of runs at a time where they differ.
fn compare_each(
    old: impl Iterator<Item = DateTime<Utc>>,
    schedule: &Schedule,
    span: Span,
    cause: impl Fn(usize, usize) -> String,
) -> Comparison {
    let new = std::iter::successors(span.next_start(schedule, span.from), |at| span.next_start(schedule, *at));
    let (mut old, mut new) = (old.peekable(), new.peekable());
    let mut comparison = Comparison::default();
    while let Some(at) = old.peek().into_iter().chain(new.peek()).min().copied() {
        let old_runs = std::iter::from_fn(|| old.next_if_eq(&at)).count();
        let new_runs = std::iter::from_fn(|| new.next_if_eq(&at)).count();
        comparison.old.add(at, old_runs);
        comparison.new.add(at, new_runs);
        if old_runs != new_runs {
            comparison.add_difference(at, old_runs, new_runs, cause(old_runs, new_runs));
        }
    }
    comparison
}

/// Returns the start times if `schedule` has exactly the given `seconds` of the given `minutes`.
///
/// A month has up to 2.7 million such times. A cron expression matches the same seconds in each of its minutes, so it
/// is enough to compare every time in the first minutes, the first time of every other minute, and the totals.
fn equal_starts(
    minutes: impl Iterator<Item = DateTime<Utc>>,
    seconds: &[i64],
    schedule: &Schedule,
    span: Span,
) -> Option<Starts> {
    let (first, last) = (TimeDelta::seconds(*seconds.first()?), TimeDelta::seconds(*seconds.last()?));
    let (mut starts, mut after) = (Starts::default(), span.from);
    for (index, minute) in minutes.enumerate() {
        if index >= MAX_LISTED_STARTS && minute + last <= span.until {
            span.next_start(schedule, after).filter(|next| *next == minute + first)?;
            starts.count += seconds.len();
            after = minute + last;
            continue;
        }
        for at in span.seconds_of(minute, seconds) {
            after = span.next_start(schedule, after).filter(|next| *next == at)?;
            starts.add(at, 1);
        }
    }
    let total = schedule.count_between(span.from, span.until).live.map_or(0, |live| live.count);
    (span.next_start(schedule, after).is_none() && usize::try_from(total) == Ok(starts.count)).then_some(starts)
}

impl Starts {
    fn add(&mut self, at: DateTime<Utc>, times: usize) {
        self.count += times;
        let remaining = MAX_LISTED_STARTS - self.first.len();
        self.first.extend(std::iter::repeat_n(at, times.min(remaining)));
    }
}

impl Comparison {
    fn add_difference(&mut self, at: DateTime<Utc>, old_runs: usize, new_runs: usize, cause: String) {
        let more_in = if old_runs > new_runs { Scheduler::Cron } else { Scheduler::Cronlatch };
        let existing =
            self.differences.iter().position(|existing| existing.more_in == more_in && existing.cause == cause);
        let index = existing.unwrap_or_else(|| {
            self.differences.push(Difference { cause, more_in, count: 0, first: Vec::new() });
            self.differences.len() - 1
        });
        let difference = &mut self.differences[index];
        difference.count += 1;
        if difference.first.len() < MAX_LISTED_DIFFERENCES {
            difference.first.push((at, old_runs.abs_diff(new_runs)));
        }
    }
}

impl Scheduler {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Cron => "cron",
            Self::Cronlatch => "cronlatch",
        }
    }
}

/// Explains a difference. Time zones and misread fields are checked first because they affect any date. The only other
/// cause is a clock change.
fn cause(job: &GeneratedJob, host: Tz, old_runs: usize, new_runs: usize) -> String {
    if job.spec.is_supercronic {
        return "The clocks skip or repeat this time. The old times are those that the local clock shows; cronlatch \
                runs the job once. Set `dst_gap` and `dst_fold` to change this."
            .to_owned();
    }
    if job.zone != host {
        return format!("Debian's cron ignores `CRON_TZ` and uses the host's time zone ({host}).");
    }
    if let Some(explanation) = job.spec.misinterpretation() {
        return explanation;
    }
    if old_runs > 0 && new_runs > 0 {
        "When the clocks go forward, cron runs the job once for each skipped time. cronlatch runs it only once.".into()
    } else {
        "The clocks change by more than three hours, which cron treats as a clock correction.".into()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;
    use proptest::sample::select;

    use super::super::times::TimeSpec;
    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().unwrap_or_else(|error| panic!("{text:?}: {error}"))
    }

    fn compare(line: &str, zone: Tz, host: Tz, from: DateTime<Utc>, days: i64) -> Rc<Comparison> {
        let spec = match line.split(' ').collect::<Vec<_>>()[..] {
            [second, a, b, c, d, e, year] => TimeSpec::parse_supercronic(Some(second), [a, b, c, d, e], year).unwrap(),
            ref tokens => TimeSpec::parse(tokens.try_into().unwrap()).unwrap(),
        };
        let schedule = Schedule::parse(&spec.normalized, zone).unwrap();
        let job = GeneratedJob { name: "a".to_owned(), toml: String::new(), values: 0, zone, spec };
        Comparator::new(host, Span { from, until: from + TimeDelta::days(days) }).compare(&job, &schedule)
    }

    fn only_difference(comparison: &Comparison) -> (Scheduler, usize, &str) {
        let [difference] = &comparison.differences[..] else { panic!("{comparison:?}") };
        (difference.more_in, difference.count, &difference.cause)
    }

    const BERLIN: Tz = Tz::named("Europe/Berlin");

    #[test]
    fn an_ordinary_month_has_no_differences() {
        let found = compare("15 2 * * 1-5", BERLIN, BERLIN, at("2026-12-02T00:00:00Z"), 31);
        assert_eq!((found.old.count, &found.old), (23, &found.new));
        assert_eq!(found.old.first, ["2026-12-02T01:15:00Z", "2026-12-03T01:15:00Z", "2026-12-04T01:15:00Z"].map(at));
        assert_eq!(found.differences, []);
    }

    #[test]
    fn cron_runs_each_skipped_time_but_cronlatch_runs_once() {
        let found = compare("*/5 3 * * *", BERLIN, BERLIN, at("2027-03-20T00:00:00Z"), 10);
        assert_eq!(found.differences, []);
        let found = compare("0,20,40 2 * * *", BERLIN, BERLIN, at("2027-03-20T00:00:00Z"), 10);
        let (more_in, count, cause) = only_difference(&found);
        assert_eq!(
            (more_in, count, found.differences[0].first[0]),
            (Scheduler::Cron, 1, (at("2027-03-28T01:00:00Z"), 2))
        );
        assert!(cause.contains("runs it only once"), "{cause}");
    }

    #[test]
    fn explains_each_kind_of_difference() {
        let found =
            compare("0 9 * * *", Tz::named("Pacific/Apia"), Tz::named("Pacific/Apia"), at("2011-12-20T00:00:00Z"), 20);
        assert!(
            matches!(only_difference(&found), (Scheduler::Cronlatch, 1, cause) if cause.contains("more than three hours")),
            "{found:?}"
        );
        let found = compare("0 22-2 * * *", BERLIN, BERLIN, at("2026-12-02T12:00:00Z"), 1);
        assert!(
            matches!(only_difference(&found), (Scheduler::Cronlatch, 5, cause) if cause.contains("backward range")),
            "{found:?}"
        );
        let found = compare("0 9 * * *", Tz::named("Asia/Tokyo"), BERLIN, at("2026-12-02T12:00:00Z"), 7);
        assert!(found.differences.iter().all(|difference| difference.cause.contains("CRON_TZ")), "{found:?}");
        assert_eq!(found.differences.iter().map(|difference| difference.count).sum::<usize>(), 14);
    }

    #[test]
    fn the_cache_distinguishes_time_zones() {
        let from = at("2026-12-02T12:00:00Z");
        let mut comparator = Comparator::new(BERLIN, Span { from, until: from + TimeDelta::days(2) });
        for (zone, differences) in [(BERLIN, 0), (Tz::named("Asia/Tokyo"), 2), (BERLIN, 0)] {
            let spec = TimeSpec::parse(["0", "9", "*", "*", "*"]).unwrap();
            let schedule = Schedule::parse(&spec.normalized, zone).unwrap();
            let job = GeneratedJob { name: "a".to_owned(), toml: String::new(), values: 0, zone, spec };
            assert_eq!(comparator.compare(&job, &schedule).differences.len(), differences, "{zone}");
        }
    }

    #[test]
    fn relative_days_years_and_seconds_agree_with_the_schedule() {
        let from = at("2026-12-31T08:00:15Z");
        let mut comparator = Comparator::new(Tz::UTC, Span { from, until: from + TimeDelta::days(400) });
        for (second, day, weekday, year, count) in [
            ("0", "L", "*", "*", 13),
            ("30", "L-3,LW", "*", "2027", 24),
            ("10,20", "1W,15W,28W,31W", "*", "2027", 86),
            ("0", "*", "Friday#2,0L", "2028/2", 2),
            ("*/20", "*/16", "MON#1", "2020-2027", 99),
        ] {
            let spec = TimeSpec::parse_supercronic(Some(second), ["0", "8", day, "*", weekday], year).unwrap();
            let schedule = Schedule::parse(&spec.normalized, BERLIN).unwrap();
            let job = GeneratedJob { name: "a".to_owned(), toml: String::new(), values: 0, zone: BERLIN, spec };
            let found = comparator.compare(&job, &schedule);
            assert_eq!((&found.differences[..], found.old.count), (&[][..], count), "{}", job.spec.original);
        }
    }

    #[test]
    fn comparing_by_minute_agrees_with_comparing_every_second() {
        let span = Span { from: at("2027-01-01T00:00:25Z"), until: at("2027-01-01T00:20:25Z") };
        let minutes = || (0..=20).map(|minute| at("2027-01-01T00:00:00Z") + TimeDelta::minutes(minute));
        let seconds = [0, 20, 40];
        for (expression, is_equal) in [
            ("*/20 * * * * *", true),
            ("*/10 * * * * *", false),
            ("0,21,40 * * * * *", false),
            ("*/20 0-10,12-59 * * * *", false),
        ] {
            let schedule = Schedule::parse(expression, Tz::UTC).unwrap();
            let old = minutes().flat_map(|minute| span.seconds_of(minute, &seconds));
            let each = compare_each(old, &schedule, span, |_, _| String::new());
            assert_eq!(each.differences.is_empty(), is_equal, "{expression}");
            assert_eq!(
                equal_starts(minutes(), &seconds, &schedule, span),
                is_equal.then_some(each.new),
                "{expression}"
            );
        }
    }

    #[test]
    fn supercronic_times_in_a_gap_are_reported() {
        let from = at("2027-03-27T12:00:00Z");
        assert_eq!(compare("*/20 0 * * * * *", BERLIN, BERLIN, from, 1).differences, []);
        let found = compare("10,20 30 2 * * * *", BERLIN, BERLIN, from, 2);
        assert_matches!(only_difference(&found), (Scheduler::Cronlatch, 1, cause) if cause.contains("dst_gap"));
    }

    fn field(min: u32, max: u32) -> impl Strategy<Value = String> {
        let range = (min..=max, min..=max).prop_map(|(a, b)| format!("{}-{}", a.min(b), a.max(b)));
        let item = prop_oneof![3 => (min..=max).prop_map(|value| value.to_string()), 1 => range];
        prop_oneof![
            2 => Just("*".to_owned()),
            1 => (2_u32..20).prop_map(|step| format!("*/{step}")),
            3 => prop::collection::vec(item, 1..4).prop_map(|items| items.join(",")),
        ]
    }

    /// Times shortly before clock changes of up to two hours.
    const CHANGES: [(Tz, &str); 10] = [
        (BERLIN, "2027-03-27T00:30:00Z"),
        (BERLIN, "2026-10-24T00:30:00Z"),
        (Tz::named("America/New_York"), "2027-03-13T07:00:00Z"),
        (Tz::named("America/New_York"), "2026-10-31T05:30:00Z"),
        (Tz::named("America/Santiago"), "2027-04-03T03:00:00Z"),
        (Tz::named("America/Santiago"), "2027-09-04T03:00:00Z"),
        (Tz::named("Australia/Lord_Howe"), "2026-10-02T15:00:00Z"),
        (Tz::named("Australia/Lord_Howe"), "2027-04-02T14:00:00Z"),
        (Tz::named("Asia/Beirut"), "2027-03-26T22:00:00Z"),
        (Tz::named("Antarctica/Troll"), "2027-03-27T01:00:00Z"),
    ];

    proptest! {
        #![proptest_config(ProptestConfig { cases: 192, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn simulator_and_schedule_differ_only_for_several_times_in_one_gap(
            minute in field(0, 59),
            hour in prop_oneof![field(0, 23), field(0, 3)],
            weekday in prop_oneof![2 => Just("*".to_owned()), 1 => field(0, 7)],
            (zone, from) in select(&CHANGES[..]),
        ) {
            let line = format!("{minute} {hour} * * {weekday}");
            let found = compare(&line, zone, zone, at(from), 3);
            for difference in &found.differences {
                prop_assert_eq!(difference.more_in, Scheduler::Cron, "{}: {:?}", line, difference);
                prop_assert!(difference.cause.contains("runs it only once"), "{}: {:?}", line, difference);
            }
        }
    }
}
