//! A daemon on a library user's own `Store`, which has only the methods of release 0.1.0.

mod program;
mod store;

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

struct Fixture {
    daemon: Daemon,
    database: Database,
    http: Endpoint,
    fleet: Fleet,
}

impl Fixture {
    fn start(jobs: impl FnOnce(Schedule) -> Schedule) -> Self {
        let fleet = Fleet::new();
        let (database, socket) = (Database::sqlite_in(fleet.folder()), fleet.folder().join("http.sock"));
        let schedule = jobs(Schedule::new(&fleet, &database).timing(60_000, 10_000, 5_000)).on("web-1");
        fleet.configure("web-1", &format!("{schedule}\n[http]\nlisten = \"unix:{}\"\n", socket.display()));
        let daemon = Daemon::from_command("web-1", &program::command(&fleet.config_path("web-1")));
        daemon.wait_for_event("daemon.started", |_| true);
        Self { daemon, database, http: Endpoint::Unix(socket), fleet }
    }

    /// The command has a built-in store on the same file.
    #[track_caller]
    fn trigger(&self, job: &str) {
        let answer = run_cli(&self.fleet.config_path("web-1"), &["trigger", job]);
        assert_eq!(answer.code, 0, "{answer:?}");
    }

    #[track_caller]
    fn wait_for(&self, event: &str, job: &str) -> Value {
        self.daemon.wait_for_event(event, |line| line["job"] == job)
    }

    /// Waits until the notification commands have received exactly these events.
    #[track_caller]
    fn wait_for_notifications(&self, expected: &[&str]) {
        eventually(format!("{expected:?} are notified"), WAIT_TIMEOUT, || {
            let text = fs::read_to_string(self.fleet.folder().join("notified")).unwrap_or_default();
            let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap_or_default());
            lines.map(|line| line["event"].clone()).eq(expected.iter().map(|event| json!(event)))
        });
    }

    /// Stops the daemon, and checks that no fallback was mistaken for a failure.
    #[track_caller]
    fn stop(mut self) {
        self.daemon.signal(Signal::TERM);
        assert!(self.daemon.wait_exit(WAIT_TIMEOUT).success());
        for event in ["database.lost", "database.not_reached", "daemon.panicked", "run.output_unstored"] {
            assert_eq!(self.daemon.log().events(event), [] as [Value; 0]);
        }
    }
}

#[test]
fn the_daemon_logs_what_the_store_lacks() {
    let fixture = Fixture::start(|schedule| schedule.job("idle", NEVER, "true", &[]));
    let warnings = fixture.daemon.log().events("database.limited");
    assert_eq!(warnings.len(), 1);
    for feature in ["webhooks", "stored output", "lock queues", "time zone", "triggers through the API"] {
        assert!(warnings[0]["features"].as_str().unwrap().contains(feature), "{feature}: {warnings:?}");
    }
    fixture.stop();
}

#[test]
fn a_built_in_store_lacks_nothing() {
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &Database::sqlite_in(fleet.folder())).job("idle", NEVER, "true", &[]);
    fleet.start(&["web-1"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(fleet["web-1"].log().events("database.limited"), [] as [Value; 0]);
}

#[test]
fn jobs_run_in_a_time_zone_and_start_their_downstream_jobs() {
    let fixture = Fixture::start(|schedule| {
        let schedule = schedule.job("tick", "* * * * * *", "echo tick", &["timezone = \"Europe/Berlin\""]);
        schedule.bare("report", "true", &["after = [\"tick\"]"])
    });
    assert_eq!(fixture.wait_for("run.started", "tick")["trigger"], "schedule");
    fixture.wait_for("run.succeeded", "report");
    fixture.stop();
}

#[test]
fn a_blocked_run_waits_until_the_lock_is_released() {
    let fixture = Fixture::start(|schedule| {
        let keys = ["lock = \"db\"", "overlap = \"wait\"", "wait_for = \"1h\""];
        let schedule = schedule.job("first", NEVER, "until [ -e release ]; do sleep 0.1; done; touch ended", &keys);
        schedule.job("second", NEVER, "test -e ended", &keys)
    });
    fixture.trigger("first");
    fixture.wait_for("run.started", "first");
    fixture.trigger("second");
    fixture.database.wait_for_run("second", "is waiting", |run| run.state == "waiting");
    fs::write(fixture.fleet.folder().join("release"), "").unwrap();
    fixture.wait_for("run.succeeded", "second");
    fixture.stop();
}

#[test]
fn notification_commands_run_without_the_outbox() {
    let keys =
        ["alert_if_no_success = \"3s\"", "on_failure = \"cat >> notified\"", "on_recovery = \"cat >> notified\""];
    let fixture = Fixture::start(|schedule| schedule.job("backup", NEVER, "false", &keys));
    fixture.wait_for_notifications(&["overdue"]);
    fixture.trigger("backup");
    fixture.wait_for_notifications(&["overdue", "failure"]);
    fixture.stop();
}

#[test]
fn http_reports_a_failure_and_refuses_what_it_cannot_do() {
    let fixture = Fixture::start(|schedule| schedule.job("backup", NEVER, "echo disk full; false", &[]));
    let get = |path: &str| {
        let reply = fixture.http.ask("GET", path, None);
        (reply.status, String::from_utf8(reply.body).unwrap())
    };
    assert_eq!(fixture.http.ask("POST", "/api/v1/jobs/backup/trigger", Some(&json!({}))).status, 503);
    assert_eq!(fixture.database.rows("requests"), [] as [Value; 0]);
    fixture.trigger("backup");
    let run = fixture.database.wait_for_run("backup", "has failed", |run| run.state == "failed");

    eventually("the failure is a problem", WAIT_TIMEOUT, || get("/api/v1/status?check=true").1.contains("backup"));
    let (status, details) = get(&format!("/api/v1/runs/{}", run.id));
    assert!(status == 200 && details.contains("disk full"), "{status} {details}");
    for path in ["/api/v1/jobs", "/api/v1/locks", "/api/v1/hosts", "/metrics"] {
        assert_eq!(get(path).0, 200, "{path}");
    }
    assert_eq!(get("/api/v1/runs").0, 503);
    fixture.stop();
}
