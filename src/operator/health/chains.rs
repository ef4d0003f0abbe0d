//! The jobs that an upstream job keeps from running.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::{Action, Kind, Problem};
use crate::operator::history::chain::Graph;
use crate::operator::history::{failed_upstream, latest_blocked};
use crate::operator::timestamp;
use crate::operator::why::rerun_command;
use crate::store::{MissedRow, Store, StoreError};
use crate::trigger::outcome::Verdict;

/// Returns the latest trigger of each job that a problem upstream blocks, unless both the job and the cause have
/// succeeded for a later time. Cancel safe.
pub(in crate::operator) async fn read_blocked(
    store: &Store,
    graph: &Graph,
    now: DateTime<Utc>,
) -> Result<Vec<MissedRow>, StoreError> {
    if graph.downstream_jobs().next().is_none() {
        return Ok(Vec::new());
    }
    let mut successes: BTreeMap<String, BTreeMap<String, DateTime<Utc>>> = BTreeMap::new();
    for (job, target, at) in store.latest_successes().await? {
        successes.entry(job).or_default().insert(target, at.unwrap_or(DateTime::UNIX_EPOCH));
    }
    let since = |job: &str| {
        let upstream = graph.ancestors([job]).into_iter().filter_map(|job| successes.get(job));
        upstream.chain([successes.get(job)?]).flat_map(BTreeMap::values).min().copied()
    };
    let still_blocks = |line: &MissedRow, cause: Verdict| {
        let is_behind = |job: &str| Some(*successes.get(job)?.get(line.target.as_str())? < line.to);
        let cause_is_behind = || failed_upstream(line).and_then(is_behind) == Some(true);
        cause == Verdict::Problem && is_behind(&line.job).is_some_and(|is_behind| is_behind || cause_is_behind())
    };
    latest_blocked(store, graph, since, still_blocks, now).await
}

pub(in crate::operator) fn problem(blocked: &MissedRow, cause: &str) -> Problem {
    let (job, at) = (&blocked.job, timestamp::display(blocked.to));
    let rerun = rerun_command(cause, blocked.to, blocked.target.as_str());
    let title = format!("{job} is blocked by {cause}");
    let failure = format!("depends on job {cause}, whose trigger at {at} did not succeed");
    Problem::new(Kind::UpstreamFailed, title, format!("Job {job} "), failure)
        .advising(format!("Run `{rerun}`; `cronlatch trigger` would start a chain for a new time instead."))
        .offering(Action::RerunTime { job: cause.to_owned(), target: blocked.target.clone(), at: blocked.to })
        .of_job(job)
}
