//! More jobs are due at once than a host has run slots.

use std::fs;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::process::Signal;

use crate::support::database::{Database, Run, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const JOBS: usize = 6;

/// The jobs exit at once, except that they wait for as long as the file `hang` exists.
fn start_with_one_slot(fleet: &mut Fleet, database: &Database) {
    let mut schedule = Schedule::new(fleet, database).drain(Duration::ZERO);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), "*/3 * * * * *", "while test -e hang; do sleep 0.05; done", &[]);
    }
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n"));
}

fn is_claimed_early(run: &Run) -> bool {
    run.claimed_at.is_some_and(|at| at < run.scheduled_at)
}

/// Waits for a burst in which several jobs were claimed early and all succeeded. A stalled machine may need a few.
fn wait_for_early_burst(database: &Database) -> Vec<Run> {
    eventually_some("a burst is claimed ahead of its slots", WAIT_TIMEOUT, || {
        let runs = database.runs();
        let burst = |at: DateTime<Utc>| Vec::from_iter(runs.iter().filter(|run| run.scheduled_at == at).cloned());
        runs.iter().map(|run| burst(run.scheduled_at)).find(|burst| {
            burst.iter().filter(|run| run.state == "succeeded").count() == JOBS
                && burst.iter().filter(|run| is_claimed_early(run)).count() > 2
        })
    })
}

fn assert_burst_is_claimed_ahead(mut fleet: Fleet, database: &Database) {
    start_with_one_slot(&mut fleet, database);
    let burst = wait_for_early_burst(database);
    let period = |run: &Run| ["started_at", "finished_at"].map(|column| parse_timestamp(&run.row[column]).unwrap());
    let mut periods = Vec::from_iter(burst.iter().map(period));
    periods.sort();
    assert!(burst[0].scheduled_at <= periods[0][0], "no job starts early: {burst:#?}");
    assert!(periods.windows(2).all(|pair| pair[0][1] <= pair[1][0]), "one job runs at a time: {periods:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn short_jobs_are_claimed_ahead_and_share_the_slot_on_postgres() {
    assert_burst_is_claimed_ahead(Fleet::new(), &Database::postgres());
}

#[test]
fn short_jobs_are_claimed_ahead_and_share_the_slot_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_burst_is_claimed_ahead(fleet, &database);
}

#[test]
fn runs_that_get_no_slot_are_given_back_and_start_later() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    start_with_one_slot(&mut fleet, &database);
    let (hang, mut waiting) = (fleet.folder().join("hang"), None);
    // A burst that a stall keeps from being claimed early gives nothing back.
    while waiting.is_none() {
        wait_for_early_burst(&database);
        let since = Utc::now();
        fs::write(&hang, "").unwrap();
        eventually("a later burst finds the host full", WAIT_TIMEOUT, || {
            let runs = database.runs();
            waiting = runs.iter().find(|run| run.state == "waiting" && run.row["reason"] == "no_free_slot").cloned();
            waiting.is_some() || runs.iter().any(|run| run.state == "skipped" && run.scheduled_at > since)
        });
        fs::remove_file(&hang).unwrap();
    }
    let waiting = waiting.unwrap();
    assert_eq!(waiting.host, None, "any host may take it");
    database.wait_for_run(&waiting.job, "starts", |run| run.id == waiting.id && run.state == "succeeded");
}

#[test]
fn a_shutdown_leaves_no_run_claimed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    start_with_one_slot(&mut fleet, &database);
    wait_for_early_burst(&database);
    let mark = fleet["a"].log().mark();
    fs::write(fleet.folder().join("hang"), "").unwrap();
    fleet["a"].wait_for_event_after(mark, "run.started", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let runs = database.runs();
    assert!(runs.iter().all(|run| run.is_final() || run.state == "waiting"), "{runs:#?}");
    assert!(database.held_locks().is_empty());
}
