//! Manual triggers with a future start time or with parameters.

use chrono::{DateTime, SecondsFormat, SubsecRound, TimeDelta, Utc};

use crate::daemon::commands::cronlatch;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

const PARAMETERS: &str =
    "parameters = { day = { default = \"today\" }, mode = { values = [\"full\", \"quick\"], default = \"quick\" } }";

fn rfc3339(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

fn a_planned_run_starts_once_at_its_time(fleet: &mut Fleet, database: &Database) {
    // Splay applies only to scheduled triggers.
    let splayed = ["splay = \"1h\""];
    let schedule = Schedule::new(fleet, database).job("report", NEVER, "echo \"$CRONLATCH_SCHEDULED_AT\"", &splayed);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let at = Utc::now().trunc_subsecs(0) + TimeDelta::seconds(6);
    let planned = cronlatch(&config, &["start", "report", "--at", &rfc3339(at + TimeDelta::days(1))]);
    assert!(planned.code == 0 && planned.stdout.contains("Scheduled a run of report for "), "{planned:?}");
    let output = cronlatch(&config, &["start", "report", "--at", &rfc3339(at), "--wait"]);
    assert_eq!((output.code, output.stdout), (0, format!("{}\n", rfc3339(at))));
    let shown = cronlatch(&config, &["status"]);
    assert!(shown.stdout.contains("planned") && shown.stdout.contains(" in 2"), "{shown:?}");
    fleet.drain(WAIT_TIMEOUT);
    let runs = database.runs_of("report");
    assert_eq!((runs.len(), runs[0].scheduled_at), (1, at), "the other is not due");
    assert!(runs[0].claimed_at.unwrap() >= at - TimeDelta::seconds(1), "{runs:#?}");
    assert_eq!(database.rows("requests").iter().filter(|request| request["done_at"].is_null()).count(), 1);
    assert_eq!(database.rows("trigger_ranges").len(), 0);
    let cancel = cronlatch(&config, &["cancel", "report", "--reason", "not needed"]);
    assert_eq!(cancel.code, 0, "{cancel:?}");
    let cancelled = database.runs_of("report").pop().unwrap();
    assert_eq!((cancelled.state.as_str(), cancelled.scheduled_at), ("cancelled", at + TimeDelta::days(1)));
    assert_eq!(database.rows("requests").iter().filter(|request| request["done_at"].is_null()).count(), 0);
    let past = cronlatch(&config, &["start", "report", "--at", "2020-01-01"]);
    assert!(past.code == 69 || past.stderr.contains("is in the past"), "{past:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_planned_run_starts_once_at_its_time_on_postgres() {
    a_planned_run_starts_once_at_its_time(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_planned_run_starts_once_at_its_time_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_planned_run_starts_once_at_its_time(&mut fleet, &database);
}

fn parameters_reach_the_job_verbatim(fleet: &mut Fleet, database: &Database) {
    let script = "printf '%s|' \"$CRONLATCH_PARAM_DAY\" \"$CRONLATCH_PARAM_MODE\"";
    let schedule = Schedule::new(fleet, database).job("report", NEVER, script, &[PARAMETERS]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let shell_syntax = "day=$(touch evil); `id` \"x\" 'y'";
    let output = cronlatch(&config, &["start", "report", "--wait", "--param", shell_syntax, "--param", "mode=full"]);
    assert_eq!((output.code, output.stdout.as_str()), (0, "$(touch evil); `id` \"x\" 'y'|full|\n"), "{output:?}");
    assert!(!fleet.folder().join("evil").exists());
    let run = database.runs_of("report").remove(0);
    let shown = cronlatch(&config, &["runs", "show", &run.id]).stdout;
    assert!(shown.contains("parameters   day=$(touch evil); `id` \"x\" 'y', mode=full\n"), "{shown}");
    let object = cronlatch(&config, &["runs", "show", &run.id, "--json"]).objects().remove(0);
    assert_eq!(object["parameters"]["mode"], "full");
    // A rerun inherits the original run's parameters. A new run gets the defaults.
    let again = cronlatch(&config, &["rerun", &run.id, "--wait"]);
    assert_eq!(again.stdout, output.stdout, "{again:?}");
    assert_eq!(cronlatch(&config, &["start", "report", "--wait"]).stdout, "today|quick|\n");
    assert_eq!(cronlatch(&config, &["run", "report", "--no-lock", "--param", "day=1"]).stdout, "1|quick|");

    for (given, message) in
        [("dya=1", "valid parameters: day, mode"), ("mode=slow", "not one of full, quick"), ("day", "NAME=VALUE")]
    {
        for command in ["start", "run"] {
            let refused = cronlatch(&config, &[command, "report", "--param", given]);
            assert!(refused.code == 64 && refused.stderr.contains(message), "{command} {given}: {refused:?}");
        }
    }
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(database.runs_of("report").len(), 3);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn parameters_reach_the_job_verbatim_on_postgres() {
    parameters_reach_the_job_verbatim(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn parameters_reach_the_job_verbatim_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    parameters_reach_the_job_verbatim(&mut fleet, &database);
}

#[test]
fn a_host_that_does_not_know_a_parameter_leaves_the_trigger_to_one_that_does() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database);
    let short = "start_deadline = \"12s\"";
    let old = schedule.clone().job("report", NEVER, "true", &[short]);
    let new = schedule.job(
        "report",
        NEVER,
        "echo \"$CRONLATCH_PARAM_DAY\"",
        &[short, "parameters = { day = { default = \"today\" } }"],
    );
    fleet.start(&["old"], |host| old.on(host));
    fleet.wait_until_up();
    fleet.configure("new", &new.on("new"));
    let config = fleet.config_path("new");
    // No live host knows the parameter, so the trigger is missed.
    let missed = cronlatch(&config, &["start", "report", "--param", "day=1", "--wait"]);
    assert!(missed.code == 1 && missed.stderr.contains("was missed (parameters)"), "{missed:?}");
    fleet.launch("new");
    fleet["new"].wait_for_event("daemon.started", |_| true);
    let output = cronlatch(&config, &["start", "report", "--param", "day=1", "--wait"]);
    assert_eq!((output.code, output.stdout.as_str()), (0, "1\n"), "{output:?}");
    fleet.drain(WAIT_TIMEOUT);
}
