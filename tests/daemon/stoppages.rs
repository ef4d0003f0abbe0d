//! Work that stops although no run fails and every daemon sends heartbeats.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use rustix::process::Signal;

use super::cluster_alerts::{Hook, TWO_CHECKS};
use super::host_alerts::OWED_CLEANUP;
use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

#[test]
fn a_database_with_a_damaged_table_is_down() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let hook = Hook::new();
    let number = |sql| database.query(sql)[0].parse::<u64>().unwrap();
    let page = number("SELECT CAST(rootpage AS text) FROM sqlite_schema WHERE name = 'runs'");
    let size = number("SELECT CAST(page_size AS text) FROM pragma_page_size");
    let socket = fleet.folder().join("http.sock");
    let config = hook.added_to(&Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "true", &[]).on("a"));
    let path = database.url().trim_start_matches("sqlite://").to_owned();
    drop(database);
    OpenOptions::new().write(true).open(path).unwrap().write_all_at(&[0xff; 64], (page - 1) * size).unwrap();

    fleet.configure("a", &format!("{config}\n[http]\nlisten = 'unix:{}'\n", socket.display()));
    fleet.launch("a");
    fleet["a"].wait_for_event("daemon.started", |_| true);
    let alert = hook.wait_for("database_down", "database/a");
    assert!(alert["text"].as_str().unwrap().contains("malformed"), "{alert}");
    let endpoint = Endpoint::Unix(socket);
    eventually("the daemon is not ready", WAIT_TIMEOUT, || endpoint.ask("GET", "/readyz", None).status == 503);
    stays("heartbeats do not end the outage", TWO_CHECKS, || hook.events("database/a") == ["database_down"]);
}

#[test]
#[ignore = "needs --long"]
fn jobs_resume_quietly_after_the_database_was_locked() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let hook = Hook::new();
    let keys = ["notify = ['hook']", "catch_up_max_age = '1s'", "start_deadline = '1s'"];
    // The job is due in the outage, and not again before its miss is recorded.
    let second = (chrono::Utc::now().timestamp() + 12) % 60;
    let schedule = Schedule::new(&fleet, &database).job("job", &format!("{second} * * * * *"), "true", &keys);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    database.query("BEGIN IMMEDIATE");
    hook.wait_for("database_down", "database/a");
    stays("nothing runs", Duration::from_secs(18), || fleet["a"].log().events("run.started").is_empty());
    database.query("COMMIT");
    hook.wait_for("database_up", "database/a");
    eventually("the miss is decided", WAIT_TIMEOUT, || {
        !database.missed_ranges("job").is_empty() && database.rows("notifications").is_empty()
    });
    assert_eq!(hook.alerts().len(), 2, "{:#?}", hook.alerts());
}

fn forgotten_work_is_reported(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let schedule = Schedule::new(&fleet, database).job("j", NEVER, "true", &[]).job("k", NEVER, "true", &[]);
    // The host returns after the job of this cleanup was renamed.
    database.execute(&OWED_CLEANUP.replace("'gone'", "'a'"));
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();
    let cli = |arguments: &[&str]| assert_eq!(run_cli(&fleet.config_path("a"), arguments).code, 0);
    hook.wait_for("on_stop_failed", "on_stop_failed/elsewhere");
    cli(&["pause", "*"]);
    database.execute("UPDATE pause_windows SET starts_at = '2020-01-01T00:00:00.000Z'");
    let alert = hook.wait_for("problem", "endless_pause")["text"].to_string();
    assert!(alert.contains("cronlatch resume j") && alert.contains("1 more problem"), "{alert}");
    assert_eq!(hook.events("on_stop_failed/elsewhere"), ["on_stop_failed"], "the lock is still blocked");

    cli(&["resume", "j"]);
    cli(&["pause", "k", "--for", "1h"]);
    cli(&["locks", "clear", "elsewhere"]);
    hook.wait_for("problem_ended", "endless_pause");
    hook.wait_for("recovery", "on_stop_failed/elsewhere");
}

#[test]
fn forgotten_work_is_reported_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    forgotten_work_is_reported(fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn forgotten_work_is_reported_on_postgres() {
    forgotten_work_is_reported(Fleet::new(), &Database::postgres());
}

fn a_returning_downstream_job_has_missed_its_times(mut fleet: Fleet, database: &Database) {
    let hook = Hook::new();
    let upstream = || Schedule::new(&fleet, database).job("dump", NEVER, "true", &[]);
    let without = hook.added_to(&upstream().on("a"));
    let with = hook.added_to(&upstream().bare("upload", "true", &["after = ['dump']", "notify = ['hook']"]).on("a"));
    fleet.start(&["a"], |_| with.clone());
    fleet.wait_until_up();
    let states = || Vec::from_iter(database.runs_of("upload").into_iter().map(|run| run.state));
    for is_restart in [true, false] {
        for config in [&without, &with] {
            fleet.configure("a", config);
            if is_restart {
                fleet.drain(WAIT_TIMEOUT);
                fleet.start(&["a"], |_| config.clone());
                fleet.wait_until_up();
            } else {
                fleet["a"].signal(Signal::HUP);
            }
            let is_recorded =
                || database.query("SELECT jobs FROM host_jobs")[0].contains("upload") == (*config == with);
            eventually("the jobs are registered", WAIT_TIMEOUT, is_recorded);
            if *config == with {
                eventually("the miss is reported", WAIT_TIMEOUT, || hook.events("job/upload").len() % 2 == 1);
            }
            assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "dump", "--wait"]).code, 0);
        }
        let rounds = if is_restart { 1 } else { 2 };
        eventually("it recovers", WAIT_TIMEOUT, || hook.events("job/upload") == ["failure", "recovery"].repeat(rounds));
        assert_eq!(states(), ["missed", "succeeded"].repeat(rounds));
    }
}

#[test]
fn a_returning_downstream_job_has_missed_its_times_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    a_returning_downstream_job_has_missed_its_times(fleet, &database);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_returning_downstream_job_has_missed_its_times_on_postgres() {
    a_returning_downstream_job_has_missed_its_times(Fleet::new(), &Database::postgres());
}
