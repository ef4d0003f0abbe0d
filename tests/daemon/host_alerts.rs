//! Stopped hosts, planned work, and the problems that are alerted once they have lasted.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use chrono::{SecondsFormat, TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::Value;

use super::cluster_alerts::{Hook, TWO_CHECKS};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

const WATCHED: [&str; 2] = ["run_on = 'every'", "alert_if_no_success = '1d'"];

/// No live host has this job, so none runs its `on_stop`.
pub(super) const OWED_CLEANUP: &str = r#"INSERT INTO cleanups VALUES (
    '01a2b112-55d4-71db-ab16-c524445281ea', 'elsewhere', '', 'gone', 'lock', 'lock', 1, false, false,
    '{"scheduled_at": "2026-01-01T00:00:00Z", "attempt": 1, "particulars": {"parameters": {}}}', 'lost', 0, NULL,
    '2026-01-01T00:00:00.000Z', '2026-01-01T00:00:00.000Z')"#;

#[track_caller]
fn cli(fleet: &Fleet, arguments: &[&str]) -> String {
    let output = run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(output.code, 0, "{output:?}");
    output.stdout
}

/// Returns one field of each object that a command prints.
fn listed(fleet: &Fleet, arguments: &[&str], field: &str) -> Vec<String> {
    let objects: Vec<Value> = serde_json::from_str(&run_cli(&fleet.config_path("a"), arguments).stdout).unwrap();
    objects.iter().map(|object| object[field].as_str().unwrap().to_owned()).collect()
}

fn problems(fleet: &Fleet) -> Vec<String> {
    listed(fleet, &["status", "--check", "--json"], "summary")
}

fn stop(fleet: &mut Fleet, host: &str) {
    fleet[host].signal(Signal::TERM);
    assert!(fleet[host].wait_exit(WAIT_TIMEOUT).success());
}

fn reload(fleet: &Fleet, host: &str, config: &str) {
    fleet.configure(host, config);
    fleet[host].signal(Signal::HUP);
}

fn has_timer(database: &Database, incident: &str) -> bool {
    database.rows("problem_timers").iter().any(|row| row["incident"] == incident)
}

#[track_caller]
fn age(database: &Database, incident: &str, minutes: i64) {
    eventually(format!("{incident} is noticed"), WAIT_TIMEOUT, || has_timer(database, incident));
    let since = (Utc::now() - TimeDelta::minutes(minutes)).to_rfc3339_opts(SecondsFormat::Millis, true);
    database.execute(&format!("UPDATE problem_timers SET since = '{since}' WHERE incident = '{incident}'"));
}

fn stopped_hosts_are_reported_unless_excused(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let other = || Schedule::new(&fleet, database).job("unwatched", NEVER, "true", &WATCHED[..1]);
    let (without_backup, schedule) = (other(), other().job("backup", NEVER, "true", &WATCHED));
    fleet.start(&["a", "drained", "killed", "lost", "returns"], |host| hook.added_to(&schedule.on(host)));
    fleet.configure("pod", &hook.added_to(&schedule.on("pod")));
    fleet.launch_with("pod", &[("CRONLATCH_EPHEMERAL", "1")]);
    fleet.wait_until_up();
    reload(&fleet, "lost", "invalid");
    eventually("the refusal is recorded", WAIT_TIMEOUT, || !database.rows("incidents").is_empty());
    cli(&fleet, &["hosts", "drain", "drained"]);
    cli(&fleet, &["hosts", "drain", "killed", "--expect", "2h"]);
    fleet["killed"].kill9();
    ["drained", "pod", "lost", "returns"].iter().for_each(|host| stop(&mut fleet, host));

    let alert = hook.wait_for("host_down", "host/lost")["text"].to_string();
    assert!(alert.contains("there: backup.") && alert.contains("ephemeral"), "{alert}");
    hook.wait_for("host_down", "host/returns");
    assert!(["host/drained", "host/killed", "host/pod"].iter().all(|incident| hook.events(incident).is_empty()));
    assert_eq!(problems(&fleet), ["lost is stopped", "returns is stopped"]);
    assert_eq!(listed(&fleet, &["hosts", "--json"], "host"), ["a", "drained", "killed"]);
    assert_eq!(listed(&fleet, &["hosts", "--json", "--all"], "host"), ["a", "drained", "killed", "lost", "returns"]);
    assert!(cli(&fleet, &["hosts"]).contains("drained, stopped"));
    assert!(cli(&fleet, &["status"]).lines().any(|line| line.starts_with("lost ") && line.contains("stopped, ")));

    cli(&fleet, &["hosts", "undrain", "killed"]);
    cli(&fleet, &["hosts", "drain", "drained", "--expect", "1ms"]);
    cli(&fleet, &["hosts", "forget", "lost"]);
    fleet.launch("returns");
    assert_eq!(hook.wait_for("host_up", "host/lost")["reason"], "forgotten");
    assert_eq!(hook.wait_for("config_valid", "config/lost")["reason"], "forgotten");
    assert_eq!(hook.wait_for("host_up", "host/returns")["reason"], Value::Null);
    hook.wait_for("host_down", "host/killed");
    hook.wait_for("host_down", "host/drained");

    ["a", "returns"].iter().for_each(|host| reload(&fleet, host, &hook.added_to(&without_backup.on(host))));
    assert_eq!(hook.wait_for("host_up", "host/drained")["reason"], "not_needed");
    assert!(!problems(&fleet).contains(&"drained is stopped".to_owned()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn stopped_hosts_are_reported_unless_excused_on_postgres() {
    stopped_hosts_are_reported_unless_excused(Fleet::new(), &Database::postgres());
}

#[test]
fn stopped_hosts_are_reported_unless_excused_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    stopped_hosts_are_reported_unless_excused(fleet, &database);
}

fn lasting_problems_are_reported_until_they_end(mut fleet: Fleet, database: &Database) {
    let (hook, tokens) = (Hook::new(), fleet.folder().join("tokens"));
    fs::write(&tokens, "read 0123456789abcdef\n").unwrap();
    fs::set_permissions(&tokens, fs::Permissions::from_mode(0o600)).unwrap();
    let slow = "test -e quick || exec sleep 60";
    let jobs = || Schedule::new(&fleet, database).job("slow", EVERY_SECOND, slow, &["overlap = 'replace'"]);
    let (config, twin) = (jobs().on("a"), jobs().job("extra", NEVER, "true", &[]).on("a"));
    let config = format!("{}[http]\nlisten = '127.0.0.1:0'\ntoken_file = {tokens:?}\n", hook.added_to(&config));
    fleet.start(&["a"], |_| config.replace("[daemon]\n", "[daemon]\nignore_problems = ['disagreement']\n"));
    fleet.start(&["twin"], |_| twin.clone());
    fleet.wait_until_up();
    fs::write(&tokens, "invalid\n").unwrap();
    database.execute(OWED_CLEANUP);
    age(database, "disagreement", 61);
    age(database, "replaced/slow", 55);
    assert_eq!(hook.wait_for("problem", "duplicate_host/a")["host"], "a");
    assert_eq!(hook.wait_for("problem", "token_file/a")["reason"], "token_file");
    hook.wait_for("problem", "on_stop_pending/elsewhere");
    database.execute("DELETE FROM cleanups");
    let found = problems(&fleet).join(", ");
    assert!(found.contains("several daemons are named a") && found.contains("a refused its token file"), "{found}");
    assert!(hook.events("disagreement").is_empty() && hook.events("replaced/slow").is_empty());
    cli(&fleet, &["mute", "slow", "--for", "1h"]);
    eventually("the mute stops the timer", WAIT_TIMEOUT, || !has_timer(database, "replaced/slow"));
    cli(&fleet, &["unmute", "slow"]);
    age(database, "replaced/slow", 61);
    reload(&fleet, "a", &config);
    hook.wait_for("problem", "disagreement");
    hook.wait_for("problem", "replaced/slow");

    fs::write(fleet.folder().join("quick"), "").unwrap();
    fs::write(&tokens, "read 0123456789abcdef\n").unwrap();
    hook.wait_for("problem_ended", "replaced/slow");
    stop(&mut fleet, "twin");
    cli(&fleet, &["pause", "--all"]);
    age(database, "endless_window", 24 * 60 + 1);
    hook.wait_for("problem", "endless_window");
    cli(&fleet, &["resume", "--window"]);
    for incident in ["duplicate_host/a", "token_file/a", "on_stop_pending/elsewhere", "disagreement", "endless_window"]
    {
        hook.wait_for("problem_ended", incident);
        assert_eq!(hook.events(incident), ["problem", "problem_ended"], "{incident}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn lasting_problems_are_reported_until_they_end_on_postgres() {
    lasting_problems_are_reported_until_they_end(Fleet::new(), &Database::postgres());
}

#[test]
fn lasting_problems_are_reported_until_they_end_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    lasting_problems_are_reported_until_they_end(fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_outage_is_reported_only_after_the_maintenance_windows_despite_a_restart() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("job", NEVER, "true", &[]);
    fleet.start(&["a", "restarts"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    let times = [8, 13].map(|seconds| Utc::now() + TimeDelta::seconds(seconds));
    let [middle, end] = times.map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
    cli(&fleet, &["pause", "--all", "--from", &middle, "--until", &end]);
    cli(&fleet, &["pause", "--all", "--until", &middle]);
    proxy.set(Mode::Reset);
    stop(&mut fleet, "restarts");
    fleet.launch("restarts");
    eventually("an outage is reported", WAIT_TIMEOUT, || !hook.alerts().is_empty());
    assert!(Utc::now() > times[1], "{:?}", hook.alerts());
    hook.wait_for("database_down", "database/a");
    hook.wait_for("database_down", "database/restarts");
}

#[test]
fn a_window_excuses_a_dead_host_and_forgetting_it_resolves_a_possible_outage() {
    let (mut fleet, hook) = (Fleet::new(), Hook::new());
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    let resolves = r#"bodies.recovery = '{"event": "{{event}}", "incident": "{{incident}}"}'"#;
    fleet.start(&["a", "b", "c"], |host| hook.added_to(&schedule.on(host)) + resolves);
    fleet.wait_until_up();
    fleet["c"].kill9();
    hook.wait_for("host_down", "host/c");
    cli(&fleet, &["pause", "--all", "--for", "1h"]);
    fleet["b"].kill9();
    cli(&fleet, &["hosts", "forget", "c"]);
    hook.wait_for("database_up", "database/c");
    stays("the window excuses it", schedule.heartbeat() * 3 + TWO_CHECKS, || hook.events("host/b").is_empty());
    cli(&fleet, &["resume", "--window"]);
    hook.wait_for("host_down", "host/b");
}
