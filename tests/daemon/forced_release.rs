//! Forced release of a lock.

use std::time::Instant;

use chrono::Utc;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{first_run_holds, first_run_ignores_term, wait_for_beat};
use crate::daemon::stalled_start::StalledStart;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const RELEASE: [&str; 6] = ["locks", "release", "job:job", "--force", "--reason", "the disk hangs"];

fn assert_release_stops_the_run(fleet: &mut Fleet, database: &Database) {
    // The TTL is long, so only the end of the run can free the lock in time.
    let schedule = Schedule::new(fleet, database).timing(60_000, 2_000, 500).job(
        "job",
        EVERY_SECOND,
        &first_run_holds(fleet, "job"),
        &["on_crash = \"rerun\"", "retries = 3"],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let beat = wait_for_beat(fleet, "job");
    let run = database.wait_for_run("job", "is running", |run| run.id == beat.run);
    let host = run.host.as_deref().unwrap();
    let other = fleet.config_path(if host == "a" { "b" } else { "a" });
    let requested_at = Instant::now();
    let answer = cronlatch(&other, &[&RELEASE[..], &["--wait"]].concat());
    let took = requested_at.elapsed();
    assert_eq!((answer.code, answer.stderr.as_str()), (0, ""), "{answer:?}");
    for part in [&format!("Force-released lock job:job, held by {host} since "), &run.id, "Lock job:job is free.\n"] {
        assert!(answer.stdout.contains(part), "{part}: {answer:?}");
    }
    assert!(took < WAIT_TIMEOUT, "it took {took:?}");
    let ended = database.wait_for_run("job", "ends", |other| other.id == run.id && other.is_final());
    assert_eq!((ended.state.as_str(), ended.signal), ("cancelled", Some(15)), "{ended:#?}");
    let reason = ended.reason.as_deref().unwrap();
    assert!(reason.starts_with("its lock was released by force by "), "{reason}");
    assert!(!is_alive(beat.pid));
    let forced = fleet[host].wait_for_event("lock.forced", |event| event["run"] == run.id.as_str());
    assert_eq!((&forced["lock"], &forced["level"]), (&"job:job".into(), &"WARN".into()), "{forced}");
    let next = database.wait_for_run("job", "runs again", |next| next.state == "succeeded");
    assert!(next.token > run.token && next.attempt == 1, "{next:#?}");
    let of_trigger = |other: &&Run| other.scheduled_at == run.scheduled_at;
    assert_eq!(database.runs_of("job").iter().filter(of_trigger).count(), 1, "the trigger is not retried or rerun");
    let taken_over = fleet.daemons().flat_map(|daemon| daemon.log().events("lock.taken_over")).count();
    assert_eq!(taken_over, 0);
    let record = &database.rows("forced_releases")[0];
    assert_eq!((&record["reason"], &record["run"]), (&"the disk hangs".into(), &run.id.as_str().into()), "{record}");
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_forced_release_stops_the_run_and_frees_the_lock_on_postgres() {
    assert_release_stops_the_run(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_forced_release_stops_the_run_and_frees_the_lock_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_release_stops_the_run(&mut fleet, &database);
}

#[test]
fn a_force_released_lock_stays_blocked_until_the_run_has_stopped() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // Several renewals are attempted and refused while the run is being stopped.
    let schedule = Schedule::new(&fleet, &database).timing(30_000, 2_000, 12_000).job(
        "job",
        EVERY_SECOND,
        &first_run_ignores_term(&fleet, "job"),
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &RELEASE).code, 0);
    let held = cronlatch(&config, &["locks", "job:job", "--json"]).objects();
    assert_eq!((&held[0]["state"], &held[0]["host"]), (&"forced".into(), &serde_json::Value::Null), "{held:?}");
    assert_eq!((&held[0]["run"], &held[0]["job"]), (&beat.run.as_str().into(), &"job".into()), "{held:?}");
    let shown = cronlatch(&config, &["locks"]).stdout;
    assert!(shown.contains("force-released by "), "{shown}");
    let again = cronlatch(&config, &RELEASE);
    assert!(again.code == 0 && again.stdout.contains("was already force-released by "), "{again:?}");
    let ended = database.wait_for_run("job", "is killed", |run| run.id == beat.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.signal), ("cancelled", Some(9)), "{ended:#?}");
    fleet["a"].wait_for_event("lock.forced", |event| event["run"] == beat.run.as_str());
    database.wait_for_run("job", "runs again", |next| next.state == "succeeded");
    fleet.ledger().read().assert_locks_held();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_dead_hosts_force_released_lock_expires_without_a_rerun() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job(
        "job",
        EVERY_SECOND,
        &first_run_holds(&fleet, "job"),
        &["on_crash = \"rerun\""],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    let beat = wait_for_beat(&fleet, "job");
    let run = database.wait_for_run("job", "is running", |run| run.id == beat.run);
    let host = run.host.clone().unwrap();
    let other = if host == "a" { "b" } else { "a" };
    fleet[host.as_str()].kill9();
    let answer = cronlatch(&fleet.config_path(other), &RELEASE);
    assert_eq!(answer.code, 0, "{answer:?}");
    let expires_at = database.lock("job:job").unwrap().expires_at;
    let lost = database.wait_for_run("job", "is lost", |other| other.id == run.id && other.is_final());
    assert_eq!(lost.state, "lost", "{lost:#?}");
    assert!(lost.finished_at.unwrap() >= expires_at && Utc::now() >= expires_at);
    database.wait_for_run("job", "runs again", |next| next.state == "succeeded");
    assert!(!database.runs_of("job").iter().any(|run| run.trigger == "rerun"));
    let forced = fleet[other].wait_for_event("lock.forced", |event| event["run"] == run.id.as_str());
    let reason = forced["reason"].as_str().unwrap();
    assert!(
        reason.starts_with("its lock was released by force by ") && reason.ends_with(": the disk hangs"),
        "{forced}"
    );
    assert!(forced["held_ms"].as_i64() >= Some(0) && forced["lock"] == "job:job", "{forced}");
    assert_eq!(lost.reason.as_deref(), Some(reason));
    let config = fleet.config_path(other);
    let at = run.scheduled_at.to_rfc3339();
    for shown in
        [&["runs", "show", &run.id][..], &["runs", "--json"], &["why", "job", &at], &["why", "job", &at, "--json"]]
    {
        let answer = cronlatch(&config, shown);
        assert!(answer.stdout.contains("the disk hangs"), "{shown:?}: {answer:?}");
    }
    fleet.ledger().read().assert_locks_held();
}

#[test]
fn a_run_whose_lock_is_released_before_it_starts_executes_nothing() {
    let held = StalledStart::new();
    let answer = cronlatch(&held.config(), &[&RELEASE[..], &["--wait"]].concat());
    assert!(answer.code == 0 && answer.stdout.ends_with("Lock job:job is free.\n"), "{answer:?}");
    held.executes_nothing();
}

#[test]
fn a_release_requires_a_held_lock_force_and_a_reason() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_beat(&fleet, "job");
    let config = fleet.config_path("a");
    for wrong in [
        &["locks", "release", "job:job", "--reason", "x"][..],
        &["locks", "release", "job:job", "--force"],
        &["locks", "release", "job:job", "--force", "--reason", " "],
        &["locks", "release", "--force", "--reason", "x"],
        &["locks", "release", "job:other", "--force", "--reason", "x"],
    ] {
        let answer = cronlatch(&config, wrong);
        assert_eq!((answer.code, answer.stdout.as_str()), (64, ""), "{wrong:?}: {answer:?}");
    }
    assert!(database.rows("forced_releases").is_empty());
    let now = cronlatch(&config, &[&RELEASE[..], &["--now"]].concat());
    assert!(
        now.code == 0 && now.stdout.contains("is free now, even though its previous holder may still be running"),
        "{now:?}"
    );
    fleet["a"].wait_for_event("lock.forced", |event| event["reason"].to_string().contains("the disk hangs"));
    eventually("another run acquires the lock", WAIT_TIMEOUT, || {
        database.runs_of("job").iter().any(|run| run.state == "succeeded")
    });
}
