//! Data written by the release opens whole: databases, logs, the state directory, handover state and shim messages.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use cronlatch::daemon::HandoverState;
use cronlatch::run::{HostLockOutcome, HostLocks};
use cronlatch::store::Claim;
use serde_json::{Value, json};

use super::build::Build;
use super::fixture::{self, Restored, copy_directory};
use super::interface::files_below;
use super::json::differences;
use super::scenario::{MAIN_HOST, render};
use crate::support::client::Endpoint;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;

/// Fields with prose for people, which a later version may reword.
const PROSE: [&str; 1] = ["sentence"];

fn json_lines(path: &Path) -> Vec<Value> {
    let text = fs::read_to_string(path).unwrap();
    assert!(!text.is_empty(), "{} is empty", path.display());
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[track_caller]
fn assert_none(differences: &[String]) {
    super::assert_compatible("stored data or its JSON output", differences);
}

#[test]
fn the_sqlite_database_and_its_log_open_whole() {
    assert_opens_whole(&fixture::directory(), "sqlite");
}

#[test]
fn the_postgres_database_and_its_log_open_whole() {
    assert_opens_whole(&fixture::directory(), "postgres");
}

/// Migration keeps every value, and the commands then report what the release reported.
pub fn assert_opens_whole(fixtures: &Path, backend: &str) {
    let (restored, current) = (Restored::new(fixtures, backend), Build::current());
    let database = &restored.database;
    let states: BTreeSet<_> = database.runs().into_iter().map(|run| run.state).collect();
    assert_eq!(states.len(), 9, "the fixture has runs in every state: {states:?}");
    for table in ["pauses", "host_drains", "requests", "holds", "forced_releases", "trigger_ranges", "notices"] {
        assert!(!database.rows(table).is_empty(), "the fixture has no {table}");
    }
    let tables = database.query(if database.is_postgres() {
        "SELECT tablename::text FROM pg_tables WHERE schemaname = 'public' AND tablename <> 'cronlatch_schema'"
    } else {
        "SELECT name FROM sqlite_schema WHERE type = 'table' AND name <> 'cronlatch_schema' AND name NOT LIKE 'sqlite%'"
    });
    let before: Vec<_> = tables.iter().map(|table| (table, database.rows(table))).collect();
    current.succeed(&restored.config, "migrate");
    for (table, rows) in before {
        let after = database.rows(table);
        for row in rows {
            let is_kept = after.iter().any(|new| differences("", &row, new, &[]).is_empty());
            assert!(is_kept, "migration lost or changed a row of {table}: {row}");
        }
    }

    let answers = json_lines(&fixtures.join(backend).join("answers.jsonl"));
    let compare = |answer: &Value| {
        let command = answer["command"].as_str().unwrap();
        let output = restored.query(&current, answer["at"].as_str().unwrap(), command);
        differences(&format!("`{command}` "), &answer["output"], &output, &PROSE)
    };
    assert_none(&answers.iter().flat_map(compare).collect::<Vec<_>>());
}

#[test]
fn a_daemon_continues_on_the_sqlite_database() {
    assert_continues(&mut Restored::new(&fixture::directory(), "sqlite"));
}

#[test]
fn a_daemon_continues_on_the_postgres_database_and_records_the_offline_runs() {
    let mut restored = Restored::new(&fixture::directory(), "postgres");
    restore_state_directory(&restored.fleet);
    let offline = offline_claim().run.to_string();
    assert!(restored.database.runs().iter().all(|run| run.id != offline));
    assert_continues(&mut restored);
    let run = restored.database.wait_for_run("offline", "is recorded", |run| run.id == offline && run.is_final());
    assert_eq!((run.state.as_str(), run.exit_code), ("succeeded", Some(0)));
}

fn assert_continues(Restored { fleet, database, config }: &mut Restored) {
    let highest_token = database.runs().iter().filter_map(|run| run.token).max();
    // However long ago the fixture was recorded, the HTTP lock is still held and the runs' leases have expired.
    database.execute(
        "UPDATE distributed_locks SET expires_at = \
         CASE resource WHEN 'deploy' THEN '2099-01-01T00:00:00.000Z' ELSE renewed_at END WHERE released_at IS NULL",
    );
    fleet.launch(MAIN_HOST);
    fleet.wait_until_up();
    database.wait_for_run("holds", "is recovered", |run| run.state == "lost");
    Build::current().succeed(config, "trigger succeeds --wait");
    database.wait_for_run("succeeds", "has a higher token", |run: &Run| run.token > highest_token);
    assert_eq!(Build::current().run(config, "trigger ticks").code, 1, "the job is still paused");
    let http = Endpoint::Unix(fleet.folder().join(format!("{MAIN_HOST}.sock")));
    let release = |owner| http.ask("DELETE", "/locks/deploy", Some(&json!({"owner": owner}))).status;
    assert_eq!([release("other"), release("deployer")], [403, 204]);
}

fn restore_state_directory(fleet: &Fleet) -> std::path::PathBuf {
    let state = fleet.folder().join(format!("{MAIN_HOST}/state-{MAIN_HOST}"));
    fs::create_dir_all(&state).unwrap();
    copy_directory(&fixture::directory().join("state"), &state);
    state
}

/// The claim of the last run that the release started without its database.
fn offline_claim() -> Claim {
    let file = files_below(&fixture::directory().join("state/unrecorded")).into_iter().max().unwrap();
    serde_json::from_value(json_lines(&file)[0]["claim"].take()).unwrap()
}

#[tokio::test]
async fn a_host_lock_still_remembers_its_last_trigger() {
    let (fleet, claim) = (Fleet::new(), offline_claim());
    let locks = HostLocks::new(Some(&restore_state_directory(&fleet)));
    let answer = locks.take(&claim.claimant.resource, &claim.trigger, false).await.unwrap();
    assert!(matches!(answer, HostLockOutcome::RanBefore), "{answer:?}");
}

#[test]
fn the_token_record_still_detects_an_older_database() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let files = files_below(&restore_state_directory(&fleet));
    let record = files.iter().find(|file| file.to_str().unwrap().contains("/highest-token-")).unwrap();
    let record = fs::read_to_string(record).unwrap();
    let [token, identity, ..] = record.lines().collect::<Vec<_>>()[..] else { panic!("{record}") };
    fleet.configure(MAIN_HOST, &render(&fixture::read("scenario.toml"), &fleet, database.url(), MAIN_HOST));
    Build::current().succeed(&fleet.config_path(MAIN_HOST), "migrate");
    database.execute(&format!("UPDATE database_identity SET identity = '{identity}'"));
    fleet.launch(MAIN_HOST);
    let event = fleet[MAIN_HOST].wait_for_event("database.behind", |_| true);
    assert_eq!(event["highest_token"], token.parse::<i64>().unwrap(), "{event}");
}

#[test]
fn handover_state_is_accepted_and_survives_a_round_trip() {
    let released = json_lines(&fixture::directory().join("handover.json")).remove(0)["told"].take();
    for list in ["runs", "put_by", "held_off"] {
        assert!(released[list][0] != Value::Null, "the fixture has no {list}");
    }
    let state: HandoverState = serde_json::from_str(&released.to_string()).unwrap();
    assert_none(&differences("state", &released, &serde_json::to_value(state).unwrap(), &[]));

    // The release runs this command of its successor before it hands over.
    let restored = Restored::new(&fixture::directory(), "sqlite");
    let database = restored.database.url().replace("sqlite://", "SQLite ");
    let arguments = ["check-handover", "--state", "1", "--wire", "1", "--database", &database, "--host", MAIN_HOST];
    let answer = crate::support::cli::run_cli(&restored.config, &arguments);
    assert_eq!(answer.code, 0, "{answer:?}");
}

/// Shims started by the release keep running after an upgrade, so these messages pass between versions.
#[test]
fn shim_messages_survive_a_round_trip() {
    let (time, survivors) = (json!({"secs": 7, "nanos": 5}), json!({"count": 1, "names": ["sleep"]}));
    let ended = |exit, stop| json!({"Ended": {"exit": exit, "by_itself": stop, "cpu": time, "memory_peak_kib": 9}});
    for message in [
        json!({"Order": {"Deadline": time}}),
        json!({"Order": {"Terminate": time}}),
        json!({"Order": {"Signal": 1}}),
        json!({"Order": "Kill"}),
        json!({"LeftBehind": survivors}),
        json!({"Unkillable": survivors}),
        ended(json!({"Code": 3}), None),
        ended(json!({"Signal": 9}), Some("Deadline")),
        ended(json!({"Signal": 15}), Some("DaemonGone")),
    ] {
        let released = json!({"version": 1, "message": message});
        let encoded = cronlatch::shim::reencode_message(released.to_string().as_bytes()).into_iter().flatten().next();
        let encoded = encoded.unwrap_or_else(|| panic!("no longer understood: {released}"));
        assert_none(&differences("", &released, &serde_json::from_slice(&encoded).unwrap(), &[]));
    }
}

#[test]
fn the_released_sample_configuration_loads_with_all_its_defaults_spelled_out() {
    let commented_key = regex::Regex::new(r"(?m)^#(\w+ = )").unwrap();
    let fleet = Fleet::new();
    fleet.configure("a", &commented_key.replace_all(&fixture::read("sample.toml"), "$1"));
    let loaded = cronlatch::config::load(&fleet.config_path("a"));
    assert_eq!((loaded.problems, loaded.jobs.len()), (vec![], 4));
}
