//! Three hosts, 200 jobs, three quarters of an hour with mild faults: nothing grows.
//!
//! `tests/run --long --nocapture soak::`; `CRONLATCH_TEST_SOAK=5` for five minutes, of which each is a round.
#![allow(clippy::print_stderr)]

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::fleet::Fleet;
use crate::support::machine::belongings;
use crate::support::schedule::Schedule;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

const HOSTS: [&str; 3] = ["a", "b", "c"];
const JOBS: usize = 200;

/// What is there after a minute.
#[derive(Debug)]
struct Measured {
    /// Of the hosts that are never started anew.
    memory_kib: u64,
    descriptors: usize,
    runs: usize,
}

#[test]
#[ignore = "needs --long"]
fn nothing_grows_in_three_quarters_of_an_hour() {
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
    let history = "[history]\nkeep = \"5m\"\nkeep_runs = 3\n";
    fleet.start(&HOSTS, |host| format!("{}\n{history}", schedule.on(host)));
    fleet.wait_until_up();
    let mut measured: Vec<Measured> = Vec::new();
    for minute in 0..minutes {
        let until = Instant::now() + Duration::from_secs(60);
        disturb(&mut fleet, &database, minute);
        eventually("the minute is over", Duration::from_secs(70), || Instant::now() > until);
        let both = ["a", "b"].map(|host| belongings(fleet[host].pid()));
        let runs = database.query("SELECT count(*)::text FROM runs")[0].parse().unwrap();
        measured.push(Measured {
            memory_kib: both.iter().map(|one| one.memory_kib).sum(),
            descriptors: both.iter().map(|one| one.descriptors).sum(),
            runs,
        });
        eprintln!("minute {minute}: {:?}", measured.last().unwrap());
    }
    fleet.drain(PATIENCE);
    let entries = fleet.ledger().read();
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
    // The first third is for what is made once, and for the first history that is old enough to go.
    let (early, late) = measured[measured.len() / 3..].split_at(measured.len() / 3);
    let most = |of: &[Measured], what: fn(&Measured) -> u64| of.iter().map(what).max().unwrap_or_default();
    let grown = |what| most(late, what).saturating_sub(most(early, what));
    assert!(grown(|one| one.memory_kib) < 4 * 1_024, "memory: {measured:#?}");
    assert!(grown(|one| one.descriptors as u64) < 32, "descriptors: {measured:#?}");
    // It is pruned every ten to thirty minutes, by whichever host is the one that does: what is left then is to stay the same.
    let pruned = measured.windows(2).filter(|pair| pair[1].runs < pair[0].runs).map(|pair| pair[1].runs);
    let left: Vec<_> = pruned.collect();
    let is_flat = left.len() > 1 && left[left.len() - 1] < left[0] * 11 / 10;
    assert!(is_flat || minutes < 45, "the history: {measured:#?}");
}

/// What happens in a good data centre, too.
fn disturb(fleet: &mut Fleet, database: &Database, minute: usize) {
    match minute % 4 {
        0 => {
            fleet["b"].signal(Signal::STOP);
            let until = Instant::now() + Duration::from_secs(2);
            eventually("two seconds are over", PATIENCE, || Instant::now() > until);
            fleet["b"].signal(Signal::CONT);
        }
        1 => {
            let end = "SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity \
                       WHERE datname = current_database() AND application_name LIKE 'cronlatch %'";
            database.query(end);
        }
        2 => {
            fleet["c"].signal(Signal::TERM);
            assert!(fleet["c"].wait_exit(PATIENCE).success());
            fleet.launch("c");
        }
        _ => {}
    }
}
