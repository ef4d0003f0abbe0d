//! Which triggers run late, and which are missed, in how many rows.

use super::*;

#[test]
fn the_newest_trigger_without_a_row_runs_late_and_those_before_it_are_missed() {
    let job = job(HOURLY, DAY);
    let plan = decided(&job, &progress(clock("00:30:00"), &[]), clock("04:30:00")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("04:00:00")]);
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("03:00:00"), 3, MissedReason::Superseded);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn an_older_trigger_never_runs_after_a_newer_one() {
    let job = job(HOURLY, DAY);
    let progress = progress(clock("00:30:00"), &["04:00:00"]);
    let plan = decided(&job, &progress, clock("04:30:00")).expect("there are gaps");
    assert!(plan.late.is_empty());
    assert_eq!((plan.ranges[0].to, plan.ranges[0].count), (clock("03:00:00"), 3));
}

#[test]
fn a_trigger_that_is_being_claimed_supersedes_earlier_ones() {
    let job = job(HOURLY, DAY);
    let plan = decided(&job, &progress(clock("00:30:00"), &[]), clock("04:00:02")).expect("there are gaps");
    assert!(plan.late.is_empty());
    assert_eq!((plan.ranges[0].to, plan.ranges[0].count), (clock("03:00:00"), 3));
}

#[test]
fn there_is_no_plan_if_nothing_is_missing() {
    let progress = progress(clock("00:30:00"), &["01:00:00", "02:00:00"]);
    assert!(decided(&job(HOURLY, DAY), &progress, clock("02:30:00")).is_none());
}

#[test]
fn a_job_that_does_not_catch_up_misses_all() {
    let job = Job { catch_up: CatchUp::None, ..job(HOURLY, DAY) };
    let plan = decided(&job, &progress(clock("00:30:00"), &[]), clock("04:30:00")).expect("there are gaps");
    assert!(plan.late.is_empty());
    assert_eq!((plan.ranges[0].count, plan.ranges[0].reason), (4, MissedReason::NoCatchUp));
}

#[test]
fn expired_triggers_are_missed_in_one_range_with_the_rest() {
    let job = job(HOURLY, Duration::from_secs(2 * 3_600));
    let plan = decided(&job, &progress(clock("00:30:00"), &[]), clock("09:30:00")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("09:00:00")]);
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("08:00:00"), 8, MissedReason::Superseded);
    assert_eq!(only_range(&plan), missed);
    let job = Job { catch_up_max_age: Duration::from_secs(600), ..job };
    let plan = decided(&job, &progress(clock("00:30:00"), &[]), clock("09:30:00")).expect("there are gaps");
    assert!(plan.late.is_empty());
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("09:00:00"), 9, MissedReason::TooOld);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn catch_up_of_all_runs_the_newest_ones_oldest_first_with_their_spacing() {
    let job = Job { catch_up: all(3, 10), ..job(HOURLY, DAY) };
    let plan = decided(&job, &progress(clock("00:30:00"), &["05:00:00"]), clock("08:30:00")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("06:00:00"), clock("07:00:00"), clock("08:00:00")]);
    let pauses: Vec<_> = plan.late.iter().map(|late| late.not_before.map_or(0, |pause| pause.as_secs())).collect();
    assert_eq!(pauses, [0, 10, 20]);
    assert!(plan.late.iter().all(|late| late.waits >= DAY), "each waits for those before it");
    assert!(plan.late.is_sorted_by_key(|late| late.run), "taken in the order of their ids");
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("04:00:00"), 4, MissedReason::TooMany);
    assert_eq!(only_range(&plan), missed);
}

#[test]
fn catch_up_of_all_is_bounded_by_age_too_and_takes_older_ones_than_have_run() {
    let job = Job { catch_up: all(100, 0), ..job(HOURLY, Duration::from_secs(3 * 3_600)) };
    let plan = decided(&job, &progress(clock("00:30:00"), &["08:00:00"]), clock("08:30:00")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("06:00:00"), clock("07:00:00")]);
    assert!(plan.late.iter().all(|late| late.not_before.is_none()));
    let missed = (RangeKind::Missed, clock("01:00:00"), clock("05:00:00"), 5, MissedReason::TooOld);
    assert_eq!(only_range(&plan), missed);
    let few = Job { catch_up: all(100, 0), ..job };
    let plan = decided(&few, &progress(clock("06:30:00"), &[]), clock("08:30:00")).expect("there are gaps");
    assert_eq!((late(&plan).len(), plan.ranges.len()), (2, 0), "nothing is missed");
}

#[test]
fn a_year_of_minutes_is_one_late_run_and_one_row_that_counts_them_all() {
    let job = job("* * * * *", Duration::from_secs(300));
    let plan = decided(&job, &progress(at("2029-01-01T00:00:30Z"), &[]), clock("00:00:40")).expect("there are gaps");
    assert_eq!(late(&plan), [clock("00:00:00")]);
    let (kind, from, to, count, _) = only_range(&plan);
    assert_eq!((kind, from, to), (RangeKind::Missed, at("2029-01-01T00:01:00Z"), at("2029-12-31T23:59:00Z")));
    assert_eq!(count, 365 * 24 * 60 - 1);
}

#[test]
fn a_year_of_seconds_is_counted_as_well() {
    let job = Job { catch_up: all(5, 0), ..job("* * * * * *", Duration::from_secs(300)) };
    // Counted one by one it would take minutes.
    let plan = decided(&job, &progress(at("2029-01-01T00:00:00Z"), &[]), clock("00:00:00")).expect("there are gaps");
    assert_eq!(late(&plan).len(), 5);
    assert_eq!(only_range(&plan).3, 365 * 24 * 3_600 - 5 - 5, "but those of the last five seconds");
}
