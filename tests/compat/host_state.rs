//! What a release leaves on its host stays readable: the state directory, the handover state, the messages of running
//! shims and the sample configuration.

use std::assert_matches;
use std::fs;
use std::hash::Hasher;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use cronlatch::daemon::HandoverState;
use cronlatch::run::{HostLockOutcome, HostLocks};
use cronlatch::store::Claim;
use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};
use siphasher::sip::SipHasher13;

use super::build::Build;
use super::fixture::{RECORDED_HARDWARE, Restored, hardware_field, restore_state_directory};
use super::interface::files_below;
use super::json::differences;
use super::pending_operations::wait_for_cleanup;
use super::pending_work::recorded_run;
use super::release::{Release, for_each_release, for_each_release_since};
use super::scenario::{MAIN_HOST, render};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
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

/// Between the installation of a new binary and the upgrade, its `status` reads the record of the released daemon.
#[test]
#[ignore = "needs libfaketime"]
fn the_load_record_still_shows_which_settings_changed() {
    for_each_release_since("0.2.0", |release| {
        let (restored, current) = (Restored::new(release, "sqlite"), Build::current());
        current.succeed(&restored.config, "migrate");
        // The record is named after the path of the configuration, and counts only while its daemon locks it.
        let (state, mut hasher) = (restore_state_directory(release, &restored.fleet), SipHasher13::new());
        hasher.write(restored.config.as_os_str().as_bytes());
        let path = state.join(format!("loaded-config-{:016x}", hasher.finish()));
        fs::rename(file_starting_with(&state, "loaded-config-"), &path).unwrap();
        let record = fs::File::open(path).unwrap();
        flock(&record, FlockOperation::LockExclusive).unwrap();

        let drift = |config: &str| {
            restored.fleet.configure(MAIN_HOST, config);
            let mut status = restored.command_at(&current, restored.ended_at().as_str().unwrap(), "status --json");
            status.env("STATE_DIRECTORY", &state).env("CRONLATCH_DATABASE_URL", restored.database.url());
            let objects = CommandOutput::from(status.output().unwrap()).objects();
            let host = objects.iter().find(|object| object["kind"] == "host" && object["host"] == MAIN_HOST);
            host.unwrap()["config_drift"].clone()
        };
        let loaded = release.read("loaded.toml");
        assert_eq!(drift(&loaded), Value::Null, "the hash of a setting or a job has changed");
        let edited = drift(&loaded.replace(r#"labels = ["web"]"#, r#"labels = ["db"]"#));
        // These are the settings that need a restart, which `labels` did until 0.5.0.
        let settings = if release.is_at_least("0.5.0") { json!([]) } else { json!(["daemon.labels"]) };
        assert_eq!(edited["settings"], settings, "{edited}");
    });
}

/// The handover state and the messages of shims are not stored data, and were last recorded for release 0.4.0.
#[track_caller]
fn for_each_release_with_handover(since: &str, check: impl Fn(&Release) + Sync) {
    for_each_release_since(since, |release| {
        if !release.is_at_least("0.5.0") {
            check(release);
        }
    });
}

#[test]
fn handover_state_is_accepted_and_survives_a_round_trip() {
    for_each_release_with_handover("0.1.0", |release| {
        let released = release.json_lines("handover.json")[0]["told"].take();
        let stores_output = release.is_at_least("0.2.0");
        for list in ["runs", "put_by", "held_off"].into_iter().chain(stores_output.then_some("recordings")) {
            assert!(released[list][0] != Value::Null, "the fixture has no {list}");
        }
        if release.is_at_least("0.3.0") {
            assert_has_encoded_keys(release, &released["runs"]);
        }
        assert_eq!(released["from"], release.version);
        let state: HandoverState = serde_json::from_str(&released.to_string()).unwrap();
        let changes = differences("state", &released, &serde_json::to_value(state).unwrap(), &[]);
        release.assert_compatible("the handover state", &changes);

        // The release runs this command of its successor before it hands over.
        let restored = Restored::new(release, "sqlite");
        let database = restored.database.url().replace("sqlite://", "SQLite ");
        let arguments = ["check-handover", "--state", "1", "--wire", "1", "--database", &database, "--host", MAIN_HOST];
        let answer = crate::support::cli::run_cli(&restored.config, &arguments);
        assert_eq!(answer.code, 0, "{answer:?}");
    });
}

/// Requires the running jobs to have every key that the release encodes in a job's environment.
fn assert_has_encoded_keys(release: &Release, runs: &Value) {
    let values_of = |variable: &str| -> String {
        let runs = runs.as_array().unwrap().iter();
        runs.filter_map(|run| run["assignment"]["job"]["env"][variable].as_str()).collect()
    };
    for variable in ["CRONLATCH_PASS_ENV", "CRONLATCH_LINGER_MS"] {
        assert!(!values_of(variable).is_empty(), "the fixture has no job with {variable}");
    }
    let extra_keys = values_of("CRONLATCH_EXTRA_KEYS");
    let keys = "notify expect_duration store_output lock_slots inherit cluster_lock exclusive host_splay on_stop \
                group_limits retries_elsewhere no_retry_codes prefer_hosts is_balanced";
    let later_keys = "alert_if_late on_stop_local same_host mask on_background_kill alert_on_output decline_codes";
    for key in keys.split(' ').chain(later_keys.split(' ').filter(|_| release.is_at_least("0.4.0"))) {
        assert!(extra_keys.contains(&format!("\"{key}\":")), "the fixture has no job with {key}");
    }
}

/// Shims started by a release keep running after an upgrade, so these messages pass between versions. Every release has
/// them, including those that a recording cannot provoke.
#[test]
fn shim_messages_survive_a_round_trip() {
    let (time, survivors) = (json!({"secs": 7, "nanos": 5}), json!({"count": 1, "names": ["sleep"]}));
    let ended = |exit, stop| json!({"Ended": {"exit": exit, "by_itself": stop, "cpu": time, "memory_peak_kib": 9}});
    let messages = [
        json!({"Order": {"Deadline": time}}),
        json!({"Order": {"Terminate": time}}),
        json!({"Order": {"Signal": 1}}),
        json!({"Order": "Kill"}),
        json!({"LeftBehind": survivors}),
        json!({"Unkillable": survivors}),
        ended(json!({"Code": 3}), None),
        ended(json!({"Signal": 9}), Some("Deadline")),
        ended(json!({"Signal": 15}), Some("DaemonGone")),
    ];
    for message in messages {
        assert_round_trip(&Release::all()[0], &json!({"version": 1, "message": message}));
    }
}

#[test]
fn recorded_shim_messages_survive_a_round_trip() {
    for_each_release_with_handover("0.2.0", |release| {
        let text = release.read("shim.jsonl");
        let mut kinds =
            vec!["Started", "NotStarted", "Deadline", "Terminate", "LeftBehind", "ExitedBeforeStop", "Ended"];
        if release.is_at_least("0.3.0") {
            kinds.extend(["Reason", "Remarks"]);
        }
        if release.is_at_least("0.4.0") {
            kinds.push("Variables");
        }
        for kind in kinds {
            assert!(text.contains(&format!("\"{kind}\"")), "the fixture has no {kind} message");
        }
        release.json_lines("shim.jsonl").iter().for_each(|message| assert_round_trip(release, message));
    });
}

/// The recording provokes only one of the reasons.
#[test]
fn every_stop_reason_survives_a_round_trip() {
    let reasons = "timeout cancelled replaced shutdown lease_lost daemon_lost out_of_memory signal left_behind";
    for_each_release_since("0.3.0", |release| {
        for reason in reasons.split(' ') {
            assert_round_trip(release, &json!({"version": 1, "message": {"Order": {"Reason": reason}}}));
        }
    });
}

#[track_caller]
fn assert_round_trip(release: &Release, message: &Value) {
    let encoded = cronlatch::shim::reencode_message(message.to_string().as_bytes()).into_iter().flatten().next();
    let encoded = encoded.unwrap_or_else(|| panic!("no longer understood: {message}"));
    let changes = differences("", message, &serde_json::from_slice(&encoded).unwrap(), &[]);
    release.assert_compatible("a shim message", &changes);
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
