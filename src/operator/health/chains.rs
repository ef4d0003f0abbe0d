//! The jobs that wait for an upstream job whose last trigger did not succeed.

use std::collections::{BTreeMap, BTreeSet};

use super::{Kind, Problem};

/// `dependencies` holds pairs of a job and one of its upstream jobs. `problems` are those of the jobs' own runs.
pub(super) fn blocked_jobs(dependencies: &[(String, String)], problems: &[Problem]) -> Vec<Problem> {
    let mut downstream: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    dependencies.iter().for_each(|(job, upstream)| downstream.entry(upstream).or_default().push(job));
    let failures =
        problems.iter().filter(|problem| matches!(problem.kind, Kind::Failed | Kind::Interrupted | Kind::Missed));
    let mut pending: Vec<_> =
        failures.filter_map(|problem| problem.finding.job.as_deref()).map(|job| (job, job)).collect();
    let (mut seen, mut blocked) = (pending.iter().map(|(job, _)| *job).collect::<BTreeSet<_>>(), Vec::new());
    while let Some((upstream, cause)) = pending.pop() {
        for &job in downstream.get(upstream).into_iter().flatten().filter(|job| seen.insert(**job)) {
            let text = format!(
                "Job {job} depends on job {cause}, whose last trigger did not succeed. Use `cronlatch rerun` on that \
                 trigger; `cronlatch trigger` would start a chain for a new time instead."
            );
            blocked.push(Problem::new(Kind::UpstreamFailed, format!("{job} is blocked by {cause}"), text).of_job(job));
            pending.push((job, cause));
        }
    }
    blocked
}
