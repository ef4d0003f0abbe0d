//! How long commands, claims and pages take with a million runs of 1,000 jobs.
//!
//! `status` and `jobs` read every job, so their bound is relative to 10,000 runs of the same jobs.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod claims;
mod commands;
#[path = "../compare/mod.rs"]
mod compare;
mod pages;
#[path = "../../tests/million/rows.rs"]
mod rows;
#[path = "../../tests/support/mod.rs"]
mod support;

use std::time::{Duration, Instant};

use compare::{Bound, PAIRS, Side, note, pairs, percentile};
use support::cli::command;
use support::database::Database;
use support::fleet::Fleet;
use support::schedule::Schedule;

/// A debug build runs a minimal version, only to check that it works.
const IS_SMOKE_TEST: bool = cfg!(debug_assertions);

const JOBS: u32 = if IS_SMOKE_TEST { 100 } else { 1_000 };
const FEW_RUNS: u32 = 10 * JOBS;
const MANY_RUNS: u32 = if IS_SMOKE_TEST { 10_000 } else { 1_000_000 };

/// A filled database, and a configuration for it.
struct History {
    database: Database,
    schedule: Schedule,
    fleet: Fleet,
}

impl History {
    fn new(create: fn(&Fleet) -> Database, runs: u32, groups: rows::Groups) -> Self {
        let fleet = Fleet::new();
        let database = create(&fleet);
        let mut schedule = Schedule::new(&fleet, &database);
        for job in 0..100 {
            schedule = schedule.job(&format!("hourly-{job}"), "*/13 * * * *", "true", &[]);
        }
        fleet.configure("a", &schedule.on("a"));
        let history = Self { database, schedule, fleet };
        history.time(&["migrate"]);
        rows::fill(&history.database, runs, JOBS, groups);
        history
    }

    fn time(&self, arguments: &[&str]) -> Duration {
        let started = Instant::now();
        let answer = command(&self.fleet.config_path("a"), arguments).output().unwrap();
        let took = started.elapsed();
        assert!(answer.status.success(), "{arguments:?}: {answer:?}");
        took
    }
}

fn main() {
    measure(|_| Database::empty_postgres());
    measure(|fleet| Database::empty_sqlite_in(fleet.folder()));
}

fn measure(create: fn(&Fleet) -> Database) {
    // The short history is spread evenly, or most jobs would have no run in it.
    let short = History::new(create, FEW_RUNS, rows::SKEWED.map(|(name, _, jobs)| (name, jobs, jobs)));
    let mut long = History::new(create, MANY_RUNS, rows::SKEWED);
    for name in ["status", "jobs"] {
        let times = pairs(|side| millis(if side == Side::Ours { &long } else { &short }.time(&[name])));
        let what = format!("`{name}`, {}, ms; {MANY_RUNS} / {FEW_RUNS} runs", rows::kind(&long.database));
        compare::report(&what, &times, Bound::AtMost(2.0));
    }
    let (newest, old) = commands::measure(&long.database, |arguments| long.time(arguments));
    claims::measure(&long.database);
    pages::measure(
        &long.database,
        &mut long.fleet,
        long.schedule,
        &[&format!("/runs/{newest}"), &format!("/runs/{old}")],
    );
}

/// Prints the median and the worst of several measurements.
fn report(database: &Database, what: &str, mut measure: impl FnMut() -> Duration) {
    let mut times = Vec::from_iter((0..PAIRS).map(|_| millis(measure())));
    let (median, worst) = (percentile(&mut times, 50), percentile(&mut times, 100));
    note(&format!("{what}, {}", rows::kind(database)), format!("{median:.1} ms, at worst {worst:.1} ms"));
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
