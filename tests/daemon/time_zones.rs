//! Updates of the time zone rules while daemons run, on one host or across a restart.
//!
//! The test rules move Tokyo, which has no clock changes, by a few seconds. Sixty jobs each take one second of the
//! local minute, so some of them lie between the old and the new time whenever the update arrives.

use std::path::PathBuf;

use chrono::{DateTime, Utc};
use rustix::process::Signal;
use serde_json::Value;

use crate::cli::time_zones::install_tzdata;
use crate::support::cli::command;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const TOKYO: &str = "timezone = \"Asia/Tokyo\"";

/// Changes of the UTC offset in seconds. A smaller offset makes a local time come later.
const LATER: i64 = -3;
const EARLIER: i64 = 3;

fn tzdir(fleet: &Fleet, host: &str) -> PathBuf {
    fleet.folder().join(format!("tzdata-{host}"))
}

fn jobs(fleet: &Fleet, database: &Database) -> Schedule {
    let add = |all: Schedule, second| all.job(&format!("s{second}"), &format!("{second} * * * * *"), "true", &[TOKYO]);
    (0..60).fold(Schedule::new(fleet, database), add).bare("once", "true", &["at = \"2099-01-01T09:00\"", TOKYO])
}

fn launch(fleet: &mut Fleet, host: &str, schedule: &Schedule) {
    fleet.configure(host, &schedule.on(host));
    let tzdir = tzdir(fleet, host);
    fleet.launch_with(host, &[("TZDIR", tzdir.to_str().unwrap())]);
}

/// Starts hosts with the real offset, and waits for a run.
fn start(fleet: &mut Fleet, database: &Database, hosts: &[&str]) {
    let schedule = jobs(fleet, database);
    for host in hosts {
        install_tzdata(&tzdir(fleet, host), "9000a", 0);
        launch(fleet, host, &schedule);
    }
    fleet.wait_until_up();
    eventually("a job has run", WAIT_TIMEOUT, || database.runs().iter().any(|run| run.state == "succeeded"));
}

fn ask(fleet: &Fleet, host: &str, arguments: &[&str]) -> CommandOutput {
    command(&fleet.config_path(host), arguments).env("TZDIR", tzdir(fleet, host)).output().unwrap().into()
}

fn find(answer: &CommandOutput, field: &str, value: &str) -> Value {
    answer.objects().into_iter().find(|object| object[field] == value).unwrap_or_else(|| panic!("{answer:?}"))
}

/// The shift of the rules by which a run was scheduled.
fn shift_of(run: &Run) -> i64 {
    let second: i64 = run.job[1..].parse().unwrap();
    (second - run.scheduled_at.timestamp() + 30).rem_euclid(60) - 30
}

/// Waits for runs under the new rules and for catch-up, then checks that every local time ran exactly once.
#[track_caller]
fn assert_each_local_time_ran_once(database: &Database, shift: i64, since: DateTime<Utc>) {
    let local = |run: &Run| run.scheduled_at.timestamp() + shift_of(run);
    let new = || {
        let runs = database.runs().into_iter();
        runs.filter(|run| shift_of(run) == shift && run.scheduled_at > since).map(|run| local(&run)).collect::<Vec<_>>()
    };
    eventually("jobs run by the new rules", WAIT_TIMEOUT, || new().len() >= 4);
    let last = new().into_iter().max().unwrap();
    let times = || {
        let mut times: Vec<_> = database.runs().iter().map(local).filter(|time| *time <= last).collect();
        times.sort_unstable();
        times
    };
    eventually("no local time is left out", WAIT_TIMEOUT, || times().windows(2).all(|pair| pair[1] - pair[0] <= 1));
    assert!(times().windows(2).all(|pair| pair[0] != pair[1]), "a local time ran twice: {:?}", times());
    assert_eq!(database.rows("trigger_ranges"), Vec::<Value>::new());
    assert!(database.runs().iter().all(|run| run.state != "missed"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_update_on_one_host_moves_jobs_later_on_all_hosts_and_outlives_that_host() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    start(&mut fleet, &database, &["a", "b"]);
    install_tzdata(&tzdir(&fleet, "a"), "9000b", LATER);
    fleet["b"].wait_for_event("tzdata.changed", |event| event["version"] == "9000b");

    let status = ask(&fleet, "b", &["status", "--json"]);
    assert_eq!(find(&status, "host", "b")["tzdata"], "9000a");
    assert_eq!(find(&status, "kind", "time_zone")["tzdata"], "9000b");
    let check = find(&ask(&fleet, "b", &["doctor", "--json"]), "check", "time zone rules");
    assert_eq!(check["status"], "warn", "{check}");
    assert!(check["found"].as_str().unwrap().contains("b (9000a)"), "{check}");
    assert!(status.objects().iter().all(|object| object["kind"] != "disagreement"), "{status:?}");

    fleet["a"].kill9();
    assert_each_local_time_ran_once(&database, LATER, Utc::now());
}

#[test]
fn an_update_across_a_restart_moves_jobs_earlier_and_why_finds_old_runs() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    start(&mut fleet, &database, &["a"]);
    fleet.drain(WAIT_TIMEOUT);
    install_tzdata(&tzdir(&fleet, "a"), "9000b", EARLIER);
    let schedule = jobs(&fleet, &database);
    launch(&mut fleet, "a", &schedule);
    assert_each_local_time_ran_once(&database, EARLIER, Utc::now());

    let old = database.runs().into_iter().find(|run| shift_of(run) == 0 && run.state == "succeeded").unwrap();
    let local = (old.scheduled_at + chrono::TimeDelta::hours(9)).format("%Y-%m-%dT%H:%M:%S").to_string();
    let why = ask(&fleet, "a", &["why", &old.job, &local, "--json"]);
    let scheduled_at = old.scheduled_at.to_rfc3339_opts(chrono::SecondsFormat::Secs, true);
    assert_eq!(find(&why, "kind", "ran")["scheduled_at"], scheduled_at);
    assert_eq!(find(&why, "kind", "earlier_rules")["tzdata"], "9000a");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_host_that_has_not_polled_since_the_update_claims_nothing_by_the_old_rules() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    start(&mut fleet, &database, &["a"]);
    install_tzdata(&tzdir(&fleet, "b"), "9000a", 0);
    let rarely_polling = jobs(&fleet, &database).on("b").replace("ttl = \"8000ms\"", "ttl = \"1h\"");
    fleet.configure("b", &rarely_polling.replace("heartbeat = \"1200ms\"", "heartbeat = \"10m\""));
    let directory = tzdir(&fleet, "b");
    fleet.launch_with("b", &[("TZDIR", directory.to_str().unwrap())]);
    fleet.wait_until_up();
    let second_heartbeat = "SELECT name FROM hosts WHERE name = 'b' AND seen_at > started_at";
    eventually("b has sent its last heartbeat", WAIT_TIMEOUT, || !database.query(second_heartbeat).is_empty());
    // Without its row, the other host does not delay the switch for it, as after a network partition.
    database.execute("DELETE FROM hosts WHERE name = 'b'");
    install_tzdata(&tzdir(&fleet, "a"), "9000b", LATER);
    assert_each_local_time_ran_once(&database, LATER, Utc::now());
}

#[test]
fn a_reload_reads_the_update_and_moves_a_one_off_job() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    install_tzdata(&tzdir(&fleet, "a"), "9000a", 0);
    let due = Utc::now() + chrono::TimeDelta::hours(1);
    let at = format!("at = \"{}\"", (due + chrono::TimeDelta::hours(9)).format("%Y-%m-%dT%H:%M:%S"));
    let schedule = Schedule::new(&fleet, &database).timing(3_600_000, 600_000, 500);
    launch(&mut fleet, "a", &schedule.bare("once", "true", &[&at, TOKYO]));
    fleet.wait_until_up();
    let shift = due.timestamp() - Utc::now().timestamp() - 15;
    install_tzdata(&tzdir(&fleet, "a"), "9000b", shift);
    fleet["a"].signal(Signal::HUP);
    let run = database.wait_for_run("once", "succeeds", |run| run.state == "succeeded");
    assert_eq!(run.scheduled_at.timestamp(), due.timestamp() - shift);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn rules_from_a_half_installed_update_are_corrected_when_it_completes() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    install_tzdata(&tzdir(&fleet, "a"), "9000a", 0);
    let schedule = Schedule::new(&fleet, &database).job("daily", "0 9 * * *", "true", &[TOKYO]);
    launch(&mut fleet, "a", &schedule);
    fleet.wait_until_up();
    // Stalls each offer until the gate has a row.
    database.execute(
        "CREATE TABLE gate ();
         CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.01); END LOOP; RETURN NULL;
         END $$;
         CREATE TRIGGER stall AFTER INSERT ON time_zone_rules FOR EACH ROW EXECUTE FUNCTION stall()",
    );
    install_tzdata(&tzdir(&fleet, "a"), "9000b", 0);
    let stalled =
        "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()";
    eventually("the new version is offered with the old offset", WAIT_TIMEOUT, || !database.query(stalled).is_empty());
    install_tzdata(&tzdir(&fleet, "a"), "9000b", 3_600);
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    database.execute("INSERT INTO gate DEFAULT VALUES");
    fleet["a"].wait_for_event("tzdata.changed", |event| event["version"] == "9000b");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_migration_gives_existing_roles_the_rights_that_they_have_on_jobs() {
    let database = Database::empty_postgres();
    database.execute(concat!(
        "CREATE TABLE hosts (); CREATE TABLE jobs ();
         GRANT SELECT, INSERT, UPDATE ON jobs TO pg_monitor; GRANT SELECT ON jobs TO pg_signal_backend;\n",
        include_str!("../../migrations/postgres/0007_time_zones.sql")
    ));
    let granted = database.query(
        "SELECT grantee || ' ' || privilege_type FROM information_schema.role_table_grants
         WHERE table_name = 'time_zone_rules' AND grantee LIKE 'pg%' ORDER BY 1",
    );
    assert_eq!(granted, ["pg_monitor INSERT", "pg_monitor SELECT", "pg_signal_backend SELECT"]);
}
