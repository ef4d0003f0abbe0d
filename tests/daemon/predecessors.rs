//! A restarted daemon frees its predecessor's locks, but only with a proof that their processes are gone.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::on_stop::{ON_STOP, WORK, kill_all, lines, tree, wait_for_line};
use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::is_alive;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// A lease that outlasts every test, so that no lock is freed by expiring.
pub fn long_lease(fleet: &Fleet, database: &Database) -> Schedule {
    Schedule::new(fleet, database).timing(600_000, 1_000, 500)
}

fn state_of(fleet: &Fleet, host: &str) -> PathBuf {
    fleet.folder().join(host).join(format!("state-{host}"))
}

fn records(fleet: &Fleet, host: &str) -> Vec<PathBuf> {
    fs::read_dir(state_of(fleet, host).join("daemons")).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[track_caller]
pub fn wait_until_freed(database: &Database, job: &str) {
    let lost = database.wait_for_run(job, "is lost", |run| run.state == "lost");
    assert_eq!(lost.reason.as_deref(), Some("daemon_restarted"));
}

#[track_caller]
pub fn assert_stays_held(database: &Database, job: &str) {
    let is_held = || !database.lock(&format!("job:{job}")).unwrap().is_released;
    stays("the lock is held", Duration::from_secs(2), || is_held() && !database.runs_of(job).iter().any(Run::is_final));
}

fn start_job(keys: &[&str]) -> (Fleet, Database, Schedule) {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = long_lease(&fleet, &database).job("job", NEVER, WORK, keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    wait_for_line(&fleet, "starts", 0);
    (fleet, database, schedule)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn each_run_is_freed_when_its_own_processes_are_gone() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let stubborn = "trap '' TERM; echo >> starts; until test -e go; do sleep 0.05; done";
    let schedule = long_lease(&fleet, &database)
        .job("job", NEVER, WORK, &[ON_STOP[0], "on_crash = \"rerun\""])
        .job("stubborn", NEVER, stubborn, &["kill_grace = \"5m\""])
        .job("resting", NEVER, "false", &["retries = 1", "retry_delay = \"5m\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    ["job", "stubborn", "resting"].into_iter().for_each(|job| fleet.trigger("a", job));
    wait_for_line(&fleet, "starts", 1);
    database.wait_for_run("resting", "waits for its retry", |run| run.attempt == 2);
    let lost = database.runs_of("job").remove(0).id;
    fleet["a"].kill9();
    fleet.launch("a");

    wait_until_freed(&database, "job");
    wait_for_line(&fleet, "starts", 2);
    assert_eq!(lines(&fleet, "stops"), [format!("daemon_lost a a {lost}")]);
    assert!(run_cli(&fleet.config_path("a"), &["logs", &lost]).stdout.contains("cleaning"));
    assert_stays_held(&database, "stubborn");

    fs::write(fleet.folder().join("go"), "").unwrap();
    ["stubborn", "resting"].into_iter().for_each(|job| wait_until_freed(&database, job));
    assert!(["job:stubborn", "job:resting"].iter().all(|lock| database.lock(lock).unwrap().is_released));
    eventually("the old record is deleted", WAIT_TIMEOUT, || records(&fleet, "a").len() == 1);
}

#[test]
fn an_on_stop_that_failed_without_the_daemon_comes_before_the_rerun() {
    let (mut fleet, _database, _) = start_job(&[ON_STOP[0], "on_crash = \"rerun\""]);
    fs::write(fleet.folder().join("broken"), "").unwrap();
    fleet["a"].kill9();
    fleet.launch("a");
    assert!(wait_for_line(&fleet, "stops", 1).starts_with("lost a a"));
    fleet["a"].wait_for_event("run.on_stop_failed", |_| true);
    assert_eq!(lines(&fleet, "starts").len(), 1);
    fs::remove_file(fleet.folder().join("broken")).unwrap();
    wait_for_line(&fleet, "starts", 1);
}

#[test]
fn nothing_is_freed_while_a_job_has_outlived_its_supervisors() {
    let (mut fleet, database, _) = start_job(&[]);
    let job: i32 = lines(&fleet, "pid")[0].parse().unwrap();
    kill_all(&Vec::from_iter(tree(fleet["a"].pid()).into_iter().filter(|pid| *pid != job)));
    fleet.launch("a");
    fleet.wait_until_up();
    assert_stays_held(&database, "job");
    assert!(is_alive(job));
}

#[test]
fn a_copy_of_the_state_directory_frees_nothing_even_after_a_boot() {
    let (mut fleet, database, schedule) = start_job(&[]);
    for (host, is_rebooted) in [("copy", false), ("clone", true)] {
        fleet.configure(host, "");
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([state_of(&fleet, "a"), state_of(&fleet, host)])
                .status()
                .unwrap()
                .success()
        );
        if is_rebooted {
            records(&fleet, host).iter().for_each(pretend_reboot);
        }
        fleet.start(&[host], |_| schedule.on("a"));
    }
    fleet.wait_until_up();
    assert_stays_held(&database, "job");
}

#[test]
fn a_reboot_is_a_proof_only_on_known_hardware_and_without_a_heartbeat_since() {
    let (mut fleet, database, _) = start_job(&[]);
    kill_all(&tree(fleet["a"].pid()));
    let record = records(&fleet, "a").remove(0);
    pretend_reboot(&record);
    let has_hardware_identity = !fs::read_to_string(&record).unwrap().contains("\"hardware\":[]");
    fleet.launch("a");
    fleet.wait_until_up();
    assert_stays_held(&database, "job");

    let instance = record.file_name().unwrap().display();
    database.execute(&format!("UPDATE hosts SET seen_at = '2001-01-01T00:00:00.000Z' WHERE instance = '{instance}'"));
    if has_hardware_identity { wait_until_freed(&database, "job") } else { assert_stays_held(&database, "job") }
}

/// Changes the boot ID in a record, without replacing the file.
fn pretend_reboot(record: &PathBuf) {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    let text = fs::read_to_string(record).unwrap();
    assert!(text.contains(boot.trim()));
    fs::write(record, text.replace(boot.trim(), "an earlier boot")).unwrap();
}

#[test]
fn an_upgraded_daemon_is_not_taken_for_dead_but_its_crash_is_proven() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = ["retries = 1", "retry_delay = \"5m\""];
    let schedule = long_lease(&fleet, &database).job("job", NEVER, "false", &keys);
    let mut first = super::upgrade::launch(&fleet, "a", &schedule.on("a"));
    super::upgrade::upgrade(&fleet, &first);
    fleet.trigger("a", "job");
    database.wait_for_run("job", "waits for its retry", |run| run.attempt == 2);

    // This daemon shares the state directory.
    let mut second = fleet.start_installed("a", &[]);
    stays("the lock is held", Duration::from_secs(2), || !database.lock("job:job").unwrap().is_released);
    first.kill9();
    second.kill9();
    let _third = fleet.start_installed("a", &[]);
    wait_until_freed(&database, "job");
}
