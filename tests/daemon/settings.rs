//! A reload applies changed settings while jobs continue.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

use chrono::Utc;
use rustix::process::Signal;
use serde_json::Value;

use super::cluster_alerts::Hook;
use super::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use super::upgrade::{launch, upgrade};
use crate::support::cli::{command, run_cli};
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::{resource_usage, write_script};
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Port};
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

const APPLIED: &str = "daemon.settings_applied";
const REFUSED: &str = "daemon.reload_refused";

fn with_backup(fleet: &Fleet, database: &Database) -> Schedule {
    let schedule = Schedule::new(fleet, database).timing(60_000, 6_000, 1_000);
    schedule.job("backup", EVERY_SECOND, &first_run_holds(fleet, "backup"), &[])
}

#[track_caller]
fn reload(fleet: &Fleet, daemon: &Daemon, config: &str, event: &str) -> Value {
    let mark = daemon.log().mark();
    fleet.configure("a", config);
    daemon.signal(Signal::HUP);
    daemon.wait_for_event_after(mark, event, |_| true)
}

#[track_caller]
fn assert_backup_succeeds(fleet: &Fleet, database: &Database) {
    let first = wait_for_beat(fleet, "backup").run;
    finish_first_runs(fleet);
    assert_eq!(database.wait_for_run("backup", "ends", |run| run.id == first && run.is_final()).state, "succeeded");
}

fn check_settings_apply(fleet: &Fleet, database: &Database) {
    let schedule = with_backup(fleet, database).job("render", EVERY_SECOND, "true", &["labels = ['gpu']"]);
    let daemon = launch(fleet, "a", &schedule.on("a"));
    wait_for_beat(fleet, "backup");
    let new_version = fleet.folder().join("new-version");
    write_script(&new_version, "#!/bin/sh\ntouch \"$0.ran\"\n");
    fleet.install("a", &new_version);

    let changed = schedule.log_all().on_labelled("a", &["gpu"]) + "[http]\nlisten = '127.0.0.1:0'\n";
    assert_eq!(reload(fleet, &daemon, &changed, APPLIED)["sections"], "[daemon], [log], [http]");
    database.wait_for_run("render", "runs with the new label", |run| run.state == "succeeded");
    eventually("debug lines", WAIT_TIMEOUT, || daemon.log().lines().iter().any(|line| line["level"] == "DEBUG"));
    let listening = daemon.wait_for_event("http.listening", |_| true);

    let before = resource_usage(daemon.pid()).descriptors;
    for slots in 2..22 {
        reload(fleet, &daemon, &changed.replace("[daemon]", &format!("[daemon]\nmax_running_jobs = {slots}")), APPLIED);
    }
    eventually("no descriptor leaks", WAIT_TIMEOUT, || resource_usage(daemon.pid()).descriptors < before + 20);
    TcpStream::connect(listening["address"].as_str().unwrap()).unwrap();
    assert!(!fleet.program("a").with_extension("ran").exists() && daemon.log().events("daemon.upgraded").is_empty());

    reload(fleet, &daemon, &fs::read_to_string(fleet.config_path("a")).unwrap(), "daemon.reloaded");
    upgrade(fleet, &daemon);
    assert_backup_succeeds(fleet, database);
}

#[test]
fn settings_apply_without_stopping_a_job_or_changing_the_version_on_sqlite() {
    let fleet = Fleet::new();
    check_settings_apply(&fleet, &Database::sqlite_in(fleet.folder()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn settings_apply_without_stopping_a_job_or_changing_the_version_on_postgres() {
    check_settings_apply(&Fleet::new(), &Database::postgres());
}

#[test]
fn a_host_that_gains_a_label_catches_up_what_a_drained_host_left() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = ["labels = ['gpu']", "catch_up = 'all'"];
    let schedule = Schedule::new(&fleet, &database).job("render", EVERY_SECOND, "true", &keys);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    let _drained = launch(&fleet, "b", &schedule.on_labelled("b", &["gpu"]));
    database.wait_for_run("render", "runs on b", |run| run.state == "succeeded");
    assert_eq!(run_cli(&fleet.config_path("a"), &["hosts", "drain", "b"]).code, 0);
    let left = Utc::now() + Duration::from_secs(2)..Utc::now() + Duration::from_secs(4);
    let has_run =
        || database.runs_of("render").iter().any(|run| left.contains(&run.scheduled_at) && run.state == "succeeded");
    stays("no host runs the job, even after the first scans", Duration::from_secs(12), || !has_run());

    reload(&fleet, &daemon, &schedule.on_labelled("a", &["gpu"]), APPLIED);

    eventually("a time of the drain is caught up", WAIT_TIMEOUT, has_run);
}

#[test]
fn unusable_settings_are_alerted_and_the_listener_and_jobs_continue() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let hook = Hook::new();
    let port = Port::reserve();
    let own = format!("127.0.0.1:{}", port.number());
    let config =
        hook.added_to(&with_backup(&fleet, &database).on("a")).replace("[database]", "[database]\ncluster = 'one'");
    let config = format!("{config}[http]\nlisten = '{own}'\n");
    let daemon = launch(&fleet, "a", &config);
    wait_for_beat(&fleet, "backup");
    let other_port = TcpListener::bind("127.0.0.1:0").unwrap();
    // This conflict shows only after the daemon has given up its own port.
    let same_port = TcpListener::bind(("127.0.0.2", port.number())).unwrap();
    let listen_at = |taken: &TcpListener| config.replace(&own, &taken.local_addr().unwrap().to_string());
    let cases = [
        (listen_at(&other_port), "cannot listen"),
        (listen_at(&same_port), "cannot listen"),
        (format!("{config}token_file = '/no/such/file'\n"), "/no/such/file"),
        (config.replace("'one'", "'two'"), "two"),
    ];
    for (index, (unusable, cause)) in cases.iter().enumerate() {
        let wait_for_alerts = |count| eventually(*cause, WAIT_TIMEOUT, || hook.events("config/a").len() == count);
        assert!(reload(&fleet, &daemon, unusable, REFUSED)["reason"].as_str().unwrap().contains(cause));
        wait_for_alerts(2 * index + 1);
        TcpStream::connect(&own).unwrap();
        if index == 0 {
            daemon.signal(Signal::USR2);
            daemon.wait_for_event("daemon.upgrade_refused", |event| event["reason"].as_str().unwrap().contains(cause));
            let mut status = command(&fleet.config_path("a"), &["status"]);
            let status =
                CommandOutput::from(status.env("STATE_DIRECTORY", fleet.folder().join("state-a")).output().unwrap());
            assert!(status.stdout.contains("http.listen"), "{status:?}");
        }
        reload(&fleet, &daemon, &config, "daemon.reloaded");
        wait_for_alerts(2 * index + 2);
    }
    assert_eq!(hook.events("config/a"), ["config_invalid", "config_valid"].repeat(cases.len()));
    assert_backup_succeeds(&fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn in_an_outage_the_jobs_apply_at_once_and_the_settings_afterwards() {
    let fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let schedule = with_backup(&fleet, &database).url(proxy.url(database.url()));
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    wait_for_beat(&fleet, "backup");
    proxy.set(Mode::Reset);
    let changed = schedule.job("render", EVERY_SECOND, "true", &["labels = ['gpu']"]).on_labelled("a", &["gpu"]);
    reload(&fleet, &daemon, &changed, "daemon.settings_delayed");
    assert_eq!(daemon.log().events("daemon.reloaded")[0]["jobs"], 2);
    // The handover does not read the files again.
    reload(&fleet, &daemon, "[", REFUSED);
    proxy.set(Mode::Ok);
    database.wait_for_run("render", "runs with the new label", |run| run.state == "succeeded");
    assert_backup_succeeds(&fleet, &database);
}

#[test]
fn settings_that_change_before_the_first_connection_apply_after_it() {
    let fleet = Fleet::new();
    let mount_point = fleet.folder().join("unmounted");
    let database = Database::empty_sqlite_in(&mount_point);
    let schedule = Schedule::new(&fleet, &database).job("render", EVERY_SECOND, "true", &["labels = ['gpu']"]);
    fleet.configure("a", &schedule.on("a"));
    let daemon = Daemon::start_with("a", &fleet.config_path("a"), &[]);
    daemon.wait_for_event("database.not_reached", |_| true);
    reload(&fleet, &daemon, &schedule.on_labelled("a", &["gpu"]), "daemon.settings_delayed");
    fs::create_dir(mount_point).unwrap();
    daemon.wait_for_event(APPLIED, |_| true);
    database.wait_for_run("render", "runs with the new label", |run| run.state == "succeeded");
}

#[test]
fn watched_files_change_the_format_of_the_log() {
    let fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, &Database::sqlite_in(fleet.folder())).job("job", NEVER, "true", &[]);
    let config = schedule.on("a").replace("[daemon]", "[daemon]\nwatch = true");
    fleet.configure("a", &config);
    let mut command = Command::new("env");
    command.args(["-u", "CRONLATCH_LOG_FORMAT", binary(), "daemon", "--config"]).arg(fleet.config_path("a"));
    let daemon = Daemon::from_command("a", command.current_dir(fleet.folder()));
    daemon.wait_for_event("daemon.started", |_| true);
    fleet.configure("a", &config.replace("[log]", "[log]\nformat = 'text'"));
    eventually("a line of text", WAIT_TIMEOUT, || daemon.log().stray_lines().iter().any(|line| line.contains(APPLIED)));
    fleet.configure("a", &config);
    daemon.wait_for_event(APPLIED, |_| true);
}

#[test]
fn a_lowered_limit_counts_the_runs_that_exceed_it() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let long = ["one", "two", "three", "four"];
    let schedule = Schedule::new(&fleet, &database).job("next", NEVER, "ls *.end | wc -l >count", &[]);
    let waits = "until test -e $CRONLATCH_JOB.end; do sleep 0.05; done";
    let config = long.iter().fold(schedule, |schedule, job| schedule.job(job, NEVER, waits, &[])).on("a");
    let daemon = launch(&fleet, "a", &config);
    daemon.wait_for_event("daemon.started", |_| true);
    for job in long {
        fleet.trigger("a", job);
        daemon.wait_for_event("run.started", |event| event["job"] == job);
    }
    reload(&fleet, &daemon, &config.replace("[daemon]", "[daemon]\nmax_running_jobs = 1"), APPLIED);
    fleet.trigger("a", "next");
    for job in long {
        stays("the host is full", Duration::from_millis(700), || !fleet.folder().join("count").exists());
        fs::write(fleet.folder().join(format!("{job}.end")), "").unwrap();
        daemon.wait_for_event("run.succeeded", |event| event["job"] == job);
    }
    daemon.wait_for_event("run.succeeded", |event| event["job"] == "next");
    assert_eq!(fs::read_to_string(fleet.folder().join("count")).unwrap(), "4\n");
}
