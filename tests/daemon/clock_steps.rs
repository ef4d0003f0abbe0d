//! Wall clock steps while the daemon runs. libfaketime shifts only the daemon's `CLOCK_REALTIME`.

use std::fs;
use std::path::Path;

use chrono::{DateTime, TimeDelta, Utc};

use crate::daemon::jobs::short;
use crate::support::cli::run_cli;
use crate::support::daemon::Daemon;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::libfaketime;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Starts a daemon whose wall clock can be set.
fn launch(fleet: &mut Fleet, offset_file: &Path) {
    set_clock(offset_file, "+0s");
    let library = libfaketime();
    fleet.launch_with(
        "a",
        &[
            ("LD_PRELOAD", library.to_str().unwrap()),
            ("FAKETIME_TIMESTAMP_FILE", offset_file.to_str().unwrap()),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("NO_FAKE_STAT", "1"),
        ],
    );
}

fn set_clock(offset_file: &Path, offset: &str) {
    let new = offset_file.with_extension("new");
    fs::write(&new, offset).unwrap();
    fs::rename(&new, offset_file).unwrap();
}

/// Waits for a successful run whose scheduled time, minus `offset`, is near the real time and later than `after`.
fn run_near(database: &Database, offset: TimeDelta, after: DateTime<Utc>) -> Run {
    database.wait_for_run("tick", &format!("at {offset} from now"), |run| {
        let real = run.scheduled_at - offset;
        run.state == "succeeded" && real > after && (Utc::now() - real).abs() < TimeDelta::minutes(10)
    })
}

/// The most runs allowed since `begun`: one per elapsed second, plus an allowance for late runs after steps.
fn most_runs_since(begun: DateTime<Utc>) -> usize {
    usize::try_from((Utc::now() - begun).num_seconds()).unwrap() + 3
}

fn wait_for_step(daemon: &Daemon, mark: usize, forwards: bool) {
    daemon.wait_for_event_after(mark, "clock.stepped", |event| {
        event["offset_ms"].as_i64().is_some_and(|off| (off > 0) == forwards)
    });
}

#[test]
#[ignore = "needs libfaketime"]
fn on_sqlite_clock_steps_cause_no_burst_duplicate_or_stall() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.configure("a", &schedule.on("a"));
    let offset_file = fleet.folder().join("offset");
    let begun = Utc::now();
    launch(&mut fleet, &offset_file);
    run_near(&database, TimeDelta::zero(), begun);

    let mark = fleet["a"].log().mark();
    set_clock(&offset_file, "+1d");
    wait_for_step(&fleet["a"], mark, true);
    run_near(&database, TimeDelta::days(1), Utc::now());
    let mark = fleet["a"].log().mark();
    set_clock(&offset_file, "+23h");
    wait_for_step(&fleet["a"], mark, false);
    run_near(&database, TimeDelta::hours(23), Utc::now());
    // Correct the clock to the real time. The skipped day never actually elapsed.
    set_clock(&offset_file, "+0s");
    run_near(&database, TimeDelta::zero(), Utc::now());

    let runs = database.runs_of("tick");
    let started = runs.iter().filter(|run| run.claimed_at.is_some()).count();
    let most = most_runs_since(begun);
    assert!(started <= most, "a burst: {started} runs in {most} s");
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn on_postgres_host_clock_steps_do_not_affect_scheduling() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &["overlap = \"wait\""]);
    fleet.configure("a", &schedule.on("a"));
    let offset_file = fleet.folder().join("offset");
    let begun = Utc::now();
    launch(&mut fleet, &offset_file);
    run_near(&database, TimeDelta::zero(), begun);
    for offset in ["+1d", "-1h", "+0s"] {
        set_clock(&offset_file, offset);
        run_near(&database, TimeDelta::zero(), Utc::now() + TimeDelta::seconds(2));
    }
    let runs = database.runs_of("tick");
    assert!(runs.iter().all(|run| (run.scheduled_at - begun).abs() < TimeDelta::minutes(30)), "{runs:#?}");
    assert!(fleet["a"].log().events("clock.stepped").is_empty());
    fleet.ledger().read().assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_present_counts_once_a_fast_database_clock_is_corrected() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let set_offset = |offset: &str| {
        database.execute(&format!(
            "CREATE OR REPLACE FUNCTION cronlatch_now() RETURNS timestamptz LANGUAGE sql
             AS $$ SELECT clock_timestamp() + interval '{offset}' $$"
        ));
    };
    set_offset("2 hours");
    // Several triggers are due before a heartbeat shows the step.
    let schedule = Schedule::new(&fleet, &database).timing(20_000, 5_000, 500).job("tick", EVERY_SECOND, "true", &[]);
    let keys = ["on_failure = 'true'", "on_recovery = 'touch recovered'"];
    let schedule = schedule.job("fails", EVERY_SECOND, "test -e well", &keys);
    let begun = Utc::now();
    fleet.start(&["a"], |host| schedule.on(host));
    run_near(&database, TimeDelta::hours(2), begun);
    eventually("the failure is alerted", WAIT_TIMEOUT, || {
        database.query("SELECT job FROM notices WHERE recovery_due") == ["fails"]
    });
    set_offset("0");
    fs::write(fleet.folder().join("well"), "").unwrap();
    eventually("the recovery is sent", WAIT_TIMEOUT, || fleet.folder().join("recovered").exists());
    run_near(&database, TimeDelta::zero(), Utc::now());
    eventually("the check for late jobs is brought forward", WAIT_TIMEOUT, || {
        database.query("SELECT job FROM start_watches WHERE check_at < now() + interval '1 hour'").len() == 2
    });
    fleet.drain(WAIT_TIMEOUT);
    let shown = run_cli(&fleet.config_path("a"), &["runs", "show", "tick", "--json"]).objects();
    let latest: DateTime<Utc> = shown[0]["scheduled_at"].as_str().unwrap().parse().unwrap();
    assert!(latest < begun + TimeDelta::hours(1), "{shown:?}");
}
