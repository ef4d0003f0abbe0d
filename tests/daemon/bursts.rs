//! More jobs are due at once than a host has run slots.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use rustix::process::Signal;

use crate::support::database::{Database, Run, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

const JOBS: usize = 6;

/// Takes a moment, and creates the file `overlap` if another job is running. While the file `slow` exists, the first job
/// of each burst is slow.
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

/// Waits for two bursts in which all jobs succeeded, and returns the second.
fn wait_for_bursts(database: &Database) -> Vec<Run> {
    eventually_some("two bursts succeed", WAIT_TIMEOUT, || {
        let mut bursts = BTreeMap::<_, Vec<Run>>::new();
        for run in database.runs().into_iter().filter(|run| run.state == "succeeded") {
            bursts.entry(run.scheduled_at).or_default().push(run);
        }
        bursts.into_values().filter(|burst| burst.len() == JOBS).nth(1)
    })
}

fn assert_claims_need_the_slot(mut fleet: Fleet, database: &Database) {
    start_with_one_slot(&mut fleet, database);
    let burst = wait_for_bursts(database);
    assert!(burst.iter().filter(|run| is_claimed_early(run)).count() <= 1, "{burst:#?}");
    let starts_early = |run: &Run| parse_timestamp(&run.row["started_at"]).unwrap() < run.scheduled_at;
    assert!(!burst.iter().any(starts_early), "{burst:#?}");
    assert!(!fleet.folder().join("overlap").exists(), "two jobs ran at once");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn only_the_job_with_the_slot_is_claimed_early_on_postgres() {
    assert_claims_need_the_slot(Fleet::new(), &Database::postgres());
}

#[test]
fn only_the_job_with_the_slot_is_claimed_early_on_sqlite() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_claims_need_the_slot(fleet, &database);
}

#[test]
fn a_shutdown_leaves_no_run_claimed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    start_with_one_slot(&mut fleet, &database);
    wait_for_bursts(&database);
    let mark = fleet["a"].log().mark();
    fs::write(fleet.folder().join("slow"), "").unwrap();
    fleet["a"].wait_for_event_after(mark, "run.started", |_| true);
    fleet["a"].signal(Signal::TERM);
    assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
    let runs = database.runs();
    assert!(runs.iter().all(|run| run.is_final() || run.state == "waiting"), "{runs:#?}");
    assert!(database.held_locks().is_empty());
}
