//! Finding and repairing a chain of jobs that a failure has stopped.

use std::fs;

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use serde_json::json;

use crate::daemon::commands::cronlatch;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const RECORDS_ITS_TIME: &str = "echo \"$CRONLATCH_JOB $CRONLATCH_SCHEDULED_AT\" >> ran";

fn rfc3339(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// Returns the sorted names of the jobs that saw this scheduled time.
fn ran_for(fleet: &Fleet, at: &str) -> Vec<String> {
    let lines = fs::read_to_string(fleet.folder().join("ran")).unwrap_or_default();
    let mut jobs: Vec<_> = lines.lines().filter_map(|line| Some(line.strip_suffix(at)?.trim().to_owned())).collect();
    jobs.sort();
    jobs
}

#[test]
#[ignore = "needs PostgreSQL"]
fn one_rerun_completes_a_chain_for_its_original_time() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let schedule = Schedule::new(&fleet, &database)
        .job("a", EVERY_SECOND, "! mkdir failed", &[])
        .job("b", EVERY_SECOND, "true", &[])
        .bare("one", RECORDS_ITS_TIME, &["after = \"a\""])
        .bare("join", RECORDS_ITS_TIME, &["after = [\"a\", \"b\"]"])
        .bare("last", RECORDS_ITS_TIME, &["after = [\"one\", \"join\"]"]);
    fleet.start(&["web-1"], |host| schedule.on(host));
    let config = fleet.config_path("web-1");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let failed = database.wait_for_run("a", "fails", |run| run.state == "failed");
    let b = database.wait_for_run("b", "ends", |run| run.scheduled_at == failed.scheduled_at && run.is_final());
    let at = rfc3339(failed.scheduled_at);
    for job in ["a", "b"] {
        assert_eq!(cli(&["pause", job]).code, 0);
    }
    let is_idle = || database.runs().iter().all(|run| run.is_final());
    eventually("the locks are free", WAIT_TIMEOUT, is_idle);
    // On a loaded machine, the previous run of `b` may still have held its lock.
    if b.state != "succeeded" {
        assert_eq!(cli(&["rerun", &b.id, "--even-if-paused", "--wait"]).code, 0);
    }

    let listed = || {
        let lines = cli(&["runs", "last", "--json", "-n", "1000"]).objects();
        let lines = lines.iter().filter(|line| line["scheduled_at"] == at.as_str());
        lines.map(|line| json!([line["state"], line["reason"], line["upstream"]])).collect::<Vec<_>>()
    };
    assert_eq!(listed(), [json!(["skipped", "upstream_failed", "a"])]);
    let table = cli(&["runs", "one", "--state", "skipped"]).stdout;
    assert!(table.contains("upstream_failed (a)"), "{table}");
    let repair = format!("upstream job a failed (run {0}).\nTo repair it: cronlatch rerun {0}\n", failed.id);
    let why = cli(&["why", "last", &at]).stdout;
    assert!(why.contains(&repair), "{why}");
    let refused = cli(&["rerun", "last", "--scheduled-at", &at]);
    assert!(refused.code == 64 && refused.stderr.contains(&format!("cronlatch rerun {}", failed.id)), "{refused:?}");

    assert_eq!(cli(&["rerun", &failed.id, "--even-if-paused", "--wait"]).code, 0);
    eventually("the chain has ended", WAIT_TIMEOUT, is_idle);
    assert_eq!(listed(), [json!(["succeeded", null, null])]);
    let why = cli(&["why", "a", &at]).stdout;
    assert!(why.contains("exit code 1") && why.contains("(rerun manually; run "), "{why}");

    let again = cli(&["rerun", "a", "--scheduled-at", &at, "--even-if-paused", "--wait"]);
    assert!(again.code == 0 && again.stderr.contains("Downstream job one already has a run for "), "{again:?}");
    eventually("nothing runs", WAIT_TIMEOUT, is_idle);
    assert_eq!(ran_for(&fleet, &at), ["join", "last", "one"]);
}

#[test]
fn a_trigger_without_a_run_can_be_rerun() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("a", NEVER, "test -z \"$CRONLATCH_RERUN_OF\"", &[]).bare(
        "one",
        RECORDS_ITS_TIME,
        &["after = \"a\""],
    );
    fleet.start(&["web-1"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("web-1");
    let cli = |arguments: &[&str]| cronlatch(&config, arguments);
    let newer: DateTime<Utc> = "2026-01-02T00:00:00Z".parse().unwrap();
    let (older, newer) = (rfc3339(newer - TimeDelta::days(1)), rfc3339(newer));
    database.execute(
        "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
         SELECT 'a', 'missed', 'too_old', '2026-01-01T00:00:00.000Z', '2026-01-02T00:00:00.000Z', 2, now \
         FROM cronlatch_now",
    );
    let finding = cli(&["why", "one", &older, "--json"]).objects().remove(0);
    assert_eq!(finding["repair"], json!([format!("cronlatch rerun a --scheduled-at {older}")]), "{finding}");
    let never_due = cli(&["rerun", "a", "--scheduled-at", "2026-01-01T07:00:00Z"]);
    assert!(never_due.code == 64 && never_due.stderr.contains("no trigger is recorded"), "{never_due:?}");

    assert_eq!(cli(&["rerun", "a", "--wait"]).code, 0);
    database.wait_for_run("one", "succeeds", |run| run.state == "succeeded");
    assert_eq!(ran_for(&fleet, &newer), ["one"]);

    database.execute("UPDATE jobs SET pruned_through = '2026-01-01T00:00:00.000Z' WHERE name = 'one'");
    let pruned = cli(&["rerun", "a", "--scheduled-at", &older, "--wait"]);
    let command = format!("run `cronlatch rerun one --scheduled-at {older}`");
    assert!(pruned.code == 0 && pruned.stderr.contains(&command), "{pruned:?}");
    assert!(cli(&["why", "one", &older]).stdout.contains("Missed: the history of this time was pruned"));
    assert_eq!(cli(&["rerun", "one", "--scheduled-at", &older, "--wait"]).code, 0);
    assert_eq!(ran_for(&fleet, &older), ["one"]);
}

fn repairing_an_earlier_time_leaves_a_later_failure_visible(fleet: &mut Fleet, database: &Database) {
    let line = format!("test -e fixed && {RECORDS_ITS_TIME}");
    let [scheduled, stopped] =
        [EVERY_SECOND, NEVER].map(|when| Schedule::new(fleet, database).slow_heartbeat().job("a", when, &line, &[]));
    fleet.start(&["web-1"], |host| scheduled.on(host));
    let failed = || database.runs_of("a").into_iter().filter(|run| run.state == "failed").collect::<Vec<_>>();
    eventually("it fails twice", WAIT_TIMEOUT, || failed().len() >= 2);
    fleet.drain(WAIT_TIMEOUT);
    // A trigger that the shutdown requeued or left unclaimed would be the latest one.
    database.execute("DELETE FROM runs WHERE state <> 'failed'; DELETE FROM job_progress; DELETE FROM trigger_ranges");
    fleet.start(&["web-1"], |host| stopped.on(host));
    fleet.wait_until_up();
    fs::write(fleet.folder().join("fixed"), "").unwrap();
    let (config, failed) = (fleet.config_path("web-1"), failed());
    let cli = |arguments: &[&str]| cronlatch(&config, arguments).code;
    assert_eq!([cli(&["rerun", &failed[0].id, "--wait"]), cli(&["status", "--check"])], [0, 1]);
    assert_eq!([cli(&["rerun", "a", "--wait"]), cli(&["status", "--check"])], [0, 0]);
    assert_eq!(ran_for(fleet, &rfc3339(failed.last().unwrap().scheduled_at)), ["a"]);

    // A later run that an operator cancelled is no reason to ignore the rerun.
    database.execute(&format!(
        "DELETE FROM runs WHERE trigger = 'manual'; \
         UPDATE runs SET state = 'cancelled', reason = 'cancelled by anna' WHERE id <> '{}'",
        failed[0].id
    ));
    assert_eq!(cli(&["status", "--check"]), 1);
    assert_eq!([cli(&["rerun", &failed[0].id, "--wait"]), cli(&["status", "--check"])], [0, 0]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn repairing_an_earlier_time_leaves_a_later_failure_visible_on_postgres() {
    repairing_an_earlier_time_leaves_a_later_failure_visible(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn repairing_an_earlier_time_leaves_a_later_failure_visible_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    repairing_an_earlier_time_leaves_a_later_failure_visible(&mut fleet, &database);
}
