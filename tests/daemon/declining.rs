//! `decline_codes` with real daemons. The simulator combines it with faults, backlogs and pauses.

use std::fs;

use super::cluster_alerts::Hook;
use super::host_choice::wait_until_acquainted;
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases! {
    a_declined_trigger_goes_to_the_primary_and_uses_no_retry,
    a_trigger_that_every_host_declines_is_skipped,
    a_job_that_keeps_declining_becomes_late,
    a_retry_follows_a_failover,
    a_trigger_is_missed_if_the_remaining_host_stays_away,
}

const DECLINES: &str = "decline_codes = [75]";
const A_FIRST: &str = "prefer_hosts = 'a'";
const GUARD: &str = "test -e primary-$CRONLATCH_HOST || { echo standby; exit 75; }";

fn start(fleet: &mut Fleet, database: &Database, primary: &str, config: impl Fn(&str) -> String) {
    fs::write(fleet.folder().join(format!("primary-{primary}")), "").unwrap();
    fleet.start(&["a", "b"], config);
    wait_until_acquainted(fleet, database);
}

/// Returns the host, state and reason of each attempt of the job's only trigger.
fn attempts(database: &Database, job: &str) -> Vec<String> {
    let mut runs = database.runs_of(job);
    runs.sort_by_key(|run| run.attempt);
    let describe = |run: Run| Vec::from_iter([run.host, Some(run.state), run.reason].into_iter().flatten()).join(" ");
    runs.into_iter().map(describe).collect()
}

fn a_declined_trigger_goes_to_the_primary_and_uses_no_retry(mut fleet: Fleet, database: &Database) {
    let (work, keys) = (format!("{GUARD}; ! mkdir failed"), [DECLINES, A_FIRST, "retries = 1", "retry_delay = '0s'"]);
    let schedule =
        Schedule::new(&fleet, database).job("job", NEVER, &work, &keys).bare("next", "true", &["after = ['job']"]);
    start(&mut fleet, database, "b", |host| schedule.on(host));
    let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(cli(&["trigger", "job", "--wait"]).code, 0);

    assert_eq!(attempts(database, "job"), ["a skipped declined", "b failed", "b succeeded"]);
    let next = database.wait_for_run("next", "succeeds", |run| run.state == "succeeded");
    let why = cli(&["why", "job", &next.scheduled_at.to_rfc3339()]).stdout;
    assert!(why.contains("Declined on a") && why.contains("after another host declined it"), "{why}");
    assert_eq!(cli(&["status", "--check"]).code, 0);
}

fn a_trigger_that_every_host_declines_is_skipped(mut fleet: Fleet, database: &Database) {
    let pings = Receiver::start(|_, _| 200);
    let ping = format!("ping_url = '{}/job'", pings.url);
    let schedule = Schedule::new(&fleet, database)
        .job("job", NEVER, GUARD, &[DECLINES, A_FIRST, &ping])
        .bare("next", "true", &["after = ['job']"])
        .job("tied", NEVER, GUARD, &[DECLINES])
        .job("each", NEVER, GUARD, &[DECLINES, "run_on = 'every'"]);
    start(&mut fleet, database, "none", |host| schedule.on(host));
    let config = fleet.config_path("a");
    assert_eq!(run_cli(&config, &["trigger", "job", "--wait"]).code, 1);
    assert_eq!(attempts(database, "job"), ["a skipped declined", "b skipped declined", "skipped all_declined"]);
    assert_eq!(run_cli(&config, &["logs", "job"]).stdout, "standby\n");
    assert_eq!(run_cli(&config, &["trigger", "tied", "--host", "b", "--wait"]).code, 1);
    assert_eq!(attempts(database, "tied"), ["b skipped declined", "skipped all_declined"]);
    assert_eq!(run_cli(&config, &["trigger", "each", "--host", "b", "--wait"]).code, 1);
    assert_eq!(attempts(database, "each"), ["b skipped declined"]);

    fleet.drain_and_keep(WAIT_TIMEOUT);
    assert!(database.runs_of("next").is_empty());
    assert_eq!(Vec::from_iter(pings.requests().iter().map(|ping| ping.endpoint().to_owned())), ["/job/start"; 2]);
}

/// The guard takes long enough for its start to be recorded.
fn a_job_that_keeps_declining_becomes_late(mut fleet: Fleet, database: &Database) {
    let (hook, work) = (Hook::new(), format!("sleep 1.2; {GUARD}"));
    let keys = [DECLINES, "notify = ['hook']", "alert_if_late = '3s'"];
    let schedule = Schedule::new(&fleet, database).job("job", EVERY_SECOND, &work, &keys);
    start(&mut fleet, database, "none", |host| hook.added_to(&schedule.on(host)));
    hook.wait_for("late", "job/job");
    let why = run_cli(&fleet.config_path("a"), &["why", "job"]).stdout;
    assert!(!why.contains("No trigger"), "{why}");

    fs::write(fleet.folder().join("primary-b"), "").unwrap();
    hook.wait_for("recovery", "job/job");
    assert_eq!(hook.events("job/job"), ["late", "recovery"]);
}

fn a_retry_follows_a_failover(mut fleet: Fleet, database: &Database) {
    let work = format!("{GUARD}; ! mv primary-b primary-a");
    let keys = [DECLINES, A_FIRST, "retries = 1", "retry_delay = '0s'"];
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, &work, &keys);
    start(&mut fleet, database, "b", |host| schedule.on(host));
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "job", "--wait"]).code, 0);
    assert_eq!(attempts(database, "job"), ["a skipped declined", "b failed", "b skipped declined", "a succeeded"]);
}

fn a_trigger_is_missed_if_the_remaining_host_stays_away(mut fleet: Fleet, database: &Database) {
    let (hook, keys) = (Hook::new(), [DECLINES, "notify = ['hook']", "start_deadline = '5s'"]);
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, GUARD, &keys);
    start(&mut fleet, database, "b", |host| hook.added_to(&schedule.on(host)));
    let config = fleet.config_path("a");
    assert_eq!(run_cli(&config, &["hosts", "drain", "b"]).code, 0);
    assert_eq!(run_cli(&config, &["trigger", "job", "--wait"]).code, 1);
    assert_eq!(attempts(database, "job"), ["a skipped declined", "missed no_host"]);
    hook.wait_for("failure", "job/job");
}

#[test]
fn a_failure_stands_if_its_retry_is_declined_everywhere() {
    let (mut fleet, hook, pings) = (Fleet::new(), Hook::new(), Receiver::start(|_, _| 200));
    let database = Database::sqlite_in(fleet.folder());
    let ping = format!("ping_url = '{}/job'", pings.url);
    let keys = [DECLINES, "retries = 1", "retry_delay = '0s'", "notify = ['hook']", &ping];
    let schedule =
        Schedule::new(&fleet, &database).job("job", NEVER, &format!("{GUARD}; echo broken; ! rm primary-b"), &keys);
    start(&mut fleet, &database, "b", |host| hook.added_to(&schedule.on(host)));
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "job", "--wait"]).stdout, "broken\n");
    assert_eq!(hook.wait_for("failure", "job/job")["exit_code"], 1);
    eventually("the failure is pinged", WAIT_TIMEOUT, || {
        pings.requests().iter().any(|it| it.endpoint() == "/job/fail")
    });
}

#[test]
fn a_declined_trigger_waits_for_a_drained_host_but_not_for_one_without_the_job() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = || Schedule::new(&fleet, &database).job("job", NEVER, GUARD, &[DECLINES]);
    let (on_a, on_b) = (schedule().job("own", NEVER, GUARD, &[DECLINES]), schedule());
    start(&mut fleet, &database, "b", |host| if host == "a" { on_a.on(host) } else { on_b.on(host) });
    let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    assert_eq!(cli(&["hosts", "drain", "b"]).code, 0);
    fleet.trigger("a", "job");
    eventually("host a has declined", WAIT_TIMEOUT, || database.runs_of("job").len() == 2);
    assert_eq!(cli(&["trigger", "own", "--wait"]).code, 1);
    assert_eq!(attempts(&database, "job"), ["a skipped declined", "waiting other_host"]);

    assert_eq!(cli(&["hosts", "undrain", "b"]).code, 0);
    database.wait_for_run("job", "succeeds", |run| run.state == "succeeded");
}
