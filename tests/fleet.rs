//! Three daemons, twenty triggers a second: every trigger runs once, and nothing overlaps.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::ledger::Entries;
use crate::support::length::is_long;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const HOSTS: [&str; 3] = ["a", "b", "c"];
const JOBS: usize = 80;
/// Seconds between a job's runs, long enough that a run rarely blocks the next one on a busy machine.
const PERIOD: usize = 4;

fn seconds() -> usize {
    if is_long() { 60 } else { 20 }
}

fn expected_triggers() -> usize {
    JOBS / PERIOD * seconds()
}

/// The period whose triggers are checked, `seconds()` whole seconds long.
#[derive(Clone, Copy)]
struct Window {
    from: DateTime<Utc>,
    to: DateTime<Utc>,
}

#[test]
#[ignore = "needs PostgreSQL"]
fn three_daemons_on_postgresql_run_each_trigger_once() {
    let fleet = Fleet::new();
    run_fleet(fleet, &Database::postgres());
}

#[test]
fn three_daemons_on_sqlite_run_each_trigger_once() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    run_fleet(fleet, &database);
}

fn run_fleet(mut fleet: Fleet, database: &Database) {
    let line = fleet.ledger().job(Duration::from_millis(20));
    // On a busy machine even a 20 ms job can outlast its period, so the next trigger must wait.
    let schedule = (0..JOBS).fold(Schedule::new(&fleet, database).timing(12_000, 2_000, 1_000), |schedule, n| {
        let expression = format!("{}/{PERIOD} * * * * *", n % PERIOD);
        schedule.job(&format!("job-{n:02}"), &expression, &line, &["overlap = \"wait\""])
    });
    fleet.start(&HOSTS, |host| schedule.on(host));
    fleet.wait_until_up();

    let window = Window::from_now();
    let length = Duration::from_secs(seconds() as u64);
    eventually("the window has passed", length + WAIT_TIMEOUT, || Utc::now() > window.to);
    eventually("all runs of the window have ended", WAIT_TIMEOUT, || {
        let runs = window.runs(database);
        runs.len() >= expected_triggers() && runs.iter().all(Run::is_final)
    });
    fleet.drain(WAIT_TIMEOUT);

    check_runs(&window.runs(database));
    let entries = fleet.ledger().read();
    check_ledger(&entries, window);
    assert_eq!(database.held_locks(), Vec::<String>::new(), "locks held after the daemons exited");
}

/// Checks the runs recorded in the database.
fn check_runs(runs: &[Run]) {
    let unexpected: Vec<_> = runs.iter().filter(|run| run.state != "succeeded" || run.attempt != 1).collect();
    assert!(unexpected.is_empty(), "not every trigger succeeded at its first attempt: {unexpected:#?}");
    let mut triggers: Vec<_> = runs.iter().map(|run| (&run.job, run.scheduled_at)).collect();
    triggers.sort();
    triggers.dedup();
    assert_eq!(
        (runs.len(), triggers.len()),
        (expected_triggers(), expected_triggers()),
        "runs, and triggers with a run"
    );
    let mut by_job: BTreeMap<&str, Vec<&Run>> = BTreeMap::new();
    runs.iter().for_each(|run| by_job.entry(&run.job).or_default().push(run));
    for (job, mut runs) in by_job {
        runs.sort_by_key(|run| run.claimed_at);
        let tokens: Vec<_> = runs.iter().map(|run| run.token).collect();
        assert!(tokens.is_sorted_by(|a, b| a < b), "tokens of {job} in order of their grants: {tokens:?}");
    }
}

/// Checks the ledger that the jobs wrote.
fn check_ledger(entries: &Entries, window: Window) {
    entries.assert_locks_held();
    entries.assert_each_trigger_ran_once();
    let ran = entries.runs_per_trigger().into_keys().filter(|(_, at)| window.contains(at.parse().unwrap())).count();
    assert_eq!(ran, expected_triggers(), "triggers that ran");
    let by_host = entries.runs_by_host();
    let all: usize = by_host.values().sum();
    for host in HOSTS {
        let runs = by_host.get(host).copied().unwrap_or_default();
        assert!(runs * 100 >= all * 15, "host {host} had {runs} of {all} runs: {by_host:?}");
    }
}

impl Window {
    /// Starts at the second whole second from now.
    fn from_now() -> Self {
        let from = Utc::now().trunc_subsecs(0) + TimeDelta::seconds(2);
        Self { from, to: from + TimeDelta::seconds(seconds() as i64) }
    }

    fn contains(self, at: DateTime<Utc>) -> bool {
        self.from <= at && at < self.to
    }

    fn runs(self, database: &Database) -> Vec<Run> {
        database.runs().into_iter().filter(|run| self.contains(run.scheduled_at)).collect()
    }
}
