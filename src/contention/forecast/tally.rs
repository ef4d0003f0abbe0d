//! Counts expected runs by job.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{ExpectedRun, Outcome};
use crate::trigger::MissedReason;

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// By the name of the job or command. A job that runs on every host has one entry.
    pub jobs: BTreeMap<String, JobTally>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct JobTally {
    /// The runs that start or are running.
    pub runs: usize,
    /// Those of them that wait first.
    pub waits: usize,
    pub skips: usize,
    /// The first start that lies ahead.
    pub next_start: Option<DateTime<Utc>>,
    pub clashes: Option<Clashes>,
}

/// The runs of one job that wait or are skipped.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Clashes {
    /// When the first of them is due.
    pub first: DateTime<Utc>,
    /// There are several if each host has its own.
    pub locks: BTreeSet<String>,
    /// By the name of the job or command in the way.
    pub blockers: BTreeMap<String, Blocked>,
    pub skips: usize,
    /// The waits that a pause ends, and those that a blackout ends.
    pub paused: usize,
    pub blacked_out: usize,
    /// The other waits, which end with a start or a newer trigger.
    pub waits: usize,
    pub longest_wait: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Blocked {
    pub skips: usize,
    /// The skips and the waits.
    pub all: usize,
}

impl<'a> FromIterator<&'a ExpectedRun> for Tally {
    fn from_iter<I: IntoIterator<Item = &'a ExpectedRun>>(runs: I) -> Self {
        let mut tally = Self::default();
        runs.into_iter().for_each(|run| tally.add(run));
        tally
    }
}

impl Tally {
    /// Returns the jobs that have clashes, by name.
    pub(crate) fn clashes(&self) -> impl Iterator<Item = (&str, &Clashes)> {
        self.jobs.iter().filter_map(|(name, job)| Some((name.as_str(), job.clashes.as_ref()?)))
    }

    pub(super) fn add(&mut self, run: &ExpectedRun) {
        let job = self.jobs.entry(run.subject.name.clone()).or_default();
        if let Outcome::Runs { from, .. } = run.outcome {
            job.add_starts(1, (run.cause != "running").then_some(from));
            job.waits += usize::from(run.is_clash());
        }
        job.skips += usize::from(run.is_skipped());
        if run.is_clash() {
            job.clashes.get_or_insert_with(|| Clashes { first: run.due_at, ..Clashes::default() }).add(run);
        }
    }
}

impl JobTally {
    pub(super) fn add_starts(&mut self, count: usize, first: Option<DateTime<Utc>>) {
        self.runs += count;
        self.next_start = self.next_start.into_iter().chain(first).min();
    }
}

impl Clashes {
    fn add(&mut self, run: &ExpectedRun) {
        self.first = self.first.min(run.due_at);
        if !self.locks.contains(&run.lock) {
            self.locks.insert(run.lock.clone());
        }
        if let Some(blocker) = &run.blocker {
            let blocked = self.blockers.entry(blocker.subject.name.clone()).or_default();
            blocked.skips += usize::from(run.is_skipped());
            blocked.all += 1;
        }
        match run.outcome {
            _ if run.is_skipped() => self.skips += 1,
            Outcome::Dropped { reason, .. } if reason == MissedReason::Paused.as_str() => self.paused += 1,
            Outcome::Dropped { reason, .. } if reason == MissedReason::Blackout.as_str() => self.blacked_out += 1,
            _ => {
                self.waits += 1;
                self.longest_wait = self.longest_wait.max(run.waited());
            }
        }
    }
}
