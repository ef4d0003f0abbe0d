//! What an operator does after a failure, from the alert to the repaired chain.

use std::fs;

use chrono::SecondsFormat;

use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;
use crate::support::schedule::{Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Prints 510 KB, and the cause of the failure in the middle, far from the saved tail.
const EXTRACT: &str = "seq -f 'first  %09g' 15000; test -e fixed || echo 'the disk is full'; \
                       seq -f 'second %09g' 15000; test -e fixed";

const RECORD: &str = "echo $CRONLATCH_JOB $CRONLATCH_SCHEDULED_AT >> ran";

fn the_alert_arrives_the_cause_is_read_and_one_rerun_repairs_the_chain(fleet: &mut Fleet, database: &Database) {
    let receiver = Receiver::start(|_, number| if number == 0 { 503 } else { 200 });
    let (once, at) = once_in(std::time::Duration::from_secs(2));
    let schedule = Schedule::new(fleet, database)
        .slow_heartbeat()
        .job("extract", &once, EXTRACT, &["hosts = [\"b\"]", "notify = [\"ops\"]"])
        .job("prices", &once, "true", &[])
        .bare("load", RECORD, &["after = [\"extract\"]"])
        .bare("report", RECORD, &["after = [\"load\", \"prices\"]"]);
    fleet.start(&["a", "b"], |host| format!("{}\n[notify.ops]\nurl = {:?}\n", schedule.on(host), receiver.url));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let on_a = |arguments: &[&str]| run_cli(&config, arguments);

    eventually("the alert arrives", WAIT_TIMEOUT, || !receiver.accepted().is_empty());
    assert_eq!(receiver.requests().iter().map(|request| request.status).collect::<Vec<_>>(), [503, 200]);
    let alert = receiver.accepted()[0].json();
    assert_eq!(["event", "job", "host"].map(|name| &alert[name]), ["failure", "extract", "b"]);
    let run = alert["id"].as_str().unwrap();
    assert_eq!(on_a(&["status", "--check"]).code, 1);

    let output = on_a(&["logs", "--follow", run]).stdout;
    assert!(output.len() > 500_000 && output.contains("\nthe disk is full\n"), "{} bytes", output.len());
    let time = at.to_rfc3339_opts(SecondsFormat::Secs, true);
    let why = on_a(&["why", "load", &time]);
    assert!(why.stdout.contains("extract"), "{why:?}");

    fs::write(fleet.folder().join("fixed"), "").unwrap();
    assert_eq!(on_a(&["rerun", run]).code, 0);
    database.wait_for_run("report", "succeeds", |run| run.state == "succeeded");
    eventually("the recovery arrives", WAIT_TIMEOUT, || receiver.accepted().len() == 2);
    assert_eq!(receiver.accepted()[1].json()["event"], "recovery");
    eventually("the cluster is healthy", WAIT_TIMEOUT, || on_a(&["status", "--check"]).code == 0);
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(fs::read_to_string(fleet.folder().join("ran")).unwrap(), format!("load {time}\nreport {time}\n"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failed_chain_is_reported_read_and_repaired_on_postgres() {
    the_alert_arrives_the_cause_is_read_and_one_rerun_repairs_the_chain(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn a_failed_chain_is_reported_read_and_repaired_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    the_alert_arrives_the_cause_is_read_and_one_rerun_repairs_the_chain(&mut fleet, &database);
}
