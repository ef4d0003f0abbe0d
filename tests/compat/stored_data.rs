//! The databases and logs that a release wrote open whole, and a daemon continues on them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::build::Build;
use super::fixture::{Restored, restore_state_directory};
use super::host_state::offline_claim;
use super::json::differences;
use super::release::{Release, for_each_release};
use crate::support::database::Run;

/// Fields with prose for people, which a later version may reword.
pub const PROSE: [&str; 3] = ["sentence", "message", "notes"];

/// The columns that migration 47 removes or clears: the time of a heartbeat, and hashes of definitions in an old encoding.
const DERIVED: [(&str, &str); 2] = [("hosts", "tzdata_seen_at"), ("definition_hashes", "key_hashes")];

#[test]
#[ignore = "needs libfaketime"]
fn the_sqlite_database_and_its_log_open_whole() {
    for_each_release(|release| assert_opens_whole(release, "sqlite"));
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime"]
fn the_postgres_database_and_its_log_open_whole() {
    for_each_release(|release| assert_opens_whole(release, "postgres"));
}

/// Migration keeps every value, and the commands then report what the release reported.
pub fn assert_opens_whole(release: &Release, backend: &str) {
    let restored = Restored::new(release, backend);
    assert_is_complete(&restored);
    let before: Vec<_> = restored.tables().into_iter().map(|table| (restored.rows(&table), table)).collect();
    restored.migrate();
    for (rows, table) in before {
        let after = restored.rows(&table);
        for mut row in rows {
            row.as_object_mut().unwrap().retain(|column, _| !DERIVED.contains(&(table.as_str(), column.as_str())));
            let is_kept = after.iter().any(|new| differences("", &row, new, &[]).is_empty());
            assert!(is_kept, "migration lost or changed a row of {table}: {row}");
        }
    }
    assert_answers_as_recorded(&restored);
}

pub fn assert_answers_as_recorded(restored: &Restored<'_>) {
    let (release, current) = (restored.release, Build::current());
    let compare = |answer: &Value| {
        let command = answer["command"].as_str().unwrap();
        let mut output = restored.query(&current, answer["at"].as_str().unwrap(), command);
        // The activity log rightly has an entry for the test's own migration or copy. The scenario has none.
        output.as_array_mut().unwrap().retain(|object| object["action"] != "migrate");
        // A job's `shell` ran under /bin/sh up to release 0.5.0, and `command` shows the shell that is used.
        let recorded =
            answer["output"].to_string().replace(r#""command":["/bin/sh","-c","#, r#""command":["/bin/bash","-c","#);
        differences(&format!("`{command}` "), &serde_json::from_str(&recorded).unwrap(), &output, &PROSE)
    };
    let changes: Vec<_> = restored.json_lines("answers.jsonl").iter().flat_map(compare).collect();
    release.assert_compatible("stored data or its JSON output", &changes);
}

/// The comparisons prove nothing about data that the fixture lacks.
fn assert_is_complete(restored: &Restored<'_>) {
    let states: BTreeSet<_> = restored.database.runs().into_iter().map(|run| run.state).collect();
    assert_eq!(states.len(), 9, "the fixture has runs in every state: {states:?}");
    let versions = restored.database.query("SELECT DISTINCT version FROM hosts");
    assert_eq!(versions, [restored.release.version], "the release wrote the fixture");
    let mut required = "pauses host_drains requests holds forced_releases trigger_ranges notices".to_owned();
    if restored.release.is_at_least("0.2.0") {
        required += " run_outputs run_output_chunks subscriptions notifications lock_waiters lock_slots lock_limits \
                     time_zone_rules job_upstreams host_jobs sign_outs";
        if restored.database.is_postgres() {
            required += " grant_log";
        }
    }
    if restored.release.is_at_least("0.3.0") {
        required += " cleanups pause_windows incidents job_policies former_daemons";
    }
    if restored.release.is_at_least("0.4.0") {
        required += " activity definition_hashes lock_refusals problem_timers start_watches";
    }
    for table in required.split(' ') {
        assert!(!restored.rows(table).is_empty(), "the fixture has no {table}");
    }
}

#[test]
fn a_daemon_continues_on_the_sqlite_database() {
    for_each_release(|release| assert_continues(&mut Restored::new(release, "sqlite")));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_continues_on_the_postgres_database_and_records_the_offline_runs() {
    for_each_release(|release| {
        let mut restored = Restored::new(release, "postgres");
        restore_state_directory(release, &restored.fleet);
        let offline = offline_claim(release).run.to_string();
        assert!(restored.database.runs().iter().all(|run| run.id != offline));
        assert_continues(&mut restored);
        let run = restored.database.wait_for_run("offline", "is recorded", |run| run.id == offline && run.is_final());
        assert_eq!((run.state.as_str(), run.exit_code), ("succeeded", Some(0)));
    });
}

pub fn assert_continues(restored: &mut Restored<'_>) {
    let highest_token = restored.database.runs().iter().filter_map(|run| run.token).max();
    restored.resume();
    let Restored { database, config, .. } = &*restored;
    database.wait_for_run("holds", "is recovered", |run| run.state == "lost");
    Build::current().succeed(config, "trigger succeeds --wait");
    database.wait_for_run("succeeds", "has a higher token", |run: &Run| run.token > highest_token);
    assert_eq!(Build::current().run(config, "trigger ticks").code, 1, "the job is still paused");
    let release = |owner| restored.http().ask("DELETE", "/locks/deploy", Some(&json!({"owner": owner}))).status;
    assert_eq!([release("other"), release("deployer")], [403, 204]);
}
