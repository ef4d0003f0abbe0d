//! Compares the run times of an entry in Debian cron ("old") with those of its job in cronlatch ("new").

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;

use super::generate::GeneratedJob;
use super::simulator::CronSimulator;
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
    /// Created on first use.
    simulator: Option<CronSimulator>,
    /// Results by time fields and zone. Jobs that run every minute are common and are the slowest to compare.
    cache: BTreeMap<(String, &'static str), Comparison>,
}

impl Comparator {
    pub(super) fn new(host: Tz, span: Span) -> Self {
        Self { host, span, simulator: None, cache: BTreeMap::new() }
    }

    /// Compares the times at which Debian cron runs the job's entry with the times of `schedule`.
    pub(super) fn compare(&mut self, job: &GeneratedJob, schedule: &Schedule) -> Comparison {
        let key = (job.spec.original.clone(), job.zone.name());
        if let Some(cached) = self.cache.get(&key) {
            return cached.clone();
        }
        let (host, span) = (self.host, self.span);
        let simulator = self.simulator.get_or_insert_with(|| CronSimulator::run(host, span.from, span.until));
        let mut old = simulator.starts(job.spec.cron_times()).peekable();
        let mut after = span.from;
        let new = std::iter::from_fn(|| {
            after = schedule.next_after(after).filter(|at| *at <= span.until)?;
            Some(after)
        });
        let mut new = new.peekable();
        let mut comparison = Comparison::default();
        while let Some(at) = old.peek().into_iter().chain(new.peek()).min().copied() {
            let old_runs = std::iter::from_fn(|| old.next_if_eq(&at)).count();
            let new_runs = std::iter::from_fn(|| new.next_if_eq(&at)).count();
            comparison.old.add(at, old_runs);
            comparison.new.add(at, new_runs);
            if old_runs != new_runs {
                comparison.add_difference(at, old_runs, new_runs, cause(job, host, old_runs, new_runs));
            }
        }
        self.cache.insert(key, comparison.clone());
        comparison
    }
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

/// Explains a difference. Time zones and backward ranges are checked first because they affect any date. The only other
/// cause is a clock change.
fn cause(job: &GeneratedJob, host: Tz, old_runs: usize, new_runs: usize) -> String {
    if job.zone != host {
        return format!("Debian's cron ignores `CRON_TZ` and uses the host's time zone ({host}).");
    }
    if job.spec.is_misinterpreted() {
        return format!("The backward range in {:?} matches nothing in Debian's cron.", job.spec.original);
    }
    if old_runs > 0 && new_runs > 0 {
        "When the clocks go forward, cron runs the job once for each skipped time. cronlatch runs it only once.".into()
    } else {
        "The clocks change by more than three hours, which cron treats as a clock correction.".into()
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::super::times::TimeSpec;
    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().unwrap_or_else(|error| panic!("{text:?}: {error}"))
    }

    fn compare(line: &str, zone: Tz, host: Tz, from: DateTime<Utc>, days: i64) -> Comparison {
        let tokens: Vec<&str> = line.split(' ').collect();
        let spec = TimeSpec::parse(tokens.try_into().unwrap()).unwrap();
        let schedule = Schedule::parse(&spec.normalized, zone).unwrap();
        let job = GeneratedJob { name: "a".to_owned(), toml: String::new(), zone, spec };
        Comparator::new(host, Span { from, until: from + TimeDelta::days(days) }).compare(&job, &schedule)
    }

    fn only_difference(comparison: &Comparison) -> (Scheduler, usize, &str) {
        let [difference] = &comparison.differences[..] else { panic!("{comparison:?}") };
        (difference.more_in, difference.count, &difference.cause)
    }

    const BERLIN: Tz = Tz::Europe__Berlin;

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
        let found = compare("0 9 * * *", Tz::Pacific__Apia, Tz::Pacific__Apia, at("2011-12-20T00:00:00Z"), 20);
        assert!(
            matches!(only_difference(&found), (Scheduler::Cronlatch, 1, cause) if cause.contains("more than three hours")),
            "{found:?}"
        );
        let found = compare("0 22-2 * * *", BERLIN, BERLIN, at("2026-12-02T12:00:00Z"), 1);
        assert!(
            matches!(only_difference(&found), (Scheduler::Cronlatch, 5, cause) if cause.contains("backward range")),
            "{found:?}"
        );
        let found = compare("0 9 * * *", Tz::Asia__Tokyo, BERLIN, at("2026-12-02T12:00:00Z"), 7);
        assert!(found.differences.iter().all(|difference| difference.cause.contains("CRON_TZ")), "{found:?}");
        assert_eq!(found.differences.iter().map(|difference| difference.count).sum::<usize>(), 14);
    }

    #[test]
    fn the_cache_distinguishes_time_zones() {
        let from = at("2026-12-02T12:00:00Z");
        let mut comparator = Comparator::new(BERLIN, Span { from, until: from + TimeDelta::days(2) });
        for (zone, differences) in [(BERLIN, 0), (Tz::Asia__Tokyo, 2), (BERLIN, 0)] {
            let spec = TimeSpec::parse(["0", "9", "*", "*", "*"]).unwrap();
            let schedule = Schedule::parse(&spec.normalized, zone).unwrap();
            let job = GeneratedJob { name: "a".to_owned(), toml: String::new(), zone, spec };
            assert_eq!(comparator.compare(&job, &schedule).differences.len(), differences, "{zone}");
        }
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
        (Tz::America__New_York, "2027-03-13T07:00:00Z"),
        (Tz::America__New_York, "2026-10-31T05:30:00Z"),
        (Tz::America__Santiago, "2027-04-03T03:00:00Z"),
        (Tz::America__Santiago, "2027-09-04T03:00:00Z"),
        (Tz::Australia__Lord_Howe, "2026-10-02T15:00:00Z"),
        (Tz::Australia__Lord_Howe, "2027-04-02T14:00:00Z"),
        (Tz::Asia__Beirut, "2027-03-26T22:00:00Z"),
        (Tz::Antarctica__Troll, "2027-03-27T01:00:00Z"),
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
