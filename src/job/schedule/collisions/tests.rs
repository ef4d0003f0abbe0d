//! Tests of the collision search.

use std::collections::BTreeMap;
use std::time::Duration;

use super::*;
use crate::job::Tz;

fn now() -> DateTime<Utc> {
    "2027-01-01T00:00:00Z".parse().expect("a time")
}

fn cron(expression: &str, zone: Tz) -> Schedule {
    Schedule::parse(expression, zone).expect("a valid expression")
}

fn search(schedules: &[Schedule], mut steps: usize) -> Option<(String, Frequency)> {
    let series: Vec<_> = schedules.iter().map(|schedule| Series { schedule, delay: 0, jobs: 1, skips: true }).collect();
    find(&series, 1, now(), &mut steps).map(|found| (found.next.format("%F %T").to_string(), found.frequency))
}

#[test]
fn finds_the_next_collision_and_the_frequency() {
    use Frequency::{Regular, Within};
    let cases: [(&[&str], _, _); 7] = [
        (&["*/2 * * * * *", "*/4 * * * * *"], "2027-01-01 00:00:04", Regular(15, "minute")),
        (&["*/15 * * * *", "*/20 * * * *"], "2027-01-01 01:00:00", Regular(1, "hour")),
        (&["0 3 * * *", "0 * * * *"], "2027-01-01 03:00:00", Regular(1, "day")),
        (&["0 3 * * *", "0 3 * * MON-FRI"], "2027-01-01 03:00:00", Regular(5, "week")),
        (&["0 3 13 * *", "0 3 * * FRI"], "2027-08-13 03:00:00", Within(1, "year")),
        (&["0 0 29 2 *", "* * * * * *"], "2028-02-29 00:00:00", Within(1, "year")),
        // The first two never meet, and stepping through their triggers would use up all steps within a day.
        (&["0/10 * * * * *", "5/10 * * * * *", "0 3 1 6 *"], "2027-06-01 03:00:00", Within(1, "year")),
    ];
    for (expressions, next, frequency) in cases {
        let schedules: Vec<_> = expressions.iter().map(|expression| cron(expression, Tz::UTC)).collect();
        assert_eq!(search(&schedules, 10_000), Some((next.to_owned(), frequency)), "{expressions:?}");
    }
}

#[test]
fn clock_changes_cause_collisions() {
    let next = |schedules: [Schedule; 2]| search(&schedules, 10_000).expect("a collision").0;
    let berlin = |expression| cron(expression, Tz::named("Europe/Berlin"));
    assert_eq!(next([berlin("0 12 * * *"), cron("0 10 * * *", Tz::UTC)]), "2027-03-28 10:00:00");
    assert_eq!(next([berlin("15 2 * * *"), berlin("45 2 * * *")]), "2027-03-28 01:00:00");
}

#[test]
fn the_search_ends_if_schedules_never_meet() {
    let every = |offset| Schedule::every(Duration::from_secs(7), Duration::from_secs(offset), Tz::UTC).expect("valid");
    assert_eq!(search(&[every(0), every(1)], 1_000), None);
    assert_eq!(search(&[cron("0 3 * * MON", Tz::UTC), cron("0 3 * * TUE", Tz::UTC)], usize::MAX / 100), None);
}

#[test]
fn the_search_agrees_with_listing_all_triggers() {
    let mut random = fastrand::Rng::with_seed(1);
    for case in 0..100 {
        let mut schedule = |_| match random.u64(2..7) {
            hours @ 2..4 => cron(&format!("0 {}/{hours} * * *", random.u8(0..2)), Tz::named("Asia/Tokyo")),
            hours => Schedule::every(Duration::from_hours(hours), Duration::from_hours(random.u64(0..4)), Tz::UTC)
                .expect("a valid interval"),
        };
        let schedules = [(); 4].map(&mut schedule);
        let series = schedules.each_ref().map(|schedule| Series {
            schedule,
            delay: [0, 0, 3_600, 17][random.usize(0..4)],
            jobs: random.usize(1..3),
            skips: random.bool(),
        });
        let slots = random.usize(1..5);
        // All schedules repeat after 60 hours.
        let (from, to) = (now().timestamp(), now().timestamp() + 3 * DAY);
        let mut due: BTreeMap<i64, BTreeSet<usize>> = BTreeMap::new();
        for (index, series) in series.iter().enumerate() {
            let next = |after: &DateTime<Utc>| series.schedule.next_after(*after);
            let times = std::iter::successors(next(&from_unix(from - series.delay)), next);
            for at in times.map(|at| at.timestamp() + series.delay).take_while(|at| *at < to) {
                due.entry(at).or_default().insert(index);
            }
        }
        let expected = due.into_iter().find(|(_, due)| {
            due.iter().map(|it| series[*it].jobs).sum::<usize>() > slots && due.iter().any(|it| series[*it].skips)
        });
        let found = find(&series, slots, now(), &mut 300).map(|found| (found.next.timestamp(), found.due_next));
        assert_eq!(found, expected, "case {case}");
    }
}
