//! Restoring the database from a backup while daemons are running or stopped.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Long enough for several triggers.
const SEVERAL_TRIGGERS: Duration = Duration::from_secs(3);

fn copy(from: &Path, to: &Path) {
    let status = Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap();
    assert!(status.success(), "{} can't be copied", from.display());
}

fn after(at: DateTime<Utc>) -> impl Fn(&Run) -> bool {
    move |run| run.scheduled_at > at && run.state == "succeeded"
}

/// How many runs have started so far.
fn starts(fleet: &Fleet) -> usize {
    fleet.ledger().read().marked(Mark::Start).count()
}

/// The highest token that any job has seen.
fn highest_token(fleet: &Fleet) -> i64 {
    fleet.ledger().read().iter().map(|entry| entry.token).max().unwrap()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_restored_server_runs_nothing_until_repaired_and_no_trigger_twice() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]).job(
        "holder",
        EVERY_SECOND,
        &first_run_holds(&fleet, "holder"),
        &[],
    );
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    wait_for_beat(&fleet, "holder");
    database.wait_for_run("tick", "ends", Run::is_final);

    let (data, backup) = (cluster.folder().join("data"), cluster.folder().join("backup"));
    cluster.stop(Shutdown::Fast);
    copy(&data, &backup);
    cluster.start_again();
    let backed_up_at = Utc::now();
    let known = database.query("SELECT last_value::text FROM fencing_tokens").remove(0).parse::<i64>().unwrap();
    let unknown = database.wait_for_run("tick", "runs after the backup", after(backed_up_at)).scheduled_at;
    // More tokens than the hosts can draw again before their next heartbeats.
    let seen = known + 8;
    let hosts_query = format!("SELECT name FROM hosts WHERE highest_token >= {seen}");
    eventually("both hosts have seen tokens newer than the backup", WAIT_TIMEOUT, || {
        database.query(&hosts_query).len() == 2
    });
    cluster.stop(Shutdown::Fast);
    let highest_seen = highest_token(&fleet);
    fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    cluster.start_again();

    for host in ["a", "b"] {
        let logged = fleet[host].wait_for_event("database.behind", |_| true);
        assert!(logged["highest_token"].as_i64() >= Some(seen), "{logged} of {seen}");
        assert!(logged["message"].as_str().unwrap().contains("cronlatch migrate --after-restore"), "{logged}");
    }
    let before = starts(&fleet);
    stays("nothing starts", SEVERAL_TRIGGERS, || starts(&fleet) == before);
    assert_status_and_doctor_report_restore(&fleet, seen);

    let config = fleet.config_path("a");
    let dry = cronlatch(&config, &["migrate", "--after-restore", "--dry-run"]);
    assert!(dry.code == 0 && dry.stdout.contains("nothing was changed"), "{dry:?}");
    assert_eq!(starts(&fleet), before);
    let requested_at = Utc::now();
    let repair = cronlatch(&config, &["migrate", "--after-restore"]);
    assert!(repair.code == 0 && repair.stdout.contains("  tick: "), "{repair:?}");
    let repaired_at = Utc::now();
    for host in ["a", "b"] {
        fleet[host].wait_for_event("database.restored", |event| event["token"].as_i64() > Some(highest_seen));
        assert_eq!(fleet[host].log().events("database.behind").len(), 1, "it is logged once");
    }
    let first = database.wait_for_run("tick", "continues", after(repaired_at));
    assert!(first.token > Some(highest_seen) && first.claimed_at > Some(requested_at + schedule.ttl()), "{first:#?}");
    let ranges = database.missed_ranges("tick");
    // If a host drew a token before it detected the restore, its run splits the range in two.
    let mut restored = ranges.iter().filter(|range| range.reason == "restored");
    let is_recorded = restored.any(|range| range.from <= unknown && unknown <= range.to && range.to <= repaired_at);
    assert!(is_recorded, "{unknown} is in none of {ranges:#?}");
    let why = cronlatch(&config, &["why", "tick", &unknown.to_rfc3339()]).stdout.replace("\n ", " ");
    assert!(why.contains("the database was restored from a backup"), "{why}");
    finish_first_runs(&fleet);
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

fn assert_status_and_doctor_report_restore(fleet: &Fleet, seen: i64) {
    let config = fleet.config_path("a");
    let status = cronlatch(&config, &["status"]);
    assert!(
        status.code == 0 && status.stdout.starts_with("BEHIND: no jobs can start because the database was restored"),
        "{status:?}"
    );
    let status = cronlatch(&config, &["status", "--json"]).objects();
    let report = status.iter().find(|object| object["kind"] == "database").unwrap_or_else(|| panic!("{status:#?}"));
    assert!(report["is_behind"] == true && report["highest_token"].as_i64() >= Some(seen), "{report}");
    let doctor = cronlatch(&config, &["doctor", "--json"]).objects();
    let check = doctor.iter().find(|check| check["check"] == "tokens").unwrap();
    assert_eq!(check["status"], "fail", "{check}");
}

/// The SQLite database file and its write-ahead log.
fn database_files(fleet: &Fleet) -> Vec<PathBuf> {
    ["", "-wal"].map(|end| fleet.folder().join(format!("cronlatch.db{end}"))).to_vec()
}

#[test]
fn a_daemon_detects_a_restored_file_at_startup_from_its_local_state() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", Run::is_final);
    fleet["a"].kill9();
    let backup = fleet.folder().join("backup");
    fs::create_dir(&backup).unwrap();
    database_files(&fleet).iter().filter(|path| path.exists()).for_each(|path| copy(path, &backup));
    let backed_up_at = Utc::now();
    fleet.launch("a");
    database.wait_for_run("tick", "runs after the backup", after(backed_up_at));
    fleet["a"].kill9();
    let highest_seen = highest_token(&fleet);
    for path in [database_files(&fleet), vec![fleet.folder().join("cronlatch.db-shm")]].concat() {
        fs::remove_file(path).ok();
    }
    fs::read_dir(&backup).unwrap().for_each(|file| copy(&file.unwrap().path(), fleet.folder()));

    fleet.launch("a");
    let logged = fleet["a"].wait_for_event("database.behind", |_| true);
    assert_eq!(logged["highest_token"].as_i64(), Some(highest_seen), "{logged}");
    let before = starts(&fleet);
    stays("nothing starts", SEVERAL_TRIGGERS, || starts(&fleet) == before);
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    let repair = cronlatch(&fleet.config_path("a"), &["migrate", "--after-restore", "--hold", "0s"]);
    assert!(repair.code == 0 && repair.stdout.contains("Jobs can start immediately"), "{repair:?}");
    fleet["a"].wait_for_event("daemon.started", |_| true);
    fleet["a"].wait_for_event("database.restored", |_| true);
    let repaired_at = Utc::now();
    let database = Database::sqlite_in(fleet.folder());
    database.wait_for_run("tick", "continues", after(repaired_at));
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

/// Between heartbeats, only the claim itself can detect the restore.
fn a_grant_with_a_reused_token_is_requeued(fleet: &mut Fleet, database: &Database, set_back: &str) {
    let (ttl, heartbeat, kill_grace) = (120_000, 30_000, 500);
    let keys = ["alert_if_no_success = \"1h\""];
    let schedule = Schedule::new(fleet, database).timing(ttl, heartbeat, kill_grace);
    let schedule = schedule.job("tick", EVERY_SECOND, &short(fleet), &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.is_final() && run.token > Some(3));
    // The lock goes back with the counter, as in a backup. Otherwise the database would refuse the token.
    database.execute(&format!("BEGIN; DELETE FROM distributed_locks; {set_back}; COMMIT"));
    fleet["a"].wait_for_event("database.behind", |event| event["token"] == 2);
    fleet["a"].wait_for_event("run.given_back", |event| event["reason"] == "database_behind");
    // A restore may also lose the rows that track `alert_if_no_success`.
    assert_eq!(database.query("DELETE FROM silences RETURNING job"), ["tick"]);
    let before = starts(fleet);
    stays("nothing starts", SEVERAL_TRIGGERS, || starts(fleet) == before);
    let repair = cronlatch(&fleet.config_path("a"), &["migrate", "--after-restore", "--hold", "0s"]);
    assert_eq!(repair.code, 0, "{repair:?}");
    let repaired_at = Utc::now();
    database.wait_for_run("tick", "continues", after(repaired_at));
    assert_eq!(database.rows("silences").len(), 1, "the daemon has registered its jobs again");
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn on_postgres_a_grant_with_a_reused_token_is_requeued() {
    let mut fleet = Fleet::new();
    let set_back = "DELETE FROM grant_log; SELECT setval('fencing_tokens', 1)";
    a_grant_with_a_reused_token_is_requeued(&mut fleet, &Database::postgres(), set_back);
}

#[test]
fn on_sqlite_a_grant_with_a_reused_token_is_requeued() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let set_back = "UPDATE fencing_tokens SET last = 1";
    a_grant_with_a_reused_token_is_requeued(&mut fleet, &database, set_back);
}
