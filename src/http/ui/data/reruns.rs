//! Finds the manual reruns that have not finished, so that pages do not advise another one.

use crate::operator::ClusterStatus;
use crate::operator::health::{Action, Problem};
use crate::store::{Store, StoreError};
use crate::trigger::{Origin, RerunOf, RunId};

/// Each active manual run takes one query.
const MAX_LOOKUPS: usize = 20;

#[derive(Clone, Debug)]
pub struct PendingRerun {
    job: String,
    of: RerunOf,
    /// `None` until a host has claimed the request.
    pub run: Option<RunId>,
}

impl PendingRerun {
    /// Returns the requested reruns, and the active ones of jobs that have a problem. Cancel safe.
    pub async fn read(store: &Store, status: &ClusterStatus, problems: &[Problem]) -> Result<Vec<Self>, StoreError> {
        let has_problem = |job: &str| problems.iter().any(|problem| problem.job.as_deref() == Some(job));
        let manual = status.open.iter().filter(|run| run.origin != Origin::schedule() && has_problem(&run.job));
        let mut reruns = Vec::new();
        for run in Vec::from_iter(manual.take(MAX_LOOKUPS)) {
            let of = store.started_by(&run.origin).await?.and_then(|by| by.manual.rerun_of);
            reruns.extend(of.map(|of| Self { job: run.job.clone(), of, run: Some(run.run) }));
        }
        for request in &status.asked {
            reruns.extend(request.manual.rerun_of.map(|of| Self { job: request.job.clone(), of, run: None }));
        }
        Ok(reruns)
    }

    pub fn repeats(&self, run: RunId) -> bool {
        self.of.run == run
    }
}

/// Replaces the advice to rerun if that rerun is pending.
pub fn withdraw_advice(problems: &mut [Problem], reruns: &[PendingRerun]) {
    for problem in problems {
        let repairs = |rerun: &&PendingRerun| match &problem.action {
            Some(Action::Rerun(run)) => rerun.repeats(*run),
            Some(Action::RerunTime { job, at, .. }) => rerun.job == *job && rerun.of.scheduled_at == *at,
            Some(Action::ReadOutput) | None => false,
        };
        let Some(rerun) = reruns.iter().find(repairs) else { continue };
        problem.action = None;
        problem.advice = match rerun.run {
            Some(run) => format!("A rerun is in progress (run {}).", run.short()),
            None => "A rerun has been requested.".to_owned(),
        };
    }
}
