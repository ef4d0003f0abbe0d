//! `cronlatch rerun`: manual reruns of finished runs.

use serde_json::Value;

use crate::daemon::backfill::miss_four_days;
use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Appends one line of variables per run, and fails until the file `mended` exists.
const RECORDS_VARIABLES: &str = "echo \"$CRONLATCH_SCHEDULED_AT $CRONLATCH_RERUN_OF\" >> told; test -e mended";

fn recorded_lines(fleet: &Fleet) -> Vec<String> {
    let text = std::fs::read_to_string(fleet.folder().join("told")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn show_run(fleet: &Fleet, run: &str) -> Value {
    cronlatch(&fleet.config_path("a"), &["runs", "show", run, "--json"]).objects().remove(0)
}

fn newest(database: &Database, job: &str) -> Run {
    database.runs_of(job).into_iter().max_by_key(|run| run.scheduled_at).unwrap()
}

fn a_rerun_gets_the_original_scheduled_time(fleet: &mut Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("report", NEVER, RECORDS_VARIABLES, &[]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "report", "--wait"]).code, 1);
    let failed = newest(database, "report");
    std::fs::write(fleet.folder().join("mended"), "").unwrap();

    let output = cronlatch(&config, &["rerun", &failed.id, "--wait", "--reason", "the disk was full"]);
    assert!(output.code == 0 && output.stderr.contains("succeeded on "), "{output:?}");
    let again = newest(database, "report");
    assert_eq!((again.trigger.as_str(), again.attempt, again.state.as_str()), ("manual", 1, "succeeded"), "{again:#?}");
    assert!(again.scheduled_at > failed.scheduled_at && again.token > failed.token, "{again:#?}");
    let object = show_run(fleet, &again.id);
    assert_eq!(object["rerun_of"], failed.id.as_str());
    assert_eq!(object["asked_reason"], "the disk was full");
    let first = show_run(fleet, &failed.id);
    assert_eq!((&first["rerun_of"], &first["rerun_scheduled_at"]), (&Value::Null, &Value::Null));
    assert_eq!(object["rerun_scheduled_at"], first["scheduled_at"]);
    let text = cronlatch(&config, &["runs", "show", &again.id]).stdout;
    assert!(text.contains(&format!("rerun of     {}, scheduled for ", failed.id)), "{text}");

    // A rerun of a rerun gets the same scheduled time. A job name refers to the job's newest run.
    assert_eq!(cronlatch(&config, &["rerun", "report", "--wait"]).code, 0);
    let third = newest(database, "report");
    assert_eq!(show_run(fleet, &third.id)["rerun_of"], again.id.as_str());
    let lines = recorded_lines(fleet);
    let scheduled_at = lines[0].trim_end();
    assert_eq!(lines[1..], [format!("{scheduled_at} {}", failed.id), format!("{scheduled_at} {}", again.id)]);
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_rerun_gets_the_original_scheduled_time_on_postgres() {
    a_rerun_gets_the_original_scheduled_time(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_rerun_gets_the_original_scheduled_time_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_rerun_gets_the_original_scheduled_time(&mut fleet, &database);
}

#[test]
fn an_unfinished_run_cannot_be_rerun() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &first_run_holds(&fleet, "job"), &[]).job(
        "tries",
        NEVER,
        "exit 1",
        &["retries = 1", "retry_delay = \"1h\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "job"]).code, 0);
    wait_for_beat(&fleet, "job");
    let run = newest(&database, "job");
    let refused = |what: &str, parts: &[&str]| {
        let output = cronlatch(&config, &["rerun", what]);
        assert_eq!((output.code, output.stdout.as_str()), (64, ""), "{output:?}");
        assert!(parts.iter().all(|part| output.stderr.contains(part)), "{output:?}");
    };
    refused(&run.id, &["it has not finished", &format!("cronlatch cancel {}", run.id)]);
    refused("typo", &["no run or job \"typo\""]);
    finish_first_runs(&fleet);

    // A finished attempt whose trigger is still being retried.
    assert_eq!(cronlatch(&config, &["start", "tries"]).code, 0);
    eventually("the run is retried", WAIT_TIMEOUT, || database.runs_of("tries").len() == 2);
    let first = database.runs_of("tries").into_iter().find(|run| run.attempt == 1).unwrap();
    assert_eq!(first.state, "failed");
    refused(&first.id, &["is being retried", "attempt 2"]);
    assert_eq!(database.rows("requests").len(), 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_rerun_that_waits_for_its_lock_keeps_its_rerun_variables() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let hold = first_run_holds(&fleet, "holder");
    let schedule = Schedule::new(&fleet, &database).job(
        "report",
        NEVER,
        RECORDS_VARIABLES,
        &["lock = \"one\"", "overlap = \"wait\""],
    );
    let schedule = schedule.job("holder", NEVER, &hold, &["lock = \"one\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "report", "--wait"]).code, 1);
    let failed = newest(&database, "report");
    assert_eq!(cronlatch(&config, &["start", "holder"]).code, 0);
    wait_for_beat(&fleet, "holder");
    let waits = cronlatch(&config, &["rerun", &failed.id]);
    let blocked = format!("is waiting (rerun), blocked by run {}.", newest(&database, "holder").id);
    assert!(waits.code == 0 && waits.stderr.contains(&blocked), "{waits:?}");
    finish_first_runs(&fleet);
    eventually("it runs", WAIT_TIMEOUT, || recorded_lines(&fleet).len() == 2);
    let lines = recorded_lines(&fleet);
    assert_eq!(lines[1], format!("{} {}", lines[0].trim_end(), failed.id));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_rerun_targets_the_original_host_and_does_not_move_the_watermark() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let schedule = Schedule::new(&fleet, &database).job("rotate", NEVER, &short(&fleet), &["run_on = \"every\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "rotate", "--host", "b", "--wait"]).code, 0);
    let progress = || {
        let rows = database.rows("job_progress");
        rows.iter().map(|row| row["caught_up_through"].clone()).collect::<Vec<_>>()
    };
    let before = progress();
    let first = newest(&database, "rotate");
    assert_eq!(cronlatch(&config, &["rerun", &first.id, "--wait"]).code, 0);
    let again = newest(&database, "rotate");
    assert_eq!((again.target.as_str(), again.host.as_deref()), ("b", Some("b")));
    assert_eq!(progress(), before);
    assert_eq!(database.rows("trigger_ranges").len(), 0);
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn a_rerun_without_a_host_repeats_the_shared_trigger_of_a_time_that_hosts_had_too() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("report", "30 23 * * *", "true", &[r#"timezone = "UTC""#]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let rerun =
        || cronlatch(&fleet.config_path("a"), &["rerun", "report", "--scheduled-at", "2026-01-05T23:30:00Z", "--wait"]);

    miss_four_days(&database, "report", "a");
    miss_four_days(&database, "report", "b");
    let refused = rerun();
    assert!(refused.stderr.contains("it was due on a, b; choose one"), "{refused:?}");

    miss_four_days(&database, "report", "");
    let repeated = rerun();
    assert_eq!(repeated.code, 0, "{repeated:?}");
    assert_eq!(newest(&database, "report").target, "");
}
