//! Finds the values of the parameters that a downstream run inherits.
//!
//! Only requests store values. A run therefore follows its upstream jobs for its own scheduled time until it reaches a
//! request or a job that used its default. Every attempt on any host repeats this and gets the same answer, unless a
//! reload has changed that default.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use crate::daemon::jobs::JobSet;
use crate::job::{Job, Parameter};
use crate::run::Assignment;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{Origin, RunState, Target, TriggerKind};

/// Why a run has no value for a parameter.
#[derive(Debug)]
pub(super) enum NotInherited {
    /// The run must fail with this reason, because the default would be the wrong input.
    Refused(String),
    Store(StoreError),
}

impl From<StoreError> for NotInherited {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// Where one run got the value of a parameter.
enum Source {
    Request(String),
    Default,
    Upstream,
    Pruned,
}

/// Adds the inherited values to the parameters of a run. Reads nothing if the job inherits none. Cancel safe.
pub(super) async fn inherit(store: &Store, jobs: &JobSet, run: &mut Assignment) -> Result<(), NotInherited> {
    let Assignment { job, trigger, manual, .. } = run;
    let at = manual.rerun_of.map_or(trigger.scheduled_at, |of| of.scheduled_at);
    let chain = Chain { store, jobs, at, target: &trigger.target };
    for parameter in job.parameters.iter().filter(|parameter| job.inherits(&parameter.name)) {
        if !manual.parameters.contains_key(&parameter.name) {
            let value = chain.value(job, &trigger.origin, parameter).await?;
            manual.parameters.insert(parameter.name.clone(), value);
        }
    }
    Ok(())
}

/// The runs of all jobs for one scheduled time and target.
struct Chain<'a> {
    store: &'a Store,
    jobs: &'a JobSet,
    at: DateTime<Utc>,
    target: &'a Target,
}

impl Chain<'_> {
    /// Returns the value for the run of `job` that has this origin.
    async fn value(&self, job: &Job, origin: &Origin, parameter: &Parameter) -> Result<String, NotInherited> {
        let name = &parameter.name;
        let refuse = |cause: String| NotInherited::Refused(format!("cannot inherit parameter {name}: {cause}"));
        let (mut pending, mut seen) = (vec![(job, parameter, Some(origin))], BTreeSet::new());
        let mut found: Option<(&Job, String)> = None;
        while let Some((job, declared, origin)) = pending.pop() {
            let value = match self.source(job, origin, name).await? {
                Source::Request(value) => value,
                Source::Default => {
                    declared.default.clone().ok_or_else(|| refuse(format!("job {} has no value for it", job.name)))?
                }
                Source::Pruned => return Err(refuse(format!("the history of job {} has been pruned", job.name))),
                Source::Upstream => {
                    for upstream in job.after.iter().filter(|upstream| seen.insert(*upstream)) {
                        let missing = || refuse(format!("this host has not loaded job {upstream}"));
                        let upstream = self.jobs.find(upstream).ok_or_else(missing)?;
                        pending.extend(upstream.parameter(name).map(|declared| (&**upstream, declared, None)));
                    }
                    continue;
                }
            };
            if let Some((other, _)) = found.filter(|(_, earlier)| *earlier != value) {
                return Err(refuse(format!("jobs {} and {} had different values", job.name, other.name)));
            }
            found = Some((job, value));
        }
        let (from, value) = found.ok_or_else(|| refuse("no upstream job has it".to_owned()))?;
        // The reason omits the value, because readers who may not see parameters can see reasons.
        parameter.validate(&value).map_err(|_| refuse(format!("the value from job {} is not accepted", from.name)))?;
        Ok(value)
    }

    /// Looks at the run with this origin, or else at the job's first success, which is the one that the chain followed.
    async fn source(&self, job: &Job, origin: Option<&Origin>, name: &str) -> Result<Source, StoreError> {
        let runs = self.store.runs_for(&[(job.name.as_str(), self.at)]).await?;
        let runs: Vec<_> = runs.into_iter().map(|(_, run)| run).filter(|run| run.target == *self.target).collect();
        let success = runs.iter().filter(|run| run.state == RunState::Succeeded).min_by_key(|run| run.finished_at);
        let automatic = if job.inherits(name) { Source::Upstream } else { Source::Default };
        let Some(origin) = origin.or(success.map(|run| &run.origin)) else {
            let is_known = job.inherits(name) || job.schedule.has_trigger_at(self.at);
            return Ok(if is_known { automatic } else { Source::Pruned });
        };
        let request = self.store.started_by(origin).await?.map(|by| by.manual);
        if let Some(value) = request.as_ref().and_then(|request| request.parameters.get(name)) {
            return Ok(Source::Request(value.clone()));
        }
        // A manual trigger has no upstream run, and neither has its rerun.
        let is_rerun = request.as_ref().is_some_and(|request| request.rerun_of.is_some());
        let is_manual = |run: &RunRow| {
            run.kind == TriggerKind::Manual && run.scheduled_at == self.at && (is_rerun || run.origin == *origin)
        };
        Ok(match (runs.iter().any(is_manual), request) {
            (true, Some(_)) => Source::Default,
            (true, None) => Source::Pruned,
            (false, _) => automatic,
        })
    }
}

#[cfg(test)]
mod tests;
