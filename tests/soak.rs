//! Soak test: three hosts run 200 jobs for 45 minutes with mild faults, and resource usage must not grow.
//!
//! Run it with `tests/run --long --nocapture soak::`. `CRONLATCH_TEST_SOAK=5` shortens it to five one-minute rounds.
#![allow(clippy::print_stderr)]

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::resource_usage;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const HOSTS: [&str; 3] = ["a", "b", "c"];
const JOBS: usize = 200;

/// The resource usage at the end of a round.
#[derive(Debug)]
struct Sample {
    /// The total for the hosts that are never restarted.
    memory_kib: u64,
    descriptors: usize,
    /// The stored runs of the frequent jobs.
    runs: usize,
}

#[test]
#[ignore = "needs --long and PostgreSQL"]
fn resource_usage_does_not_grow_over_45_minutes() {
    let minutes = std::env::var("CRONLATCH_TEST_SOAK").ok().and_then(|text| text.parse().ok()).unwrap_or(45);
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let line = fleet.ledger().job(Duration::from_millis(40));
    let schedule = (0..JOBS).fold(Schedule::new(&fleet, &database).timing(12_000, 2_000, 1_000), |schedule, job| {
        schedule.job(
            &format!("job-{job}"),
            &format!("{} * * * * *", 20 * (job % 3) + job % 20),
            &line,
            &["overlap = \"wait\""],
        )
    });
    // A run is pruned only after catch-up has passed it, which it does every 32 runs. The history of the jobs above would
    // therefore shrink only once.
    let keys = ["overlap = \"wait\"", "start_deadline = \"1m\""];
    let schedule = (0..3).fold(schedule, |schedule, job| {
        schedule.job(&format!("often-{job}"), &format!("{job}/3 * * * * *"), &line, &keys)
    });
    let history = "[history]\nkeep = \"5m\"\nkeep_runs = 3\n";
    fleet.start(&HOSTS, |host| format!("{}\n{history}", schedule.on(host)));
    fleet.wait_until_up();
    let mut samples: Vec<Sample> = Vec::new();
    for minute in 0..minutes {
        let until = Instant::now() + Duration::from_secs(60);
        inject_fault(&mut fleet, &database, minute);
        eventually("the minute is over", Duration::from_secs(70), || Instant::now() > until);
        let both = ["a", "b"].map(|host| resource_usage(fleet[host].pid()));
        let runs = database.query("SELECT count(*)::text FROM runs WHERE job LIKE 'often-%'")[0].parse().unwrap();
        samples.push(Sample {
            memory_kib: both.iter().map(|sample| sample.memory_kib).sum(),
            descriptors: both.iter().map(|sample| sample.descriptors).sum(),
            runs,
        });
        eprintln!("minute {minute}: {:?}", samples.last().unwrap());
    }
    fleet.drain(WAIT_TIMEOUT);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
    // Skip the first third, which covers one-time allocations and the time until history is old enough to prune.
    let (early, late) = samples[samples.len() / 3..].split_at(samples.len() / 3);
    let most = |of: &[Sample], what: fn(&Sample) -> u64| of.iter().map(what).max().unwrap_or_default();
    let grown = |what| most(late, what).saturating_sub(most(early, what));
    assert!(grown(|sample| sample.memory_kib) < 4 * 1_024, "memory: {samples:#?}");
    assert!(grown(|sample| sample.descriptors as u64) < 32, "descriptors: {samples:#?}");
    // One of the hosts prunes the history every 10 to 30 minutes. The number of runs left afterwards must not grow.
    let pruned = samples.windows(2).filter(|pair| pair[1].runs < pair[0].runs).map(|pair| pair[1].runs);
    let left: Vec<_> = pruned.collect();
    let is_flat = left.len() > 1 && left[left.len() - 1] < left[0] * 11 / 10;
    assert!(is_flat || minutes < 45, "the history: {samples:#?}");
}

/// Injects a fault that also occurs in a healthy data centre.
fn inject_fault(fleet: &mut Fleet, database: &Database, minute: usize) {
    match minute % 4 {
        0 => {
            fleet["b"].signal(Signal::STOP);
            let until = Instant::now() + Duration::from_secs(2);
            eventually("two seconds are over", WAIT_TIMEOUT, || Instant::now() > until);
            fleet["b"].signal(Signal::CONT);
        }
        1 => {
            let end = "SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity \
                       WHERE datname = current_database() AND application_name LIKE 'cronlatch %'";
            database.query(end);
        }
        2 => {
            fleet["c"].signal(Signal::TERM);
            assert!(fleet["c"].wait_exit(WAIT_TIMEOUT).success());
            fleet.launch("c");
        }
        _ => {}
    }
}
