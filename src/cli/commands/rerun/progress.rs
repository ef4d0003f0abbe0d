//! Follows a backfill, and reports each scheduled time once the job and its downstream jobs have ended for it.

use std::time::Duration;

use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure, timestamp};
use crate::job::JobName;
use crate::operator::backfill::DueTime;
use crate::operator::history::chain::{Graph, Outcome, Records};
use crate::operator::run_details::{run_duration, state_reason};
use crate::store::{RunRow, Store, StoreError};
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
            let results = self.until_ended(&graph, &jobs, time)?;
            let text = Vec::from_iter(results.iter().map(|(text, _)| text.as_str())).join("; ");
            print_stderr(&format!("[{}/{}] {}: {text}\n", index + 1, times.len(), timestamp::display(time.at)));
            failed += usize::from(results.iter().any(|(_, has_succeeded)| !has_succeeded));
        }
        match failed {
            0 => Ok(()),
            _ => Err(Failure::run_failed(format!("{failed} of {} scheduled times did not succeed", times.len()))),
        }
    }

    /// Waits out a database outage, because the runs do not depend on this command.
    fn until_ended(&self, graph: &Graph, jobs: &[&str], time: &DueTime) -> Result<Vec<(String, bool)>, Failure> {
        let mut is_unreachable = false;
        loop {
            match self.db.query(async |store| results(store, graph, jobs, time).await) {
                Ok(Some(results)) => return Ok(results),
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

/// Describes how each job ended for the time, with whether it succeeded, or returns `None` while any has an open run. A
/// run ends in the transaction that queues its retry or its downstream runs.
async fn results(
    store: &Store,
    graph: &Graph,
    jobs: &[&str],
    time: &DueTime,
) -> Result<Option<Vec<(String, bool)>>, StoreError> {
    let mut related = graph.ancestors(jobs.iter().copied());
    related.extend(jobs);
    let records = Records::read_at(store, &Vec::from_iter(related), time.at).await?;
    let runs = |job: &str| records.runs(job, time.at).iter().filter(|run| run.target == time.target);
    let is_open = |job: &&str| {
        runs(job).any(|run| !run.state.is_final())
            || matches!(records.outcome(job, time.at, time.target.as_str()), Outcome::Requested)
    };
    let result = |job: &&str| match runs(job).next_back() {
        Some(run) => Some((describe(run), run.state == RunState::Succeeded)),
        None => {
            let mut causes = graph.causes(&records, job, time.at).into_iter().flatten();
            let cause = causes.find(|cause| cause.target == time.target.as_str())?;
            Some((format!("{job} is blocked by {}", cause.job), false))
        }
    };
    Ok((!jobs.iter().any(is_open)).then(|| jobs.iter().filter_map(result).collect()))
}

fn describe(run: &RunRow) -> String {
    let host = run.host.as_deref().map_or_default(|host| format!(" on {host}"));
    let took = run_duration(run).map_or_default(|took| format!(" after {took}"));
    let why = state_reason(run, run.scheduled_at).filter(|_| run.state != RunState::Succeeded);
    let why = why.map_or_default(|why| format!(" ({why}; run {})", run.run.short()));
    format!("{} {}{host}{took}{why}", run.job, run.state)
}
