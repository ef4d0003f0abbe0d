//! Rejects `same_host` in a job whose upstream jobs may run on different hosts, or on one that the job excludes.

use super::{Entry, JobIndex};
use crate::config::problem::Problem;
use crate::fleet::HostName;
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
        self.jobs
            .iter()
            .filter(|(_, entry)| entry.is_on_same_host)
            .filter_map(|(job, entry)| self.split_join(job, entry).or_else(|| self.excluded_host(job, entry)))
    }

    fn split_join(&self, job: &JobName, entry: &Entry) -> Option<Problem> {
        let (first, others) = entry.upstream.split_first()?;
        let anchor = self.anchor(&first.value)?;
        let other = others.iter().find(|other| self.anchor(&other.value).is_some_and(|it| it != anchor))?;
        let message = format!(
            "Job {job} has `same_host = true`, but {} and {} may run on different hosts.",
            first.value, other.value
        );
        let remedy = "Give both the same single name in `hosts`, or make both follow one job with `same_host`.";
        Some(other.location.problem(message, remedy).cross_key())
    }

    /// Only plain names are compared, because the hosts that a pattern matches are unknown here.
    fn excluded_host(&self, job: &JobName, entry: &Entry) -> Option<Problem> {
        let upstream = entry.upstream.first().filter(|_| !entry.hosts.is_empty())?;
        let names = match self.anchor(&upstream.value)? {
            Anchor::Host(name) => vec![name],
            Anchor::Job(first) => self.jobs.get(first)?.hosts.iter().map(|pattern| pattern.as_str()).collect(),
        };
        let mut hosts = names.into_iter().filter_map(|name| HostName::new(name).ok());
        let host = hosts.find(|host| !entry.hosts.iter().any(|pattern| pattern.matches(host)))?;
        let message = format!(
            "Job {job} has `same_host = true`, but its `hosts` excludes {host}, on which {} may run.",
            upstream.value
        );
        let remedy = format!("Remove `hosts` from job {job}, or add {host} to it.");
        Some(upstream.location.problem(message, remedy).cross_key())
    }

    /// Returns `None` for an unknown job and for a cycle, which have their own problems.
    fn anchor<'a>(&'a self, mut job: &'a JobName) -> Option<Anchor<'a>> {
        for _ in 0..self.jobs.len() {
            let Entry { hosts, upstream, is_on_same_host, .. } = self.jobs.get(job)?;
            match (hosts.as_slice(), upstream.first().filter(|_| *is_on_same_host)) {
                ([only], _) if HostName::new(only.as_str()).is_ok() => return Some(Anchor::Host(only.as_str())),
                (_, Some(upstream)) => job = &upstream.value,
                (_, None) => return Some(Anchor::Job(job)),
            }
        }
        None
    }
}
