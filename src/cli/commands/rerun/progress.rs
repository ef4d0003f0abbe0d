//! Follows a backfill, and reports each scheduled time once the job and its downstream jobs have ended for it.

use std::time::Duration;

use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure, timestamp};
use crate::job::JobName;
use crate::operator::backfill::DueTime;
use crate::operator::history::chain::{Graph, Outcome, Records};
use crate::operator::run_details::{run_duration, state_reason};
use crate::store::{RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Progress<'a> {
    pub(super) db: &'a Database,
    pub(super) job: &'a JobName,
}

impl Progress<'_> {
    /// Fails unless every run has succeeded.
    pub(super) fn follow(&self, times: &[&DueTime]) -> Result<(), Failure> {
        let graph = self.db.query(async |store| Graph::read(store).await)?;
        let jobs = Vec::from_iter([self.job.as_str()].into_iter().chain(graph.descendants([self.job.as_str()])));
        let mut failed = 0;
        for (index, time) in times.iter().enumerate() {
            let runs = self.until_ended(&jobs, time)?;
            let results = Vec::from_iter(runs.iter().map(describe)).join("; ");
            print_stderr(&format!("[{}/{}] {}: {results}\n", index + 1, times.len(), timestamp::display(time.at)));
            failed += usize::from(runs.iter().any(|run| run.state != RunState::Succeeded));
        }
        match failed {
            0 => Ok(()),
            _ => Err(Failure::run_failed(format!("{failed} of {} scheduled times did not succeed", times.len()))),
        }
    }

    /// Waits out a database outage, because the runs do not depend on this command.
    fn until_ended(&self, jobs: &[&str], time: &DueTime) -> Result<Vec<RunRow>, Failure> {
        let mut is_unreachable = false;
        loop {
            match self.db.query(async |store| final_runs(store, jobs, time).await) {
                Ok(Some(runs)) => return Ok(runs),
                Ok(None) => is_unreachable = false,
                Err(failure) if !failure.is_unavailable() => return Err(failure),
                Err(failure) if !std::mem::replace(&mut is_unreachable, true) => {
                    print_stderr(&format!("The database is unreachable. Waiting for it: {failure}\n"));
                }
                Err(_) => {}
            }
            self.db.sleep(POLL_INTERVAL);
        }
    }
}

/// Returns the last run of each job that has one for the time, or `None` while any is open. A run ends in the
/// transaction that queues its retry or its downstream runs.
async fn final_runs(store: &SharedStore, jobs: &[&str], time: &DueTime) -> Result<Option<Vec<RunRow>>, StoreError> {
    let records = Records::read_at(store, jobs, time.at).await?;
    let runs = |job: &str| records.runs(job, time.at).iter().filter(|run| run.target == time.target);
    let is_open = |job: &&str| {
        runs(job).any(|run| !run.state.is_final())
            || matches!(records.outcome(job, time.at, time.target.as_str()), Outcome::Requested)
    };
    Ok((!jobs.iter().any(is_open)).then(|| jobs.iter().filter_map(|job| runs(job).next_back().cloned()).collect()))
}

fn describe(run: &RunRow) -> String {
    let host = run.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
    let took = run_duration(run).map(|took| format!(" after {took}")).unwrap_or_default();
    let why = state_reason(run, run.scheduled_at).filter(|_| run.state != RunState::Succeeded);
    let why = why.map(|why| format!(" ({why}; run {})", run.run.short())).unwrap_or_default();
    format!("{} {}{host}{took}{why}", run.job, run.state)
}
