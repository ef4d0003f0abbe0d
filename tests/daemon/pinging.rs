//! The daemon's health pings: `[daemon] ping_url`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use rustix::process::Signal;

use crate::daemon::accounting::unexpected_runs;
use crate::daemon::job_pings::{HangingService, closed_port};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::receiver::{Receiver, Response};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Longer than the ping interval.
const QUIET_PERIOD: Duration = Duration::from_secs(4);

/// Returns the configuration of a host that pings `url`.
fn config_with_ping(schedule: &Schedule, url: &str) -> String {
    let keys = format!("[daemon]\nping_url = {url:?}\nping_interval = \"1s\"\n");
    schedule.on("a").replacen("[daemon]\n", &keys, 1)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_daemon_pings_while_its_database_is_reachable_and_its_config_is_valid() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let service = Receiver::start(|_, number| match number {
        0 => 500.into(),
        1 => Response { status: 200, body: "OK (not found)", ..Response::default() },
        _ => 200.into(),
    });
    let (url, proxy) = (format!("{}/ping/secret?create=1", service.url), Proxy::to_port(Cluster::shared().port()));
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("job", NEVER, "true", &[]);
    fleet.start(&["a"], |_| config_with_ping(&schedule, &url));
    let pings = || service.requests().len();
    eventually("it pings", WAIT_TIMEOUT, || pings() >= 3);
    // The service accepted neither of the first two.
    let failed = fleet["a"].wait_for_event("daemon.ping_failed", |_| true);
    assert!(failed["reason"].as_str().unwrap().contains("500"), "{failed}");
    fleet["a"].wait_for_event("daemon.ping_recovered", |event| event["count"] == 2);
    assert!(service.requests().iter().all(|ping| ping.method == "GET" && ping.path == "/ping/secret?create=1"));

    let assert_withheld = |why: &str, mark: usize| {
        let logged = fleet["a"].wait_for_event_after(mark, "daemon.ping_withheld", |_| true);
        assert!(logged["reason"].as_str().unwrap().contains(why), "{logged}");
        let before = pings();
        stays("no ping is sent", QUIET_PERIOD, || pings() == before);
        assert_eq!(fleet["a"].log().events_after(mark, "daemon.ping_withheld").len(), 1, "it is logged once");
    };
    let mark = fleet["a"].log().mark();
    proxy.set(Mode::Reset);
    assert_withheld("the database is unreachable", mark);
    proxy.set(Mode::Ok);
    fleet["a"].wait_for_event_after(mark, "daemon.ping_recovered", |_| true);

    let mark = fleet["a"].log().mark();
    fleet.configure("a", &config_with_ping(&schedule, &url).replace(NEVER, "odd"));
    fleet["a"].signal(Signal::HUP);
    assert_withheld("the configuration files have problems", mark);
    fleet.configure("a", &config_with_ping(&schedule, &url));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event_after(mark, "daemon.ping_recovered", |_| true);

    let log = fleet["a"].log().clone();
    fleet.drain(WAIT_TIMEOUT);
    assert!(log.lines().iter().all(|line| !line.to_string().contains("secret")), "the URL was logged");
}

#[test]
fn a_daemon_that_starts_with_an_invalid_job_file_does_not_ping() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let service = Receiver::start(|_, _| 200);
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.configure("a", &config_with_ping(&schedule, &service.url));
    let jobs = fleet.config_path("a").with_file_name("jobs.d");
    std::fs::create_dir(&jobs).unwrap();
    std::fs::write(jobs.join("odd.toml"), "[jobs.odd]\nschedule = \"odd\"\nshell = \"true\"\n").unwrap();
    fleet.launch("a");
    fleet["a"].wait_for_event("daemon.ping_withheld", |_| true);
    assert!(service.requests().is_empty());
}

#[test]
fn a_hanging_or_unreachable_service_delays_no_run_and_is_logged_once() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let silent = HangingService::start();
    let schedule = Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |_| config_with_ping(&schedule, &silent.url));
    eventually("the ping hangs", WAIT_TIMEOUT, || silent.connections() == 1);
    let succeeded = || database.runs_of("job").iter().filter(|run| run.state == "succeeded").count();
    let before = succeeded();
    eventually("the job keeps running", WAIT_TIMEOUT, || succeeded() >= before + 4);
    assert_eq!(silent.connections(), 1, "one at a time");
    let runs = database.runs_of("job");
    let odd = unexpected_runs(&runs, |run| run.is_final() && run.state != "succeeded");
    assert!(odd.is_empty(), "{odd:#?}");
    fleet.drain(WAIT_TIMEOUT);

    let (_socket, address) = closed_port();
    fleet.configure("a", &config_with_ping(&schedule, &format!("http://{address}/ping/secret")));
    fleet.launch("a");
    let logged = fleet["a"].wait_for_event("daemon.ping_failed", |_| true);
    assert_eq!(logged["service"], address, "{logged}");
    stays("it is logged once", QUIET_PERIOD, || fleet["a"].log().events("daemon.ping_failed").len() == 1);
}

#[test]
fn the_ping_stops_while_no_webhook_accepts_alerts() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let status = Arc::new(AtomicU16::new(404));
    let answer = status.clone();
    let webhook = Receiver::start(move |_, _| answer.load(Ordering::Relaxed));
    let service = Receiver::start(|_, _| 200);
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &["notify = ['ops']"]);
    let config = config_with_ping(&schedule, &service.url).replacen(
        "[daemon]\n",
        "[daemon]\nnotify = ['ops']\nalert_after = '1s'\n",
        1,
    );
    fleet.start(&["a"], |_| format!("{config}\n[notify.ops]\nurl = '{}'\n", webhook.url));
    fleet.wait_until_up();
    fleet.trigger("a", "job");
    let logged = fleet["a"].wait_for_event("daemon.ping_withheld", |_| true);
    assert!(logged["reason"].as_str().unwrap().contains("no webhook"), "{logged}");
    status.store(200, Ordering::Relaxed);
    fleet["a"].wait_for_event("daemon.ping_recovered", |_| true);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_ping_continues_in_a_shutdown_and_in_an_outage_that_a_window_covers() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let service = Receiver::start(|_, _| 200);
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).drain(Duration::from_secs(600));
    let schedule = schedule.job("backup", NEVER, "until test -e done; do sleep 0.1; done", &[]);
    let pings_continue = |when: &str| {
        let before = service.requests().len();
        eventually(format!("it pings {when}"), WAIT_TIMEOUT, || service.requests().len() >= before + 2);
    };
    fleet.start(&["a"], |_| config_with_ping(&schedule, &service.url));
    fleet.wait_until_up();
    fleet.trigger("a", "backup");
    fleet["a"].wait_for_event("run.started", |_| true);
    assert_eq!(run_cli(&fleet.config_path("a"), &["pause", "--all", "--for", "1h"]).code, 0);
    pings_continue("in the window");
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_for_event("daemon.draining", |_| true);
    pings_continue("while it stops");
    std::fs::write(fleet.folder().join("done"), "").unwrap();
    fleet["a"].wait_exit(WAIT_TIMEOUT);

    proxy.set(Mode::Reset);
    fleet.launch("a");
    pings_continue("after a start without the database");
}
