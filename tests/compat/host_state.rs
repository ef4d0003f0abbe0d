//! What a release leaves on its host stays readable: the state directory and the sample configuration.

use std::assert_matches;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use cronlatch::run::{HostLockOutcome, HostLocks};
use cronlatch::store::Claim;
use serde_json::Value;

use super::build::Build;
use super::fixture::{RECORDED_HARDWARE, Restored, hardware_field, restore_state_directory};
use super::interface::files_below;
use super::pending_operations::wait_for_cleanup;
use super::pending_work::recorded_run;
use super::release::{Release, for_each_release, for_each_release_since};
use super::scenario::{MAIN_HOST, render};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;

/// The claim of the last run that the release started without its database.
pub fn offline_claim(release: &Release) -> Claim {
    let file = files_below(&release.fixtures.join("state/unrecorded")).into_iter().max().unwrap();
    let mut first: Value = serde_json::from_str(fs::read_to_string(file).unwrap().lines().next().unwrap()).unwrap();
    serde_json::from_value(first["claim"].take()).unwrap()
}

fn file_starting_with(directory: &Path, prefix: &str) -> PathBuf {
    let has_prefix = |file: &PathBuf| file.file_name().unwrap().as_bytes().starts_with(prefix.as_bytes());
    files_below(directory).into_iter().find(has_prefix).unwrap_or_else(|| panic!("the fixture has no {prefix}*"))
}

#[test]
fn a_host_lock_still_remembers_its_last_trigger() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    for_each_release(|release| {
        let (fleet, claim) = (Fleet::new(), offline_claim(release));
        let locks = HostLocks::new(Some(&restore_state_directory(release, &fleet)));
        let answer = runtime.block_on(locks.take(&claim.claimant.resource, &claim.trigger, false)).unwrap();
        assert_matches!(answer, HostLockOutcome::RanBefore);
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_token_record_still_detects_an_older_database() {
    let webhook = Receiver::start(|_, _| 200);
    for_each_release(|release| {
        let (mut fleet, database) = (Fleet::new(), Database::empty_postgres());
        let record = file_starting_with(&restore_state_directory(release, &fleet), "highest-token-");
        let record = fs::read_to_string(record).unwrap();
        let [token, identity, ..] = record.lines().collect::<Vec<_>>()[..] else { panic!("{record}") };
        let config = render(&release.read("scenario.toml"), &fleet, database.url(), &webhook, MAIN_HOST);
        fleet.configure(MAIN_HOST, &config);
        Build::current().succeed(&fleet.config_path(MAIN_HOST), "migrate");
        database.execute(&format!("UPDATE database_identity SET identity = '{identity}'"));
        fleet.launch(MAIN_HOST);
        let event = fleet[MAIN_HOST].wait_for_event("database.behind", |_| true);
        assert_eq!(event["highest_token"], token.parse::<i64>().unwrap(), "{event}");
    });
}

/// The run's lease outlasts the downtime, so only the record can free its lock.
#[test]
#[ignore = "needs PostgreSQL"]
fn the_daemon_record_still_proves_that_a_run_has_stopped() {
    for_each_release_since("0.3.0", |release| {
        let mut restored = Restored::new(release, "postgres");
        let runs = restored.database.runs();
        let holder = recorded_run(&runs, "holds-all-slots", "running");
        // A record counts only on the machine that wrote it, so it gets the identity that a first daemon finds here.
        restored.resume();
        restored.fleet[MAIN_HOST].kill9();
        let records = restored.config.with_file_name(format!("state-{MAIN_HOST}")).join("daemons");
        let own = fs::read_to_string(&files_below(&records)[0]).unwrap();
        let instance = holder.row["instance"].as_str().unwrap();
        let record = release.read(&format!("state/daemons/{instance}"));
        fs::write(records.join(instance), record.replace(RECORDED_HARDWARE, hardware_field(&own))).unwrap();

        restored.fleet.launch(MAIN_HOST);
        let run = restored.database.wait_for_run(&holder.job, "is lost", |run| run.state == "lost");
        assert_eq!(run.reason.as_deref(), Some("daemon_restarted"));
        wait_for_cleanup(&restored, holder, "cleaned after daemon_lost");
        Build::current().succeed(&restored.config, "lock archive -- true");
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_saved_alert_is_delivered_and_its_incident_ends() {
    for_each_release_since("0.3.0", |release| {
        let saved = release.json_lines(&format!("state/alerts-{MAIN_HOST}.json")).remove(0);
        let queued: Value = serde_json::from_str(saved["queue"][0]["payload"].as_str().unwrap()).unwrap();
        let mut restored = Restored::new(release, "postgres");
        restore_state_directory(release, &restored.fleet);
        restored.resume();
        let alerts = restored.wait_for_alerts(&format!("database/{MAIN_HOST}"), "database_up");
        assert_eq!(alerts.iter().map(|body| &body["event"]).collect::<Vec<_>>(), ["database_down", "database_up"]);
        assert_eq!(alerts[0]["notification_id"], queued["notification_id"].as_str().unwrap());
    });
}

#[test]
fn the_released_sample_configuration_loads_with_all_its_defaults_spelled_out() {
    let commented_key = regex::Regex::new(r"(?m)^#(\w+ = )").unwrap();
    for_each_release(|release| {
        let fleet = Fleet::new();
        fleet.configure("a", &commented_key.replace_all(&release.read("sample.toml"), "$1"));
        let loaded = cronlatch::config::load(&fleet.config_path("a"));
        assert_eq!((loaded.problems, loaded.jobs.len()), (vec![], 4));
    });
}
