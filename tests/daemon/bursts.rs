//! More jobs are due at once than a host has run slots.

use std::fs;
use std::time::Duration;

use chrono::{DateTime, Utc};
use rustix::process::Signal;

use crate::support::database::{Database, Run, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

const JOBS: usize = 6;

/// Takes a moment, and creates the file `overlap` if another job is running. While the file `slow` exists, the first job
/// of each burst takes longer than any short one.
const SCRIPT: &str = "mkdir busy || touch overlap; sleep 0.02; \
                      if test -e slow && mkdir slow-$CRONLATCH_SCHEDULED_AT; then sleep 1.5; fi; rmdir busy";

fn start_with_one_slot(fleet: &mut Fleet, database: &Database) {
    let mut schedule = Schedule::new(fleet, database).drain(Duration::ZERO);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), "*/3 * * * * *", SCRIPT, &[]);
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
    let starts_early = |run: &Run| parse_timestamp(&run.row["started_at"]).unwrap() < run.scheduled_at;
    assert!(!burst.iter().any(starts_early), "{burst:#?}");
    assert!(!fleet.folder().join("overlap").exists(), "two jobs ran at once");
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
    wait_for_early_burst(&database);
    fs::write(fleet.folder().join("slow"), "").unwrap();
    let event = fleet["a"].wait_for_event("run.given_back", |event| event["reason"] == "no_room");
    let job = event["job"].as_str().unwrap();
    database.wait_for_run(job, "starts", |run| event["run"] == run.id.as_str() && run.state == "succeeded");
}

#[test]
fn a_shutdown_leaves_no_run_claimed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    start_with_one_slot(&mut fleet, &database);
    wait_for_early_burst(&database);
    let mark = fleet["a"].log().mark();
    fs::write(fleet.folder().join("slow"), "").unwrap();
    fleet["a"].wait_for_event_after(mark, "run.started", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let runs = database.runs();
    assert!(runs.iter().all(|run| run.is_final() || run.state == "waiting"), "{runs:#?}");
    assert!(database.held_locks().is_empty());
}
