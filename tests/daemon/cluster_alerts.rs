//! `[daemon] notify`: alerts about hosts, the database and the configuration.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::daemon::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::receiver::{Receiver, Request};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

/// Long enough for each host to check twice.
pub(crate) const TWO_CHECKS: Duration = Duration::from_millis(2_500);

/// The webhook `hook`, which receives the daemon's alerts.
pub(crate) struct Hook(Receiver);

impl Hook {
    pub(crate) fn new() -> Self {
        Self(Receiver::start(|_, _| 200))
    }

    pub(crate) fn added_to(&self, config: &str) -> String {
        let config = config.replacen("[daemon]\n", "[daemon]\nnotify = ['hook']\nalert_after = '1s'\n", 1);
        format!("{config}\n[notify.hook]\nurl = '{}/alerts'\n", self.0.url)
    }

    pub(crate) fn alerts(&self) -> Vec<Value> {
        self.0.accepted().iter().map(Request::json).collect()
    }

    /// The events of one incident, in order.
    pub(crate) fn events(&self, incident: &str) -> Vec<String> {
        let alerts = self.alerts().into_iter().filter(|alert| alert["incident"] == incident);
        alerts.map(|alert| alert["event"].as_str().unwrap().to_owned()).collect()
    }

    #[track_caller]
    pub(crate) fn wait_for(&self, event: &str, incident: &str) -> Value {
        let is_wanted = |alert: &Value| alert["event"] == event && alert["incident"] == incident;
        eventually_some(format!("{event} of {incident}"), WAIT_TIMEOUT, || self.alerts().into_iter().find(is_wanted))
    }
}

fn count_logged(fleet: &Fleet, event: &str, peer: &str) -> usize {
    fleet.daemons().flat_map(|daemon| daemon.log().events(event)).filter(|line| line["peer"] == peer).count()
}

fn a_dead_host_is_reported_once(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let schedule = Schedule::new(&fleet, database).job("job", NEVER, "true", &[]);
    fleet.start(&["a", "b", "dies", "stops"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    fleet["stops"].signal(Signal::TERM);
    assert!(fleet["stops"].wait_exit(WAIT_TIMEOUT).success());
    fleet["dies"].kill9();
    let alert = hook.wait_for("host_down", "host/dies");
    assert!(alert["host"] == "dies" && alert["text"].as_str().unwrap().starts_with("Host dies is down"), "{alert}");
    stays("it is sent once", TWO_CHECKS, || hook.events("host/dies") == ["host_down"]);
    fleet.launch("dies");
    hook.wait_for("host_up", "host/dies");
    stays("its end is sent once", TWO_CHECKS, || hook.events("host/dies") == ["host_down", "host_up"]);
    assert_eq!(["host.down", "host.up"].map(|event| count_logged(&fleet, event, "dies")), [1, 1]);
    assert_eq!(hook.events("host/stops"), [""; 0], "a clean stop is not a problem");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_dead_host_is_reported_once_on_postgres() {
    a_dead_host_is_reported_once(Fleet::new(), &Database::postgres());
}

#[test]
fn a_dead_host_is_reported_once_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_dead_host_is_reported_once(fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn forgetting_a_dead_host_ends_its_incident() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.start(&["a", "b"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    fleet["b"].kill9();
    hook.wait_for("host_down", "host/b");
    // As if its records had been pruned since.
    database.execute("DELETE FROM hosts WHERE name = 'b'; DELETE FROM host_jobs WHERE host = 'b'");
    assert_eq!(run_cli(&fleet.config_path("a"), &["hosts", "forget", "b"]).code, 0);
    assert_eq!(hook.wait_for("host_up", "host/b")["reason"], "forgotten");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_outage_is_reported_without_the_database_and_once_despite_a_restart() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("job", NEVER, "true", &[]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    proxy.set(Mode::Reset);
    assert_eq!(hook.wait_for("database_down", "database/a")["told_by"], "a");
    fleet["a"].wait_for_event("notice.sent", |_| true);
    fleet["a"].signal(Signal::TERM);
    fleet["a"].wait_exit(WAIT_TIMEOUT);
    fleet.launch("a");
    fleet["a"].wait_for_event("database.not_reached", |_| true);
    stays("it is not repeated", TWO_CHECKS, || hook.events("database/a") == ["database_down"]);
    proxy.set(Mode::Ok);
    hook.wait_for("database_up", "database/a");
    stays("nothing else is reported", TWO_CHECKS, || hook.alerts().len() == 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_database_that_accepts_heartbeats_but_refuses_claims_is_reported() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    database
        .execute("ALTER TABLE distributed_locks ADD CONSTRAINT no_grants CHECK (released_at IS NOT NULL) NOT VALID");
    let alert = hook.wait_for("database_down", "database/a");
    assert!(alert["reason"].as_str().unwrap().contains("no_grants"), "{alert}");
    stays("heartbeats do not end it", TWO_CHECKS, || hook.events("database/a") == ["database_down"]);
    database.execute("ALTER TABLE distributed_locks DROP CONSTRAINT no_grants");
    hook.wait_for("database_up", "database/a");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn lost_commits_are_reported_once_and_overdue_works_during_the_halt() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let keys = ["notify = ['hook']", "alert_if_no_success = '6s'"];
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &keys);
    fleet.start(&["a", "b"], |host| hook.added_to(&schedule.on(host)));
    database.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    // Refused claims draw tokens too, so a sequence that is only a few behind catches up without harm.
    database.execute("SELECT setval('fencing_tokens', 50000)");
    database.wait_for_run("tick", "gets a high token", |run| run.state == "succeeded" && run.token > Some(50_000));
    database.execute("ALTER SEQUENCE fencing_tokens RESTART");
    let alert = hook.wait_for("database_behind", "lost_commits");
    assert!(alert["text"].as_str().unwrap().contains("cronlatch migrate --after-restore"), "{alert}");
    hook.wait_for("overdue", "job/tick");
    let repair = run_cli(&fleet.config_path("a"), &["migrate", "--after-restore", "--hold", "0s"]);
    assert_eq!(repair.code, 0, "{repair:?}");
    hook.wait_for("database_restored", "lost_commits");
    hook.wait_for("recovery", "job/tick");
    stays("each is sent once", TWO_CHECKS, || hook.events("lost_commits") == ["database_behind", "database_restored"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_refused_reload_is_reported_until_the_files_are_valid_despite_an_upgrade() {
    let (fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let valid = hook.added_to(&Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]).on("a"));
    let daemon = launch(&fleet, "a", &valid);
    daemon.wait_for_event("daemon.started", |_| true);
    fleet.configure("a", &valid.replace("shell =", "shel ="));
    daemon.signal(Signal::HUP);
    let alert = hook.wait_for("config_invalid", "config/a");
    assert!(alert["reason"].as_str().unwrap().contains("cronlatch.toml"), "{alert}");
    daemon.wait_for_event("notice.sent", |_| true);
    fleet.configure("a", &valid);
    upgrade(&fleet, &daemon);
    hook.wait_for("config_valid", "config/a");
    assert_eq!(hook.events("config/a"), ["config_invalid", "config_valid"]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn invalid_files_at_startup_are_reported() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.configure("job-file", &hook.added_to(&schedule.on("job-file")));
    let jobs = fleet.config_path("job-file").with_file_name("jobs.d");
    std::fs::create_dir(&jobs).unwrap();
    std::fs::write(jobs.join("broken.toml"), "[jobs.broken]\nschedule = 'never'\n").unwrap();
    fleet.launch("job-file");
    let alert = hook.wait_for("config_invalid", "config/job-file");
    assert!(alert["reason"].as_str().unwrap().contains("broken.toml"), "{alert}");

    // A restart makes a refused reload worse, but a second restart changes nothing.
    fleet.start(&["main-file"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    fleet.configure("main-file", &hook.added_to(&schedule.on("main-file")).replace("[lock]\n", "[lock]\ntll = 1\n"));
    fleet["main-file"].signal(Signal::HUP);
    fleet["main-file"].wait_for_event("notice.sent", |_| true);
    fleet["main-file"].signal(Signal::TERM);
    fleet["main-file"].wait_exit(WAIT_TIMEOUT);
    for _ in 0..2 {
        fleet.launch("main-file");
        assert_eq!(fleet["main-file"].wait_exit(WAIT_TIMEOUT).code(), Some(78));
    }
    assert_eq!(hook.events("config/main-file"), ["config_invalid"; 2]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_series_of_failures_is_reported_again_when_it_changes_kind() {
    let (mut fleet, database, hook) = (Fleet::new(), Database::postgres(), Hook::new());
    let shell = "if test -e hang; then sleep 60; fi; exit 1";
    let schedule = Schedule::new(&fleet, &database).bare("job", shell, &["notify = ['hook']", "schedule = []"]);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    let run = || assert_ne!(run_cli(&config, &["trigger", "job", "--wait"]).code, 0);
    let states = || Value::from_iter(hook.alerts().iter().map(|alert| alert["state"].clone()));
    run();
    hook.wait_for("failure", "job/job");
    run();
    std::fs::write(fleet.folder().join("hang"), "").unwrap();
    assert_eq!(run_cli(&config, &["trigger", "job"]).code, 0);
    eventually("the third run starts", WAIT_TIMEOUT, || fleet["a"].log().events("run.started").len() == 3);
    fleet["a"].kill9();
    fleet.launch("a");
    eventually("the lost run is reported", WAIT_TIMEOUT, || states() == json!(["failed", "lost"]));
    stays("each kind is reported once", TWO_CHECKS, || states() == json!(["failed", "lost"]));
}
