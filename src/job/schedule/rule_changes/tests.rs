//! Tests of schedules across changes of time zone rules.

use super::*;
use crate::job::JobName;
use crate::job::schedule::LocalTimes;
use crate::job::tzdata::{Revision, Rules};

const ZONE: Tz = Tz::named("America/Vancouver");

fn at(text: &str) -> DateTime<Utc> {
    format!("2027-{text}:00Z").parse().unwrap()
}

fn fixed(minutes: i32) -> Offsets {
    Offsets::new(minutes * 60, []).unwrap()
}

fn zone(offsets: Offsets) -> Zone {
    Zone { name: ZONE, offsets: Arc::new(offsets) }
}

fn cron(expression: &str) -> Schedule {
    Schedule::parse(expression, ZONE).unwrap()
}

fn history(registered: &[&Schedule], revisions: &[(&Offsets, DateTime<Utc>)]) -> Arc<History> {
    let revision = |(offsets, effective_from): &(&Offsets, DateTime<Utc>)| Revision {
        rules: Rules { version: Version::bundled(), offsets: Arc::new((*offsets).clone()) },
        effective_from: *effective_from,
        switch_from: *effective_from,
        schedules: registered.iter().map(|schedule| schedule.fingerprint()).collect(),
    };
    Arc::new(History::new(ZONE, revisions.iter().map(revision).collect()).unwrap())
}

fn changed(schedule: &Schedule, old: &Offsets, new: &Offsets, from: DateTime<Utc>) -> Schedule {
    schedule.following(history(&[schedule], &[(old, from), (new, from)]))
}

fn triggers(schedule: &Schedule, after: DateTime<Utc>, through: DateTime<Utc>) -> Vec<DateTime<Utc>> {
    let all = std::iter::successors(schedule.next_after(after), |at| schedule.next_after(*at));
    let found: Vec<_> = all.take_while(|at| *at <= through).collect();
    let counts = schedule.count_between(after, through).live.map(|span| (span.first, span.last, span.count));
    assert_eq!(counts, found.first().map(|first| (*first, found[found.len() - 1], found.len() as u64)));
    found
}

/// Every 50 minutes of a day.
fn switch_times(day: &str) -> impl Iterator<Item = DateTime<Utc>> {
    (0..29).map(move |step| at(&format!("{day}T00:00")) + TimeDelta::minutes(step * 50))
}

/// Checks that the n-th trigger is the n-th under the old rules or, from some point on, under the new rules.
#[track_caller]
fn assert_continues(schedule: &Schedule, old: &Offsets, new: &Offsets, from: DateTime<Utc>) {
    let days = |offsets: &Offsets, day: &str| offsets.find(at(&format!("{day}T00:00")).naive_utc()).first() - SECOND;
    let plain = |offsets: &Offsets| {
        triggers(&schedule.with_rules(&zone(offsets.clone())), days(offsets, "03-13"), days(offsets, "03-18"))
    };
    let found = triggers(&changed(schedule, old, new, from), days(old, "03-13"), days(new, "03-18"));
    let (old, new) = (plain(old), plain(new));
    let kept = found.iter().zip(&old).take_while(|(found, old)| found == old).count();
    assert_eq!(found[kept..], new[kept..], "{schedule} from {from}");
    assert!(kept >= old.iter().filter(|at| **at <= from).count(), "{schedule} changed before {from}");
    assert_eq!(found.last(), new.last(), "{schedule} never switched after {from}");
}

#[test]
fn no_local_time_is_repeated_or_dropped_whenever_the_offset_moves_either_way() {
    for expression in ["0 9 * * *", "0 9,10 * * *", "*/15 9 * * *", "0 */2 * * *", "*/10 9-17 * * *", "59 23 * * *"] {
        for new in [-420, -540, -450, -510] {
            switch_times("03-14").for_each(|from| assert_continues(&cron(expression), &fixed(-480), &fixed(new), from));
        }
    }
    switch_times("03-14").for_each(|from| assert_continues(&cron("0 * * * *"), &fixed(-480), &fixed(-450), from));
}

#[test]
fn adding_or_removing_a_transition_drops_no_run() {
    for after_change in [-420, -540] {
        let with_change = Offsets::new(-480 * 60, [(at("03-14T10:00").timestamp(), after_change * 60)]).unwrap();
        for expression in ["30 1 * * *", "30 2 * * *", "0 9 * * *"] {
            for from in switch_times("03-14") {
                assert_continues(&cron(expression), &fixed(-480), &with_change, from);
                assert_continues(&cron(expression), &with_change, &fixed(-480), from);
            }
        }
    }
}

#[test]
fn frequent_jobs_keep_their_pace() {
    for (expression, minutes, new) in
        [("* * * * *", 1, -420), ("* * * * *", 1, -540), ("* * * * *", 1, -450), ("0 * * * *", 60, -540)]
    {
        let schedule = changed(&cron(expression), &fixed(-480), &fixed(new), at("03-14T16:30"));
        let found = triggers(&schedule, at("03-14T14:00"), at("03-14T20:00"));
        assert_eq!(found.len(), 360 / minutes, "{expression}");
        assert!(found.windows(2).all(|pair| (pair[1] - pair[0]).num_minutes() == minutes as i64), "{expression}");
    }
}

#[test]
fn the_new_time_applies_at_once_unless_one_of_the_two_times_has_passed() {
    let daily = cron("0 9 * * *");
    let once = Schedule::at(at("01-05T17:00"), ZONE)
        .with_local_times(LocalTimes { at: Some(at("01-05T09:00").naive_utc()), ..LocalTimes::default() });
    for schedule in [&daily, &once] {
        for (old, new, from, expected) in [
            (-480, -420, "01-05T15:59", "01-05T16:00"),
            (-480, -420, "01-05T16:00", "01-05T17:00"),
            (-420, -480, "01-05T15:59", "01-05T17:00"),
            (-420, -480, "01-05T16:30", "01-05T16:00"),
        ] {
            let schedule = changed(schedule, &fixed(old), &fixed(new), at(from));
            assert_eq!(triggers(&schedule, at("01-05T00:00"), at("01-06T00:00")), [at(expected)], "{from}");
        }
    }
}

#[test]
fn a_job_added_after_the_update_uses_the_new_rules() {
    let from = at("01-05T16:30");
    let schedule = cron("0 9 * * *").following(history(&[], &[(&fixed(-420), from), (&fixed(-480), from)]));
    assert_eq!(schedule.next_after(from), Some(at("01-05T17:00")));
}

#[test]
fn an_update_that_is_reverted_before_the_switch_leaves_one_run_a_day() {
    let (daily, old, new) = (cron("0 9 * * *"), fixed(-480), fixed(-420));
    let revisions = [(&old, at("01-01T00:00")), (&new, at("01-05T16:10")), (&old, at("01-05T16:20"))];
    let schedule = daily.following(history(&[&daily], &revisions));
    assert_eq!(triggers(&schedule, at("01-05T00:00"), at("01-07T00:00")), [at("01-05T17:00"), at("01-06T17:00")]);
}

#[test]
fn the_digest_and_the_stored_form_do_not_depend_on_the_rules() {
    let times = LocalTimes { at: Some(at("01-05T09:00").naive_utc()), ..LocalTimes::default() };
    let once = Schedule::at(at("01-05T16:00"), ZONE).with_local_times(times);
    let moved = once.with_rules(&zone(fixed(60)));
    assert_eq!(moved.canonical_form(), once.canonical_form());
    assert_eq!(moved.to_stored(), once.to_stored());
    assert_eq!(Schedule::fingerprint_of_stored(&once.to_stored()), Some(once.fingerprint()));
    let stored = Schedule::from_stored(&once.to_stored(), &JobName::new("job").unwrap()).unwrap();
    assert_eq!(stored.with_rules(&zone(fixed(60))), moved);
}
