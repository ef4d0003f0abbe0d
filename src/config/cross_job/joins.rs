//! Warns about a join, a job with several upstream jobs, if those never share a scheduled time.
//!
//! A downstream job gets the scheduled time of its upstream jobs, so what matters are the *roots* of the join: the jobs
//! without `after` at the start of its chains.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use super::{JobIndex, MAX_LISTED};
use crate::config::problem::Problem;
use crate::job::schedule::coincidence::{Coincidence, compare};
use crate::job::{JobName, TypedJob};

const REMEDY: &str = "Give them a common scheduled time, or make one of them run after the other.";

type Roots<'a> = BTreeSet<&'a JobName>;

impl JobIndex {
    /// Returns a warning for each join that its upstream jobs do not start. `jobs` are the valid jobs.
    pub fn join_warnings<'a>(&self, jobs: impl Iterator<Item = &'a TypedJob>, now: DateTime<Utc>) -> Vec<Problem> {
        let jobs: BTreeMap<_, _> = jobs.filter(|job| job.enabled).map(|job| (&job.name, job)).collect();
        let mut conflicts = BTreeMap::new();
        let mut conflict_of = |name: &'a JobName| -> Option<String> {
            let entry = conflicts.entry(roots(&jobs, name)?);
            entry.or_insert_with_key(|roots| conflict(&Vec::from_iter(roots.iter().map(|it| jobs[it])), now)).clone()
        };
        let mut warnings = Vec::new();
        for &job in jobs.values().filter(|job| job.after.len() > 1) {
            // Only the first such join of a chain is reported.
            if let Some(conflict) = conflict_of(&job.name)
                && job.after.iter().all(|upstream| conflict_of(upstream).is_none())
                && let Some(upstream) = self.jobs.get(&job.name).and_then(|entry| entry.upstream.last())
            {
                let message =
                    format!("Job {} needs all its upstream jobs to succeed for the same scheduled time", job.name);
                warnings.push(upstream.location.problem(format!("{message}, but {conflict}."), REMEDY));
            }
        }
        warnings
    }
}

/// Returns `None` if a job of the chain is disabled, invalid or unknown, which is reported elsewhere.
fn roots<'a>(jobs: &BTreeMap<&'a JobName, &'a TypedJob>, name: &'a JobName) -> Option<Roots<'a>> {
    let (mut pending, mut seen, mut roots) = (vec![name], BTreeSet::new(), Roots::new());
    while let Some(name) = pending.pop() {
        let job: &'a TypedJob = jobs.get(name)?;
        if job.after.is_empty() {
            roots.insert(name);
        } else if seen.insert(name) {
            pending.extend(&job.after);
        }
    }
    Some(roots)
}

/// Describes why the roots do not share a scheduled time. A schedule that has ended has its own warning.
fn conflict(roots: &[&TypedJob], now: DateTime<Utc>) -> Option<String> {
    let [others @ .., last] = roots else { return None };
    if others.is_empty() {
        return None;
    }
    if let Some(manual) = roots.iter().find(|job| job.schedule.is_manual()) {
        return Some(format!("{} has no schedule, and a manual run gets the time of its request", manual.name));
    }
    if roots.iter().any(|job| job.schedule.next_after(now).is_none()) {
        return None;
    }
    let verdict = match compare(&Vec::from_iter(roots.iter().map(|job| &job.schedule)), now) {
        Coincidence::Possible => return None,
        Coincidence::AtClockChanges => "share a scheduled time only when the clocks change",
        Coincidence::Never => "never share a scheduled time",
    };
    let listed: Vec<_> = others.iter().take(MAX_LISTED).map(|job| job.name.as_str()).collect();
    let omitted = if others.len() > MAX_LISTED { ", ..." } else { "" };
    Some(format!("{}{omitted} and {} {verdict}", listed.join(", "), last.name))
}
