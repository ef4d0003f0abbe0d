//! A daemon with an HTTP listener and no jobs.

use std::fs;

use rustix::process::Signal;
use serde_json::json;

use super::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases!(
    serves_locks_and_is_healthy_across_an_upgrade,
    a_reload_adds_the_first_job_but_only_a_restart_removes_the_last,
    is_not_mistaken_for_a_host_that_can_run_the_jobs_of_others,
);

/// Returns the configuration of the host `locks`, and its listener.
fn service(fleet: &Fleet, database: &Database) -> (String, Endpoint) {
    let (schedule, socket) = (Schedule::new(fleet, database).slow_heartbeat(), fleet.folder().join("http.sock"));
    (format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on("locks"), socket.display()), Endpoint::Unix(socket))
}

#[track_caller]
fn reload(daemon: &Daemon, event: &str) -> serde_json::Value {
    let mark = daemon.log().mark();
    daemon.signal(Signal::HUP);
    daemon.wait_for_event_after(mark, event, |_| true)
}

fn serves_locks_and_is_healthy_across_an_upgrade(fleet: Fleet, database: &Database) {
    let (config, listener) = service(&fleet, database);
    let daemon = launch(&fleet, "locks", &config);
    let body = json!({"owner": "shop", "ttl_seconds": 600});
    assert_eq!(listener.ask("POST", "/locks/stock", Some(&body)).json()["acquired"], true);
    upgrade(&fleet, &daemon);
    assert_eq!(listener.ask("POST", "/locks/stock/renew", Some(&body)).status, 200);
    for path in ["/", "/timeline", "/healthz", "/readyz", "/metrics", "/api/v1/jobs", "/api/v1/forecast"] {
        eventually(path, WAIT_TIMEOUT, || listener.ask("GET", path, None).status == 200);
    }
    for command in ["check", "check --reload", "check --contents-only", "status --check", "jobs", "forecast"] {
        let output = run_cli(&fleet.config_path("locks"), &Vec::from_iter(command.split(' ')));
        assert_eq!(output.code, 0, "{command}: {output:?}");
    }
    let findings = run_cli(&fleet.config_path("locks"), &["doctor", "--json"]).objects();
    assert!(findings.iter().any(|it| it["check"] == "configuration" && it["status"] == "ok"), "{findings:?}");
}

fn a_reload_adds_the_first_job_but_only_a_restart_removes_the_last(fleet: Fleet, database: &Database) {
    let (text, listener) = service(&fleet, database);
    let mut daemon = launch(&fleet, "locks", &text);
    let (config, file) = (fleet.config_path("locks"), fleet.folder().join("locks/jobs.d/tick.toml"));
    let job = format!("[jobs.tick]\nschedule = {EVERY_SECOND:?}\nshell = 'true'\ncatch_up = 'none'\n");
    fs::create_dir(file.parent().unwrap()).unwrap();
    fs::write(&file, &job).unwrap();
    assert_eq!(reload(&daemon, "daemon.reloaded")["jobs"], 1);
    for damaged in ["", "\n", "[jobs.tick]\nsched", "[jobs.tick]\n"] {
        fs::write(&file, damaged).unwrap();
        reload(&daemon, "daemon.reload_refused");
        assert_eq!(run_cli(&config, &["check"]).code, 78, "{damaged:?}");
        assert_eq!(Daemon::start("second", &config).wait_exit(WAIT_TIMEOUT).code(), Some(78), "{damaged:?}");
    }
    let refused_at = chrono::Utc::now();
    database.wait_for_run("tick", "still runs", |run| run.scheduled_at > refused_at && run.state == "succeeded");

    fs::remove_file(&file).unwrap();
    reload(&daemon, "daemon.reload_refused");
    daemon.signal(Signal::TERM);
    daemon.wait_exit(WAIT_TIMEOUT);
    let daemon = fleet.start_installed("locks", &[]);
    let is_valid =
        || String::from_utf8_lossy(&listener.ask("GET", "/metrics", None).body).contains("\ncronlatch_config_valid 1");
    assert!(!is_valid(), "the loss of the jobs is reported");
    let status = || run_cli(&config, &["status", "--check"]).stdout;
    eventually("status reports it too", WAIT_TIMEOUT, || status().contains("locks refused its configuration"));
    fs::write(&file, "# No jobs on this host.\n").unwrap();
    assert_eq!(reload(&daemon, "daemon.reloaded")["jobs"], 0);
    eventually("the reload has confirmed it", WAIT_TIMEOUT, is_valid);
    eventually("status is clean", WAIT_TIMEOUT, || run_cli(&config, &["status", "--check"]).code == 0);

    let lost_by = chrono::Utc::now() + chrono::TimeDelta::seconds(2);
    eventually("a scheduled time passes", WAIT_TIMEOUT, || chrono::Utc::now() > lost_by);
    fs::write(&file, &job).unwrap();
    reload(&daemon, "daemon.reloaded");
    eventually("the times without the job are recorded", WAIT_TIMEOUT, || !database.missed_ranges("tick").is_empty());
}

fn is_not_mistaken_for_a_host_that_can_run_the_jobs_of_others(mut fleet: Fleet, database: &Database) {
    let _service = launch(&fleet, "locks", &service(&fleet, database).0);
    let schedule = Schedule::new(&fleet, database).slow_heartbeat().job("report", NEVER, "true", &[]);
    fleet.start(&["web"], |host| schedule.on(host));
    fleet.wait_until_up();
    let ask = |host: &str, arguments: &[&str]| run_cli(&fleet.config_path(host), arguments);
    for host in ["locks", "web"] {
        let status = ask(host, &["status", "--check"]);
        assert_eq!(status.code, 0, "{status:?}");
        assert_eq!(ask(host, &["trigger", "report", "--wait"]).code, 0);
    }
    let drained = ask("web", &["hosts", "drain", "web"]);
    assert!(drained.stdout.contains("may be missed: report."), "{drained:?}");
    fleet["web"].signal(Signal::TERM);
    eventually("status misses the job", WAIT_TIMEOUT, || {
        ask("locks", &["status"]).stdout.contains("can run job report")
    });
}
