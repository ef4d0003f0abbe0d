//! A current daemon on the database of the last release, whose daemons the test simulates by their heartbeats.

use chrono::{SecondsFormat, Utc};

use super::build::Build;
use super::fixture::Restored;
use super::release::Release;
use super::scenario::MAIN_HOST;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_daemon_waits_for_the_older_ones_on_sqlite() {
    wait_and_migrate("sqlite");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_waits_for_the_older_ones_on_postgres() {
    wait_and_migrate("postgres");
}

fn wait_and_migrate(backend: &str) {
    let release = Release::all().pop().unwrap();
    let mut restored = Restored::new(&release, backend);
    let changes = "SELECT CAST(count(*) AS text) FROM activity WHERE action = 'changed'";
    let changes_before = restored.database.query(changes);
    restored.fleet.launch(MAIN_HOST);
    let Restored { database, fleet, webhook, config, .. } = &restored;
    eventually("the wait is alerted", WAIT_TIMEOUT, || {
        let now = Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true);
        database.execute(&format!("UPDATE hosts SET seen_at = '{now}' WHERE name = 'web-2'"));
        webhook.accepted().iter().any(|request| request.json()["event"] == "database_down")
    });

    let names_host_and_steps = |text: &str| text.contains("web-2") && text.contains("run `cronlatch migrate`");
    assert!(names_host_and_steps(&webhook.accepted()[0].json().to_string()));
    assert!(fleet[MAIN_HOST].log().lines().iter().any(|line| names_host_and_steps(&line.to_string())));
    assert_eq!(restored.http().ask("GET", "/healthz", None).status, 200);
    let readiness = restored.http().ask("GET", "/readyz", None);
    assert!(readiness.status == 503 && names_host_and_steps(&readiness.json().to_string()), "{readiness:?}");
    let status = Build::current().run(config, "status");
    assert!(status.code == 69 && names_host_and_steps(&status.stderr), "{status:?}");
    assert_eq!(database.query("SELECT CAST(version AS text) FROM cronlatch_schema"), ["46"]);
    let has_run = fleet[MAIN_HOST].log().lines().iter().any(|line| line["event"] == "run.started");
    assert!(!has_run, "the scenario's job with `when_unreachable` waits too");

    // The heartbeats have ended.
    fleet[MAIN_HOST].wait_for_event("daemon.started", |_| true);
    restored.wait_for_alerts(&format!("database/{MAIN_HOST}"), "database_up");
    assert_eq!(restored.http().ask("GET", "/readyz", None).status, 200);
    assert_eq!(database.query(changes), changes_before, "adopting the definitions is no edit");

    database.execute("UPDATE cronlatch_schema SET version = 99, min_reader = 99");
    assert_eq!(restored.fleet[MAIN_HOST].wait_exit(WAIT_TIMEOUT).code(), Some(78));
}
