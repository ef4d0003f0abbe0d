//! A released daemon shares a database with the current one, then upgrades in place while a job runs.

use std::fs;
use std::os::unix::fs::MetadataExt;

use chrono::Utc;
use rustix::process::Signal;

use super::build::Build;
use super::release::{Release, for_each_release};
use crate::daemon::accounting::{unexpected_runs, wait_until_accounted};
use crate::daemon::jobs::{finish_first_runs, first_run_holds, short, wait_for_beat};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::machine::is_alive;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some, stays};

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn no_trigger_is_duplicated_or_lost_on_postgres() {
    for_each_release(|release| upgrade(release, &Fleet::new(), &Database::empty_postgres()));
}

#[test]
#[ignore = "needs --long and Git"]
fn no_trigger_is_duplicated_or_lost_on_sqlite() {
    for_each_release(|release| {
        let fleet = Fleet::new();
        upgrade(release, &fleet, &Database::empty_sqlite_in(fleet.folder()));
    });
}

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn an_upgrade_during_a_burst_loses_nothing() {
    for_each_release(|release| {
        // No other release claims ahead of its run slots.
        if release.version == "0.4.0" {
            upgrade_in_burst(release, &Fleet::new(), &Database::empty_postgres());
            let fleet = Fleet::new();
            upgrade_in_burst(release, &fleet, &Database::empty_sqlite_in(fleet.folder()));
        }
    });
}

#[test]
#[ignore = "needs --long, PostgreSQL and Git"]
fn a_host_can_return_to_the_previous_release() {
    for_each_release(|release| {
        if release.version == "0.4.0" {
            go_back(release, &Fleet::new(), &Database::empty_postgres());
            let fleet = Fleet::new();
            go_back(release, &fleet, &Database::empty_sqlite_in(fleet.folder()));
        }
    });
}

fn go_back(release: &Release, fleet: &Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("tick", EVERY_SECOND, &short(fleet), &["hosts = [\"a\"]"]);
    for build in [Build::current(), Build::released(release), Build::current()] {
        let since = Utc::now();
        let mut daemon = build.start(fleet, "a", &schedule.on("a"));
        database.wait_for_run("tick", "succeeds", |run| run.scheduled_at > since && run.state == "succeeded");
        assert_eq!(build.succeed(&fleet.config_path("a"), "hosts --json").objects().len(), 1);
        daemon.signal(Signal::TERM);
        assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    }
    fleet.ledger().read().assert_each_trigger_ran_once();
}

/// The jobs turn slow at the upgrade, so that the old daemon requeues the runs that still have no slot.
fn upgrade_in_burst(release: &Release, fleet: &Fleet, database: &Database) {
    const JOBS: usize = 12;
    let script = format!("{}; sleep 0.1; if test -e slow; then sleep 1; fi", short(fleet));
    let mut schedule = Schedule::new(fleet, database).timing(60_000, 3_000, 500);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), "*/5 * * * * *", &script, &["catch_up = \"none\""]);
    }
    let config = schedule.on("a").replace("[daemon]\n", "[daemon]\nmax_running_jobs = 2\n");
    let daemon = Build::released(release).start(fleet, "a", &config);
    fleet.install("a", &Build::current().binary);
    // A busy machine may need several bursts.
    let due = eventually_some("a burst is claimed ahead of its slots", 4 * WAIT_TIMEOUT, || {
        let mut claimed = database.runs().into_iter().filter(|run| run.state == "claimed");
        claimed.nth(JOBS / 2).map(|run| run.scheduled_at)
    });
    let slow = fleet.folder().join("slow");
    fs::write(&slow, "").unwrap();
    daemon.signal(Signal::USR2);
    daemon.wait_for_event("daemon.upgraded", |_| true);
    fs::remove_file(&slow).unwrap();
    for job in 0..JOBS {
        database
            .wait_for_run(&format!("job-{job}"), "succeeds", |run| run.scheduled_at == due && run.state == "succeeded");
    }
    fleet.ledger().read().assert_each_trigger_ran_once();
}

fn upgrade(release: &Release, fleet: &Fleet, database: &Database) {
    let (released, current) = (Build::released(release), Build::current());
    let long_job = format!("echo before; {}; echo after", first_run_holds(fleet, "long"));
    let schedule = Schedule::new(fleet, database)
        .timing(12_000, 3_000, 500)
        .job("long", EVERY_SECOND, &long_job, &[])
        .job("tick", EVERY_SECOND, &short(fleet), &[]);
    let old = released.start(fleet, "old", &schedule.on("old"));
    let running = wait_for_beat(fleet, "long");
    let new = current.start(fleet, "new", &schedule.on("new"));
    let both_hosts_work = || {
        let since = Utc::now();
        stays("the long job outlives its TTL", schedule.ttl(), || is_alive(running.pid));
        for host in ["old", "new"] {
            database.wait_for_run("tick", &format!("succeeds on {host}"), |run| {
                run.scheduled_at > since && run.state == "succeeded" && run.host.as_deref() == Some(host)
            });
        }
    };
    both_hosts_work();
    assert_eq!(released.succeed(&fleet.config_path("old"), "hosts --json").objects().len(), 2);

    fleet.install("old", &current.binary);
    old.signal(Signal::USR2);
    let upgraded = old.wait_for_event("daemon.upgraded", |event| event["runs"].as_u64() >= Some(1));
    assert_eq!([&upgraded["from"], &upgraded["to"]], [release.version, env!("CARGO_PKG_VERSION")]);
    let executing = fs::metadata(format!("/proc/{}/exe", old.pid())).unwrap();
    assert_eq!(executing.ino(), fs::metadata(fleet.program("old")).unwrap().ino());
    both_hosts_work();

    finish_first_runs(fleet);
    let ended = database.wait_for_run("long", "ends", |run| run.id == running.run && run.is_final());
    assert_eq!((ended.state.as_str(), ended.token), ("succeeded", Some(running.token)));
    assert_eq!(ended.row["output_tail"], "before\nafter\n");
    let logs = current.succeed(&fleet.config_path("new"), &format!("logs -f {}", ended.id));
    assert_eq!(logs.stdout, "before\nafter\n");
    let until = Utc::now();
    for job in ["long", "tick"] {
        let without_run = wait_until_accounted(database, job, until);
        assert!(without_run.is_empty(), "{job} missed {without_run:?}");
    }
    for mut daemon in [old, new] {
        daemon.signal(Signal::TERM);
        assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
        assert!(daemon.log().events("schedule.disagreement").is_empty(), "the versions compute different job digests");
    }
    let (ledger, ticks) = (fleet.ledger().read(), database.runs_of("tick"));
    ledger.assert_locks_held();
    ledger.assert_each_trigger_ran_once();
    let has_ended = |id| ledger.marked(Mark::End).any(|entry| entry.run == id);
    let not_executed = unexpected_runs(&ticks, |run| run.scheduled_at <= until && !has_ended(run.id.clone()));
    assert!(not_executed.is_empty(), "{not_executed:#?}");
}
