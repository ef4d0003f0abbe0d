//! Finds the manual reruns that have not finished, so that pages do not advise another one.

use crate::operator::ClusterStatus;
use crate::operator::health::{Kind, Problem};
use crate::store::{SharedStore, StoreError};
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
    pub async fn read(
        store: &SharedStore,
        status: &ClusterStatus,
        problems: &[Problem],
    ) -> Result<Vec<Self>, StoreError> {
        let has_problem = |job: &str| problems.iter().any(|problem| problem.finding.job.as_deref() == Some(job));
        let manual = status.open.iter().filter(|run| run.origin != Origin::schedule() && has_problem(&run.job));
        let mut reruns = Vec::new();
        for run in Vec::from_iter(manual.take(MAX_LOOKUPS)) {
            let of = store.started_by(&run.origin).await?.and_then(|by| by.particulars.rerun_of);
            reruns.extend(of.map(|of| Self { job: run.job.clone(), of, run: Some(run.run) }));
        }
        for request in &status.asked {
            reruns.extend(request.particulars.rerun_of.map(|of| Self { job: request.job.clone(), of, run: None }));
        }
        Ok(reruns)
    }

    pub fn repeats(&self, run: RunId) -> bool {
        self.of.run == run
    }
}

/// Replaces the advice to rerun, which is the last sentence of a problem's text, if that rerun is pending.
pub fn withdraw_advice(problems: &mut [Problem], reruns: &[PendingRerun]) {
    for Problem { kind, finding, .. } in problems {
        let repairs = |rerun: &&PendingRerun| match kind {
            Kind::Failed | Kind::Interrupted => finding.run == Some(rerun.of.run),
            Kind::Missed => finding.job.as_ref() == Some(&rerun.job) && finding.run == rerun.of.original(),
            Kind::UpstreamFailed => finding.short.ends_with(&format!(" is blocked by {}", rerun.job)),
            _ => false,
        };
        let Some(rerun) = reruns.iter().find(repairs) else { continue };
        let cause = finding.text.rsplit_once(". ").map_or(finding.text.as_str(), |(cause, _)| cause);
        let cause = cause.trim_end_matches(" and was not rerun");
        finding.text = match rerun.run {
            Some(run) => format!("{cause}. A rerun is in progress (run {}).", run.short()),
            None => format!("{cause}. A rerun has been requested."),
        };
    }
}
