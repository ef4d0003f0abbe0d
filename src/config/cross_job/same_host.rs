//! Rejects `same_host` in a job whose upstream jobs may run on different hosts.

use super::{Entry, JobIndex};
use crate::config::problem::Problem;
use crate::job::JobName;

/// What decides on which host a job runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Anchor<'a> {
    /// The only name in `hosts`.
    Host(&'a str),
    /// Whichever host takes this job's run.
    Job(&'a JobName),
}

impl JobIndex {
    pub(super) fn same_host_problems(&self) -> impl Iterator<Item = Problem> {
        self.jobs.iter().filter(|(_, entry)| entry.is_on_same_host).filter_map(|(job, entry)| {
            let (first, others) = entry.upstream.split_first()?;
            let anchor = self.anchor(&first.value)?;
            let other = others.iter().find(|other| self.anchor(&other.value).is_some_and(|it| it != anchor))?;
            let message = format!(
                "Job {job} has `same_host = true`, but {} and {} may run on different hosts.",
                first.value, other.value
            );
            let remedy = "Give both the same single name in `hosts`, or make both follow one job with `same_host`.";
            Some(other.location.problem(message, remedy).cross_key())
        })
    }

    /// Returns `None` for an unknown job and for a cycle, which have their own problems.
    fn anchor<'a>(&'a self, mut job: &'a JobName) -> Option<Anchor<'a>> {
        for _ in 0..self.jobs.len() {
            let Entry { only_host, upstream, is_on_same_host, .. } = self.jobs.get(job)?;
            match (only_host, upstream.first().filter(|_| *is_on_same_host)) {
                (Some(host), _) => return Some(Anchor::Host(host)),
                (None, Some(upstream)) => job = &upstream.value,
                (None, None) => return Some(Anchor::Job(job)),
            }
        }
        None
    }
}
