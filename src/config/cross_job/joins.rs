//! Finds the joins, jobs with several upstream jobs, whose upstream jobs never share a scheduled time.
//!
//! A downstream job gets the scheduled time of its upstream jobs, so what matters are the *roots* of the join: the jobs
//! without `after` at the start of its chains.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use super::{JobIndex, MAX_LISTED};
use crate::config::problem::Problem;
use crate::job::schedule::coincidence::{Coincidence, compare};
use crate::job::{Job, JobName};

const REMEDY: &str = "Give them a common scheduled time, or make one of them run after the other.";

/// 2026-01-01. Validity is decided from a fixed time, so that a file does not become invalid as time passes.
pub const JOINS_COUNT_FROM: DateTime<Utc> = DateTime::from_timestamp(1_767_225_600, 0).expect("it is in range");

type Roots<'a> = BTreeSet<&'a JobName>;

impl JobIndex {
    /// Returns a problem for each join that nothing starts after `from`. `jobs` are the valid jobs.
    pub fn join_problems<'a>(&self, jobs: impl Iterator<Item = &'a Job>, from: DateTime<Utc>) -> Vec<Problem> {
        if self.jobs.values().all(|job| job.upstream.len() < 2) {
            return Vec::new();
        }
        let jobs: BTreeMap<_, _> = jobs.filter(|job| job.enabled).map(|job| (&job.name, job)).collect();
        let mut conflicts = BTreeMap::new();
        let mut conflict_of = |name: &'a JobName| -> Option<String> {
            let entry = conflicts.entry(roots(&jobs, name)?);
            entry.or_insert_with_key(|roots| conflict(&Vec::from_iter(roots.iter().map(|it| jobs[it])), from)).clone()
        };
        let mut problems = Vec::new();
        for &job in jobs.values().filter(|job| job.after.len() > 1) {
            // Only the first such join of a chain is reported.
            if let Some(conflict) = conflict_of(&job.name)
                && job.after.iter().all(|upstream| conflict_of(upstream).is_none())
                && let Some(upstream) = self.jobs.get(&job.name).and_then(|entry| entry.upstream.last())
            {
                let message =
                    format!("Job {} needs all its upstream jobs to succeed for the same scheduled time", job.name);
                problems.push(upstream.location.problem(format!("{message}, but {conflict}."), REMEDY).cross_key());
            }
        }
        problems
    }
}

/// Returns `None` if a job of the chain is disabled, invalid or unknown, which is reported elsewhere.
fn roots<'a>(jobs: &BTreeMap<&'a JobName, &'a Job>, name: &'a JobName) -> Option<Roots<'a>> {
    let (mut pending, mut seen, mut roots) = (vec![name], BTreeSet::new(), Roots::new());
    while let Some(name) = pending.pop() {
        let job: &'a Job = jobs.get(name)?;
        if job.after.is_empty() {
            roots.insert(name);
        } else if seen.insert(name) {
            pending.extend(&job.after);
        }
    }
    Some(roots)
}

/// Describes why the roots do not share a scheduled time. A schedule that has ended has its own warning.
fn conflict(roots: &[&Job], from: DateTime<Utc>) -> Option<String> {
    let [others @ .., last] = roots else { return None };
    if others.is_empty() {
        return None;
    }
    if let Some(manual) = roots.iter().find(|job| job.schedule.is_manual()) {
        return Some(format!("{} has no schedule, and a manual run gets the time of its request", manual.name));
    }
    if roots.iter().any(|job| job.schedule.next_after(from).is_none()) {
        return None;
    }
    let verdict = match compare(&Vec::from_iter(roots.iter().map(|job| &job.schedule)), from) {
        Coincidence::Possible => return None,
        Coincidence::AtClockChanges => "share a scheduled time only when the clocks change",
        Coincidence::Never => "never share a scheduled time",
    };
    let listed: Vec<_> = others.iter().take(MAX_LISTED).map(|job| job.name.as_str()).collect();
    let omitted = if others.len() > MAX_LISTED { ", ..." } else { "" };
    Some(format!("{}{omitted} and {} {verdict}", listed.join(", "), last.name))
}
