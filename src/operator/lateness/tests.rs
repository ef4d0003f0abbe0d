//! The pure parts of the decision. Times are in minutes since midnight.

use std::assert_matches;
use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::verdict::{Circumstances, Verdict, apply, judge, may_be_late};
use crate::clock::Periods;
use crate::job::Tz;
use crate::job::lateness::{HangLimit, StartRule};
use crate::job::schedule::Schedule;
use crate::store::watches::{Due, Subject, Watch};
use crate::trigger::Target;

pub(super) fn at(minute: i64) -> DateTime<Utc> {
    "2030-01-01T00:00:00Z".parse::<DateTime<Utc>>().unwrap() + TimeDelta::minutes(minute)
}

pub(super) fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

pub(super) fn period(minutes: Range<i64>) -> Periods {
    Periods::from_iter(Some(at(minutes.start)..at(minutes.end)))
}

pub(super) fn rule(schedule: &str) -> StartRule {
    StartRule {
        schedule: Schedule::parse(schedule, Tz::UTC).unwrap().to_stored(),
        start_deadline: minutes(5),
        late_after: Some(minutes(60)),
        ..StartRule::default()
    }
}

pub(super) fn watch(rule: StartRule) -> Watch {
    Watch {
        subject: Subject::new("job", &Target::fleet()),
        lock: "job:job".to_owned(),
        rule,
        former_rules: Vec::new(),
        settled_through: at(0),
        due: None,
        counted_from: None,
        late_since: None,
        cause: String::new(),
        check_at: at(0),
        revision: 0,
        repeat: None,
    }
}

fn due_at_midnight() -> Watch {
    Watch { due: Some(Due { at: at(0), scheduled_at: at(0) }), ..watch(rule("0 0 * * *")) }
}

/// Checks only when the watch asks for it, and returns the minute at which the job becomes late.
fn late_at(circumstances: impl Fn(DateTime<Utc>) -> Circumstances) -> i64 {
    let mut watch = due_at_midnight();
    while watch.late_since.is_none() {
        let now = watch.check_at;
        assert!(now < at(10_000), "the job never becomes late");
        let verdict = judge(&watch, &circumstances(now), now);
        assert!(verdict != Verdict::BecomesLate || may_be_late(&watch, now));
        apply(&mut watch, verdict, now);
    }
    (watch.late_since.unwrap() - at(0)).num_minutes()
}

#[test]
fn excused_time_and_a_held_lock_are_each_deducted_once() {
    let late_with = |excused: Range<i64>, held: Range<i64>| {
        late_at(|_| Circumstances {
            excused: period(excused.clone()),
            lock_held: period(held.clone()),
            ..Default::default()
        })
    };
    assert_eq!(late_with(0..0, 0..0), 60);
    assert_eq!(late_with(10..100, 0..0), 150);
    assert_eq!(late_with(0..0, -30..120), 180);
    assert_eq!(late_with(10..100, -30..120), 180);
    assert_eq!(late_with(0..0, 0..9_000), 25 * 60, "a held lock excuses at most a day");
    assert_eq!(late_with(0..3_000, 0..0), 3_060, "a pause has no such limit");
}

#[test]
fn a_job_without_a_host_is_late_after_its_start_deadline() {
    let late_without_host = |absence: Range<i64>, drain: Range<i64>| {
        late_at(|now| Circumstances {
            without_host_since: period(absence.clone()).containing(now).map(|absence| absence.start),
            excused: period(drain.clone()),
            ..Default::default()
        })
    };
    assert_eq!(late_without_host(-90..900, 0..0), 5);
    assert_eq!(late_without_host(22..900, 0..0), 27);
    assert_eq!(late_without_host(22..26, 0..0), 60, "a reboot");
    assert_eq!(late_without_host(-10..900, -10..50), 55, "a drain that takes longer than expected");
}

#[test]
fn a_host_that_returns_has_time_to_run_its_own_copy() {
    assert_eq!(late_at(|now| Circumstances { is_left_to_host_down: now < at(300), ..Default::default() }), 360);
}

#[test]
fn a_late_job_stays_late_but_is_not_alerted_during_an_excuse() {
    let watch = Watch { late_since: Some(at(5)), ..due_at_midnight() };
    let circumstances = Circumstances { excused: period(10..20), ..Default::default() };
    assert_matches!(judge(&watch, &circumstances, at(15)), Verdict::Wait(_));
    assert_eq!(judge(&watch, &circumstances, at(20)), Verdict::StaysLate);
}

#[test]
fn the_limits_follow_from_the_keys() {
    for (keys, late_after, hang_limit) in [
        ("", Some(60), HangLimit::Usual),
        ("splay = '10m'\noverlap = 'wait'\nwait_for = '5m'", Some(75), HangLimit::Usual),
        ("overlap = 'wait'\nexpect_duration.min = '1s'", Some(60), HangLimit::Usual),
        ("alert_if_late = 'never'\nexpect_duration = {}", None, HangLimit::Never),
        ("alert_if_no_success = '2d'\ntimeout = '9h'", None, HangLimit::Usual),
        ("alert_if_no_success = '2d'\nalert_if_late = '9m'", Some(9), HangLimit::Usual),
        ("expect_duration.max = '3m'", Some(60), HangLimit::After(minutes(3))),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cronlatch.toml");
        let text = format!("[database]\nurl = 'sqlite:///db'\n[jobs.job]\nschedule = '@daily'\nshell = 'true'\n{keys}");
        std::fs::write(&path, text).unwrap();
        let loaded = crate::config::load(&path);
        let limits = Vec::from_iter(loaded.jobs.iter().map(|job| (job.late_after(), job.hang_limit())));
        assert_eq!(limits, [(late_after.map(minutes), hang_limit)], "{keys}: {:?}", loaded.problems);
    }
    let usual = [None, Some(1), Some(45)].map(|longest| HangLimit::Usual.resolve(longest.map(minutes)));
    assert_eq!(usual, [24 * 60, 60, 90].map(minutes).map(Some));
}
