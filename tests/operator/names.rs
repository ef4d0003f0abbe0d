//! An unknown job or lock name gives an error with a suggestion, not an empty result.

use std::fs;

use crate::operator::{NEVER, refused, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn unknown_names_are_refused(database: &Database, fleet: &mut Fleet) {
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, "true", &[]).job(
        "report",
        NEVER,
        "true",
        &["lock = \"warehouse\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    let config = fleet.config_path("a");
    for arguments in [
        ["trigger", "tik"].as_slice(),
        &["pause", "tik"],
        &["resume", "tik"],
        &["mute", "tik", "--for", "1h"],
        &["unmute", "tik"],
        &["cancel", "tik"],
        &["runs", "tik"],
        &["runs", "show", "tik"],
        &["why", "tik", "08:00"],
        &["next", "tik"],
    ] {
        let stderr = refused(&config, arguments, 64);
        assert!(stderr.contains("\"tik\"") && stderr.contains("did you mean \"tick\"?"), "{arguments:?}: {stderr}");
    }
    for (name, suggestion) in [("tick", "job:tick"), ("job:tik", "job:tick"), ("warehuose", "warehouse")] {
        for command in ["locks", "contention"] {
            for json in [[].as_slice(), &["--json"]] {
                let stderr = refused(&config, &[&[command, name], json].concat(), 64);
                assert!(
                    stderr.contains("no lock") && stderr.contains(&format!("did you mean {suggestion:?}?")),
                    "{stderr}"
                );
            }
        }
    }
    // A known lock that is not held is not an error.
    assert_eq!(run_cli(&config, &["locks", "warehouse"]).stdout, "Lock warehouse is not held.\n");
    assert_eq!(run_cli(&config, &["locks", "warehouse", "--json"]).stdout, "[]\n");
    assert!(run_cli(&config, &["contention", "warehouse"]).stdout.contains("No lock was held"));

    let log = fleet.folder().join("a.log");
    fs::write(&log, fleet["a"].log().lines().iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    let from_log = ["--from-log", log.to_str().unwrap()];
    assert_eq!(run_cli(&config, &[&["contention", "job:tick"], &from_log[..]].concat()).code, 0);
    let stderr = refused(&config, &[&["contention", "job:tik"], &from_log[..]].concat(), 64);
    assert!(stderr.contains("no lock \"job:tik\" in the logs; did you mean \"job:tick\"?"), "{stderr}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_unknown_job_or_lock_is_refused_with_a_suggestion_on_postgres() {
    unknown_names_are_refused(&Database::postgres(), &mut Fleet::new());
}

#[test]
fn an_unknown_job_or_lock_is_refused_with_a_suggestion_on_sqlite() {
    let mut fleet = Fleet::new();
    unknown_names_are_refused(&Database::sqlite_in(fleet.folder()), &mut fleet);
}

#[test]
fn an_expired_lock_is_listed_only_when_requested_by_name() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("holder", EVERY_SECOND, "sleep 60", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("holder", "is running", |run| run.state == "running");
    let config = fleet.config_path("a");
    assert!(run_cli(&config, &["locks"]).stdout.contains("job:holder"));
    fleet["a"].kill9();
    eventually("the lock has expired", WAIT_TIMEOUT, || {
        database.lock("job:holder").unwrap().expires_at < chrono::Utc::now()
    });
    assert_eq!(run_cli(&config, &["locks"]).stdout, "No locks are held.\n");
    assert_eq!(run_cli(&config, &["locks", "--json"]).stdout, "[]\n");
    let listing = run_cli(&config, &["locks", "job:holder"]).stdout;
    assert!(listing.contains("expired"), "{listing}");
    assert_eq!(run_cli(&config, &["locks", "job:holder", "--json"]).objects()[0]["state"], "expired");
}
