use super::*;
use crate::job::Tz;
use crate::operator::lateness::tests::{at, minutes, period, rule, watch};
use crate::store::watches::FormerRule;
use crate::store::watches::StartedRun;
use crate::trigger::Target;

/// What the database would return.
#[derive(Default)]
struct Records {
    upstream: StartedRuns,
    progress: ProgressByTime,
    pauses: Periods,
}

impl Records {
    /// Checks a watch, and returns the minute at which it was due.
    fn check(&self, watch: &mut Watch, now: i64) -> Option<i64> {
        settle_unwatched(watch, at(now));
        let candidates = candidates(watch, &self.upstream, &self.pauses, at(now));
        choose(watch, &candidates, &self.progress, at(now));
        watch.due.map(|due| (due.at - at(0)).num_minutes())
    }

    fn progress(&mut self, job: &str, scheduled: i64) -> &mut Progress {
        self.progress.entry((Subject::new(job, &Target::fleet()), at(scheduled))).or_default()
    }

    fn succeed(&mut self, job: &str, scheduled: i64, finished: i64) {
        self.progress(job, scheduled).first_success.get_or_insert(at(finished));
        self.upstream.entry(Subject::new(job, &Target::fleet())).or_default().push(StartedRun {
            has_timed_out: false,
            lock: String::new(),
            counts_for: at(scheduled),
            claimed_at: None,
            started_at: at(finished),
            finished_at: Some(at(finished)),
            has_succeeded: true,
        });
    }
}

fn join() -> Watch {
    let after = ["a", "b"].map(|name| JobName::new(name).unwrap()).to_vec();
    watch(StartRule { after, schedule: Schedule::manual(Tz::UTC).to_stored(), ..rule("@daily") })
}

fn former(until: DateTime<Utc>, rule: StartRule) -> FormerRule {
    FormerRule { until, rule, lock: "job:job".to_owned() }
}

#[test]
fn a_job_is_checked_when_it_can_first_be_late_and_at_least_daily() {
    for (schedule, check_at) in [("30 2 * * *", 155), ("@yearly", 1 + 24 * 60)] {
        let mut watch = watch(rule(schedule));
        assert_eq!(Records::default().check(&mut watch, 1), None);
        assert_eq!(watch.check_at, at(check_at));
    }
}

#[test]
fn edits_neither_erase_nor_create_a_past_due_time() {
    let edited = |first, second, third| {
        let former_rules = vec![former(at(20), rule(first)), former(at(40), rule(second))];
        Records::default().check(&mut Watch { former_rules, ..watch(rule(third)) }, 59)
    };
    assert_eq!(edited("10 0 * * *", "@yearly", "@monthly"), Some(10));
    assert_eq!(edited("@yearly", "30 0 * * *", "@monthly"), Some(30));
    assert_eq!(edited("30 0 * * *", "10,50 0 * * *", "10,30 0 * * *"), None);
}

#[test]
fn disabling_a_job_excuses_what_was_due() {
    let disabled = StartRule { late_after: None, ..rule("10,30 0 * * *") };
    let mut watch = watch(rule("10,30 0 * * *"));
    assert_eq!(Records::default().check(&mut watch, 15), Some(10));
    watch.former_rules = vec![former(at(20), watch.rule.clone()), former(at(40), disabled)];
    assert_eq!(Records::default().check(&mut watch, 59), None);
    assert!(watch.former_rules.is_empty());
}

#[test]
fn a_time_is_not_due_if_it_or_its_delayed_start_is_paused() {
    let due = |pause, delay| {
        let mut watch = watch(StartRule { start_delay: minutes(delay), ..rule("*/10 * * * *") });
        Records { pauses: period(pause), ..Records::default() }.check(&mut watch, 59)
    };
    assert_eq!([due(10..30, 0), due(11..30, 0), due(11..30, 2), due(5..99, 0)], [Some(30), Some(10), Some(30), None]);
}

#[test]
fn a_cancellation_excuses_only_its_own_time() {
    let (mut records, mut watch) = (Records::default(), watch(rule("*/10 * * * *")));
    records.progress("job", 20).is_cancelled_by_operator = true;
    assert_eq!(records.check(&mut watch, 35), Some(10));
    records.progress("job", 10).is_cancelled_by_operator = true;
    assert_eq!([(); 3].map(|()| records.check(&mut watch, 35)), [None, None, Some(30)]);
}

#[test]
fn a_join_is_due_when_its_last_upstream_job_succeeds_even_if_that_is_pruned_later() {
    let (mut records, mut watch) = (Records::default(), join());
    records.succeed("a", 1, 5);
    records.succeed("b", 2, 6);
    assert_eq!(records.check(&mut watch, 10), None);
    records.succeed("b", 1, 8);
    assert_eq!(records.check(&mut watch, 15), Some(8));
    assert_eq!(Records::default().check(&mut watch, 20), Some(8));
}

#[test]
fn a_second_success_for_one_time_makes_nothing_due() {
    let mut records = Records { pauses: period(0..10), ..Records::default() };
    records.succeed("a", 1, 5);
    records.succeed("b", 1, 6);
    records.succeed("b", 1, 30);
    assert_eq!(records.check(&mut join(), 40), None);
}

#[test]
fn a_watch_starts_over_after_the_clock_has_stepped_back() {
    let (records, mut watch) = (Records::default(), Watch { settled_through: at(9_000), ..watch(rule("@hourly")) });
    assert_eq!([9_100, 10, 70].map(|now| records.check(&mut watch, now)), [Some(9_060), None, Some(60)]);
}

#[test]
fn only_the_latest_moves_are_kept_and_they_make_nothing_due() {
    let edit = |minute: i64| {
        let placement = (minute % 4 < 2).then(Box::default);
        former(at(minute), StartRule { placement, ..rule("* * * * *") })
    };
    let mut watch = Watch { former_rules: (1..=20).map(edit).collect(), ..watch(rule("@yearly")) };
    settle(&mut watch, at(30));
    assert_eq!(Records::default().check(&mut watch, 59), None);
    assert_eq!(Vec::from_iter(watch.former_rules.iter().map(|it| it.until)), [15, 17, 19, 20].map(at));
    assert_eq!(watch.check_at, at(59 + 24 * 60));
}
