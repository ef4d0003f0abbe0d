//! A database that is restored from a backup while its daemons live, or while they are down.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{first_run_holds, let_go, short, wait_for_beat};
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tables::{Database, Run};
use crate::support::wait::{PATIENCE, eventually, stays};

/// Long enough for several triggers.
const WHILE: Duration = Duration::from_secs(3);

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
fn highest(fleet: &Fleet) -> i64 {
    fleet.ledger().read().iter().map(|entry| entry.token).max().unwrap()
}

#[test]
fn a_restored_server_runs_nothing_until_it_is_put_right_and_then_nothing_twice() {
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
    // More than the hosts can draw anew before their next beats.
    let seen = known + 8;
    let told = format!("SELECT name FROM hosts WHERE highest_token >= {seen}");
    eventually("both hosts have seen what is lost", PATIENCE, || database.query(&told).len() == 2);
    cluster.stop(Shutdown::Fast);
    let highest_seen = highest(&fleet);
    fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    cluster.start_again();

    for host in ["a", "b"] {
        let told = fleet[host].wait_for_event("database.behind", |_| true);
        assert!(told["highest_token"].as_i64() >= Some(seen), "{told} of {seen}");
        assert!(told["message"].as_str().unwrap().contains("cronlatch migrate --after-restore"), "{told}");
    }
    let before = starts(&fleet);
    stays("nothing starts", WHILE, || starts(&fleet) == before);
    told_to_operators(&fleet, seen);

    let config = fleet.config_path("a");
    let dry = cronlatch(&config, &["migrate", "--after-restore", "--dry-run"]);
    assert!(dry.code == 0 && dry.stdout.contains("nothing was changed"), "{dry:?}");
    assert_eq!(starts(&fleet), before);
    let asked_at = Utc::now();
    let put_right = cronlatch(&config, &["migrate", "--after-restore"]);
    assert!(put_right.code == 0 && put_right.stdout.contains("  tick: "), "{put_right:?}");
    let put_right_at = Utc::now();
    for host in ["a", "b"] {
        fleet[host].wait_for_event("database.restored", |event| event["token"].as_i64() > Some(highest_seen));
        assert_eq!(fleet[host].log().events("database.behind").len(), 1, "it is said once");
    }
    let first = database.wait_for_run("tick", "goes on", after(put_right_at));
    assert!(first.token > Some(highest_seen) && first.claimed_at > Some(asked_at + schedule.ttl()), "{first:#?}");
    let ranges = database.missed_ranges("tick");
    // A host that drew a token before it noticed has a run between two of them.
    let mut restored = ranges.iter().filter(|range| range.reason == "restored");
    let is_told = restored.any(|range| range.from <= unknown && unknown <= range.to && range.to <= put_right_at);
    assert!(is_told, "{unknown} is in none of {ranges:#?}");
    let why = cronlatch(&config, &["why", "tick", &unknown.to_rfc3339()]).stdout.replace("\n ", " ");
    assert!(why.contains("the database was restored from a backup"), "{why}");
    let_go(&fleet);
    fleet.drain(PATIENCE);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

fn told_to_operators(fleet: &Fleet, seen: i64) {
    let config = fleet.config_path("a");
    let status = cronlatch(&config, &["status"]);
    assert!(
        status.code == 0 && status.stdout.starts_with("BEHIND: no jobs can start because the database was restored"),
        "{status:?}"
    );
    let status = cronlatch(&config, &["status", "--json"]).objects();
    let told = status.iter().find(|object| object["kind"] == "database").unwrap_or_else(|| panic!("{status:#?}"));
    assert!(told["is_behind"] == true && told["highest_token"].as_i64() >= Some(seen), "{told}");
    let doctor = cronlatch(&config, &["doctor", "--json"]).objects();
    let check = doctor.iter().find(|check| check["check"] == "tokens").unwrap();
    assert_eq!(check["status"], "fail", "{check}");
}

/// A file of SQLite with what belongs to it.
fn file_and_log(fleet: &Fleet) -> Vec<PathBuf> {
    ["", "-wal"].map(|end| fleet.folder().join(format!("cronlatch.db{end}"))).to_vec()
}

#[test]
fn a_daemon_that_starts_on_an_older_file_knows_it_by_what_it_wrote_down() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", Run::is_final);
    fleet["a"].kill9();
    let backup = fleet.folder().join("backup");
    fs::create_dir(&backup).unwrap();
    file_and_log(&fleet).iter().filter(|path| path.exists()).for_each(|path| copy(path, &backup));
    let backed_up_at = Utc::now();
    fleet.launch("a");
    database.wait_for_run("tick", "runs after the backup", after(backed_up_at));
    fleet["a"].kill9();
    let highest_seen = highest(&fleet);
    for path in [file_and_log(&fleet), vec![fleet.folder().join("cronlatch.db-shm")]].concat() {
        fs::remove_file(path).ok();
    }
    fs::read_dir(&backup).unwrap().for_each(|file| copy(&file.unwrap().path(), fleet.folder()));

    fleet.launch("a");
    let told = fleet["a"].wait_for_event("database.behind", |_| true);
    assert_eq!(told["highest_token"].as_i64(), Some(highest_seen), "{told}");
    let before = starts(&fleet);
    stays("nothing starts", WHILE, || starts(&fleet) == before);
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    let put_right = cronlatch(&fleet.config_path("a"), &["migrate", "--after-restore", "--hold", "0s"]);
    assert!(put_right.code == 0 && put_right.stdout.contains("Jobs can start immediately"), "{put_right:?}");
    fleet["a"].wait_for_event("daemon.started", |_| true);
    fleet["a"].wait_for_event("database.restored", |_| true);
    let put_right_at = Utc::now();
    let database = Database::sqlite_in(fleet.folder());
    database.wait_for_run("tick", "goes on", after(put_right_at));
    fleet.drain(PATIENCE);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

/// Between two beats only the claim itself can tell.
fn a_grant_with_a_token_that_was_seen_is_given_back(fleet: &mut Fleet, database: &Database, set_back: &str) {
    let (ttl, heartbeat, kill_grace) = (120_000, 30_000, 500);
    let keys = ["alert_if_no_success = \"1h\""];
    let schedule = Schedule::new(fleet, database).timing(ttl, heartbeat, kill_grace);
    let schedule = schedule.job("tick", EVERY_SECOND, &short(fleet), &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.is_final() && run.token > Some(3));
    database.query(set_back);
    fleet["a"].wait_for_event("database.behind", |event| event["token"] == 2);
    fleet["a"].wait_for_event("run.given_back", |event| event["reason"] == "database_behind");
    // Which jobs are watched may be younger than the backup, too.
    assert_eq!(database.query("DELETE FROM silences RETURNING job"), ["tick"]);
    let before = starts(fleet);
    stays("nothing starts", WHILE, || starts(fleet) == before);
    let put_right = cronlatch(&fleet.config_path("a"), &["migrate", "--after-restore", "--hold", "0s"]);
    assert_eq!(put_right.code, 0, "{put_right:?}");
    let put_right_at = Utc::now();
    database.wait_for_run("tick", "goes on", after(put_right_at));
    assert_eq!(database.rows("silences").len(), 1, "what the daemon has read is known to the tables again");
    fleet.drain(PATIENCE);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
}

#[test]
fn on_postgres_a_grant_with_a_token_that_was_seen_is_given_back() {
    let mut fleet = Fleet::new();
    let set_back = "SELECT setval('fencing_tokens', 1)::text";
    a_grant_with_a_token_that_was_seen_is_given_back(&mut fleet, &Database::postgres(), set_back);
}

#[test]
fn on_sqlite_a_grant_with_a_token_that_was_seen_is_given_back() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let set_back = "UPDATE fencing_tokens SET last = 1 RETURNING 'set back'";
    a_grant_with_a_token_that_was_seen_is_given_back(&mut fleet, &database, set_back);
}
