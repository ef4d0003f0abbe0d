//! A daemon that starts with jobs that the database already has.

use serde_json::Value;

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

on_both_databases! {
    a_start_repairs_whatever_differs_from_its_jobs,
    a_host_that_is_no_longer_eligible_retires_its_own_watermark,
}

fn schedule(fleet: &Fleet, database: &Database) -> Schedule {
    Schedule::new(fleet, database)
        .job("one", NEVER, "true", &[])
        .job("disabled", NEVER, "true", &["enabled = false"])
        .job("every", NEVER, "true", &["run_on = 'every'", "labels = ['web']"])
}

fn start(fleet: &mut Fleet, schedule: &Schedule, host: &str, labels: &[&str]) {
    fleet.start(&[host], |host| schedule.on_labelled(host, labels));
    fleet.wait_until_up();
}

/// Returns the columns that a registration sets.
fn registered(database: &Database) -> Vec<String> {
    let tables: [(&str, &[&str]); 3] = [
        ("jobs", &["name", "digest"]),
        ("job_progress", &["job", "target", "digest", "schedule", "schedule_of", "removed_at"]),
        ("start_watches", &["job", "target", "rule", "lock_key"]),
    ];
    let mut rows = Vec::new();
    for (table, columns) in tables {
        let describe = |row: Value| format!("{table} {:?}", Vec::from_iter(columns.iter().map(|name| &row[name])));
        rows.extend(database.rows(table).into_iter().map(describe));
    }
    rows.sort();
    rows
}

#[test]
#[ignore = "needs PostgreSQL"]
fn known_jobs_are_not_registered_again_but_count_as_the_daemons_own() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let schedule = schedule(&fleet, &database);
    start(&mut fleet, &schedule, "a", &["web"]);
    fleet.drain(WAIT_TIMEOUT);
    database.execute("DROP FUNCTION cronlatch_register");
    start(&mut fleet, &schedule, "a", &["web"]);
    start(&mut fleet, &schedule, "b", &[]);
    let definitions =
        "SELECT h.name || ' ' || count(*) FROM hosts h JOIN job_definitions USING (instance) GROUP BY h.name";
    assert_eq!(database.query(&format!("{definitions} ORDER BY 1")), ["a 3", "b 3"]);
}

fn a_start_repairs_whatever_differs_from_its_jobs(mut fleet: Fleet, database: &Database) {
    let schedule = schedule(&fleet, database);
    start(&mut fleet, &schedule, "a", &["web"]);
    let expected = registered(database);
    for change in [
        "UPDATE jobs SET digest = 'other' WHERE name = 'one'",
        "UPDATE job_progress SET digest = '' WHERE job = 'one'",
        "UPDATE job_progress SET schedule_of = 'other' WHERE job = 'disabled'",
        "DELETE FROM job_progress WHERE job = 'every'",
        "DELETE FROM start_watches WHERE job = 'one'",
        "UPDATE start_watches SET rule = '{}' WHERE job = 'every'",
    ] {
        fleet.drain(WAIT_TIMEOUT);
        database.execute(change);
        assert_ne!(registered(database), expected, "{change}");
        start(&mut fleet, &schedule, "a", &["web"]);
        assert_eq!(registered(database), expected, "{change}");
    }
}

fn a_host_that_is_no_longer_eligible_retires_its_own_watermark(mut fleet: Fleet, database: &Database) {
    let schedule = schedule(&fleet, database);
    let active = || database.query("SELECT target FROM job_progress WHERE job = 'every' AND digest <> ''");
    start(&mut fleet, &schedule, "a", &["web"]);
    assert_eq!(active(), ["a"]);
    fleet.drain(WAIT_TIMEOUT);
    start(&mut fleet, &schedule, "a", &[]);
    assert!(active().is_empty());
}
