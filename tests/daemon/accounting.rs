//! Checks that every trigger has a finished run or is in a missed range, and finds unexpected runs.

use chrono::{DateTime, TimeDelta, Utc};

use crate::support::database::{Database, Run};
use crate::support::wait::{WAIT_TIMEOUT, eventually_some};

/// Waits until every second from the job's first trigger to `to` has a finished run or is counted in a missed range.
/// Returns the seconds without a run.
#[track_caller]
pub fn wait_until_accounted(database: &Database, job: &str, to: DateTime<Utc>) -> Vec<DateTime<Utc>> {
    let account = || Account::of(database, job, to);
    let what = std::fmt::from_fn(|f| write!(f, "all triggers of {job} are accounted for: {:#?}", account()));
    eventually_some(what, WAIT_TIMEOUT, || Some(account()).filter(Account::is_settled)).without_run
}

/// How many triggers per test may coincide with another one because the machine stalled.
const MAX_STALLS: usize = 3;

/// Returns the runs that match `is_odd`, tolerating a few that were blocked by a run of the same job.
pub fn unexpected_runs(runs: &[Run], is_odd: impl Fn(&Run) -> bool) -> Vec<&Run> {
    let (self_blocked, mut odd): (Vec<_>, Vec<_>) =
        runs.iter().filter(|run| is_odd(run)).partition(|run| run.is_behind_itself(runs));
    if self_blocked.len() > MAX_STALLS {
        odd.extend(self_blocked);
    }
    odd
}

#[derive(Debug)]
struct Account {
    open: Vec<Run>,
    without_run: Vec<DateTime<Utc>>,
    /// The times in `without_run` that no range covers.
    lost: Vec<DateTime<Utc>>,
    /// The sum of the ranges' counts.
    counted: i64,
}

impl Account {
    fn of(database: &Database, job: &str, to: DateTime<Utc>) -> Self {
        let runs: Vec<_> = database.runs_of(job).into_iter().filter(|run| run.scheduled_at <= to).collect();
        let ranges = database.missed_ranges(job);
        // Triggers missed right after startup precede the first run.
        let first_run = runs.first().map_or(to, |run| run.scheduled_at);
        let first = ranges.iter().map(|range| range.from).fold(first_run, std::cmp::min);
        let seconds = std::iter::successors(Some(first), |at| Some(*at + TimeDelta::seconds(1)));
        let has_run = |at: &DateTime<Utc>| runs.iter().any(|run| run.scheduled_at == *at);
        let without_run: Vec<_> = seconds.take_while(|at| *at <= to).filter(|at| !has_run(at)).collect();
        let is_covered = |at: &DateTime<Utc>| ranges.iter().any(|range| range.from <= *at && *at <= range.to);
        let lost = without_run.iter().filter(|at| !is_covered(at)).copied().collect();
        let open = runs.into_iter().filter(|run| !run.is_final()).collect();
        Self { open, lost, counted: ranges.iter().map(|range| range.count).sum(), without_run }
    }

    fn is_settled(&self) -> bool {
        self.open.is_empty() && self.lost.is_empty() && self.counted == self.without_run.len() as i64
    }
}
