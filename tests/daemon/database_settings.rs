//! A database that answers must not cost a run, whatever its latency, encoding or session limits.

use std::time::Duration;

use chrono::Utc;

use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Waits until the job's lock has been renewed `times` more times.
fn wait_for_renewals(database: &Database, times: usize) {
    for _ in 0..times {
        let since = Utc::now();
        eventually("the lock is renewed", WAIT_TIMEOUT, || database.lock("job:job").unwrap().renewed_at > since);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lease_is_renewed_over_a_link_that_is_slower_than_the_first_timeout() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(60_000, 1_600, 500);
    let schedule = schedule.job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    wait_for_beat(&fleet, "job");
    let mark = fleet["a"].log().mark();
    proxy.set(Mode::Delay(Duration::from_millis(270)));
    fleet["a"].wait_for_event_after(mark, "lock.renew_late", |_| true);
    wait_for_renewals(&database, 5);
    finish_first_runs(&fleet);
    assert_eq!(database.wait_for_run("job", "ends", |run| run.is_final()).state, "succeeded");
    let warnings = fleet["a"].log().events_after(mark, "lock.renew_late");
    assert!(warnings.len() < 4, "the timeout does not adapt: {warnings:#?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lease_that_expires_without_a_response_is_counted_as_lost() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).timing(5_000, 1_200, 500);
    let schedule = schedule.job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.trigger("a", "job");
    wait_for_beat(&fleet, "job");
    proxy.set(Mode::Reset);
    fleet["a"].wait_for_event("run.lost", |_| true);
    proxy.set(Mode::Ok);
    database.wait_for_run("job", "is recorded", |run| run.state == "lost");
    let metrics = String::from_utf8(Endpoint::Unix(socket).ask("GET", "/metrics", None).body).unwrap();
    assert!(metrics.lines().any(|line| line == "cronlatch_lock_losses_total 1"), "{metrics}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn output_that_the_database_encoding_lacks_is_recorded_with_escapes() {
    let name = format!("latin1_{}", uuid::Uuid::new_v4().simple());
    Database::postgres().execute(&format!("CREATE DATABASE {name} ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0"));
    let database = Database::at(Cluster::shared().url(&name));
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &database)
        .job("check", NEVER, "echo ✓", &["on_crash = \"rerun\""])
        .job("latin", NEVER, "echo é", &[])
        .job("retried", NEVER, "echo ✓; exit 1", &["retries = 1", "retry_delay = \"1s\""])
        .table("missing", NEVER, &["command = [\"/✓\"]"])
        .bare("follower", "true", &["after = [\"check\"]", "lock = \"✓\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    for (job, attempt, state, column, text) in [
        ("latin", 1, "succeeded", "output_tail", "é"),
        ("retried", 2, "failed", "output_tail", "\\u{2713}"),
        ("missing", 1, "failed", "reason", "/\\u{2713}"),
        ("check", 1, "succeeded", "output_tail", "\\u{2713}"),
    ] {
        fleet.trigger("a", job);
        let run = database.wait_for_run(job, "is recorded", |run| run.attempt == attempt && run.is_final());
        assert!(run.state == state && run.row[column].as_str().unwrap().contains(text), "{run:#?}");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn sessions_that_the_server_closes_for_being_idle_are_replaced_silently() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let name = database.query("SELECT current_database()::text").concat();
    database.execute(&format!("ALTER DATABASE {name} SET idle_session_timeout = '4s'"));
    let schedule = Schedule::new(&fleet, &database).timing(60_000, 5_000, 500);
    let schedule = schedule.job("job", NEVER, &first_run_holds(&fleet, "job"), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    wait_for_beat(&fleet, "job");
    wait_for_renewals(&database, 3);
    finish_first_runs(&fleet);
    database.wait_for_run("job", "ends", |run| run.state == "succeeded");
    let log = fleet["a"].log();
    assert_eq!(log.events("database.lost"), Vec::<serde_json::Value>::new());
    assert!(
        log.events("lock.renew_late").iter().all(|event| !event.to_string().contains("lost the database connection"))
    );
}
