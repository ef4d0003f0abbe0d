//! Hosts whose wall clocks differ from each other and from PostgreSQL's.

use std::time::Duration;

use crate::daemon::accounting::{unexpected_runs, wait_until_accounted};
use crate::daemon::jobs::short;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::{Entries, Mark};
use crate::support::machine::{libfaketime, uptime_of};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn a_short_job_runs_once_per_trigger_despite_three_seconds_of_clock_skew() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = format!("{}; mark start; sleep 0.01; mark end", fleet.ledger().prelude());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &line, &["overlap = \"wait\""]);
    for (host, offset) in [("true", "+0s"), ("ahead", "+3s"), ("behind", "-3s")] {
        launch(&mut fleet, host, &schedule, offset);
    }
    fleet.wait_until_up();
    for (host, least, most) in [("ahead", 2_900, 3_100), ("behind", -3_100, -2_900)] {
        let event = fleet[host].wait_for_event("clock.skewed", |_| true);
        let offset = event["offset_ms"].as_i64().unwrap();
        assert!((least..=most).contains(&offset), "{event}");
    }
    let each_ran = || {
        let by_host = fleet.ledger().read().runs_by_host();
        by_host.len() == 3 && by_host.values().all(|runs| *runs >= 2) && by_host.values().sum::<usize>() >= 12
    };
    eventually("each host had runs", WAIT_TIMEOUT, each_ran);
    assert!(fleet["true"].log().events("clock.skewed").is_empty());

    let last = database.runs_of("job").last().unwrap().scheduled_at;
    let without_run = wait_until_accounted(&database, "job", last);
    assert!(without_run.is_empty(), "{without_run:?}");
    // The shutdown may requeue a later trigger, and no daemon remains to run it.
    fleet.drain(WAIT_TIMEOUT);
    let runs = database.runs_of("job");
    let odd = unexpected_runs(&runs, |run| is_unexpected(run) && !(run.scheduled_at > last && run.state == "waiting"));
    assert!(odd.is_empty(), "{odd:#?}");
    let entries = fleet.ledger().read();
    entries.assert_each_trigger_ran_once();
    entries.assert_locks_held();
    assert_none_starts_before(&entries, Duration::ZERO);
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn a_job_does_not_start_before_its_scheduled_time_on_the_hosts_clock() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &short(&fleet), &[]);
    launch(&mut fleet, "behind", &schedule, "-0.4s");
    fleet.wait_until_up();
    eventually("the job has run four times", WAIT_TIMEOUT, || {
        fleet.ledger().read().runs_by_host().values().sum::<usize>() >= 4
    });
    fleet.drain(WAIT_TIMEOUT);
    assert_none_starts_before(&fleet.ledger().read(), Duration::from_millis(400));
}

/// Starts a daemon whose wall clock is shifted by `offset`.
fn launch(fleet: &mut Fleet, host: &str, schedule: &Schedule, offset: &str) {
    let library = libfaketime();
    fleet.configure(host, &schedule.on(host));
    fleet.launch_with(
        host,
        &[
            ("LD_PRELOAD", library.to_str().unwrap()),
            ("FAKETIME", offset),
            // Without this, the daemon's threads would never wake up.
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("NO_FAKE_STAT", "1"),
        ],
    );
}

/// Asserts that no job started earlier than `after` past its scheduled time.
#[track_caller]
fn assert_none_starts_before(entries: &Entries, after: Duration) {
    // The ledger's clock has a resolution of only 10 ms.
    let early = Duration::from_millis(50);
    for start in entries.marked(Mark::Start) {
        let due = uptime_of(start.scheduled_at.parse().unwrap()) + after;
        assert!(start.at + early >= due, "{start:?} is early: it was due at {due:?}");
    }
}

/// Whether the run is anything other than a successful scheduled run.
fn is_unexpected(run: &Run) -> bool {
    run.state != "succeeded" || run.trigger != "schedule"
}
