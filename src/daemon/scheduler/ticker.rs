//! Decides which triggers to dispatch at a given time, across clock steps and reloads.
//!
//! After a forward step or a suspend, the skipped triggers are reported for catch-up. After a backward step, the
//! repeated period is dispatched again, so that no job stalls; the database refuses the triggers that already ran.

use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::queue::{DueBatch, MAX_DISPATCH_DELAY, Queue, start_delay};
use crate::job::Job;

#[derive(Debug)]
pub(super) struct Ticker {
    jobs: Vec<Arc<Job>>,
    queue: Queue,
    dispatched_through: DateTime<Utc>,
}

impl Ticker {
    /// Starts with the triggers that are due later than `from`.
    pub(super) fn new(jobs: Vec<Arc<Job>>, from: DateTime<Utc>) -> Self {
        Self { queue: Queue::new(jobs.clone(), from), jobs, dispatched_through: from }
    }

    /// Replaces the jobs without firing any. Dispatch runs ahead of `now`, so an unchanged schedule continues after
    /// what was dispatched, while a new one starts at `now`.
    pub(super) fn reload(&mut self, jobs: Vec<Arc<Job>>, now: DateTime<Utc>) {
        let old: HashMap<_, _> = self.jobs.iter().map(|job| (&job.name, job)).collect();
        let mut queue = Queue::default();
        for job in &jobs {
            match old.get(&job.name).filter(|old| old.schedule == job.schedule) {
                Some(old) => queue.push_reloaded(job, start_delay(old), self.dispatched_through),
                None => queue.push_first_after(job, now.min(self.dispatched_through)),
            }
        }
        (self.queue, self.jobs) = (queue, jobs);
    }

    /// Returns what has become due since the previous call.
    pub(super) fn advance(&mut self, to: DateTime<Utc>) -> DueBatch {
        if self.dispatched_through - to > MAX_DISPATCH_DELAY {
            *self = Self::new(std::mem::take(&mut self.jobs), to);
        }
        self.dispatched_through = self.dispatched_through.max(to);
        self.queue.take_due(to)
    }

    pub(super) fn dispatched_through(&self) -> DateTime<Utc> {
        self.dispatched_through
    }

    pub(super) fn next_dispatch(&self) -> Option<DateTime<Utc>> {
        self.queue.next_dispatch()
    }

    pub(super) fn next_due(&self) -> Option<DateTime<Utc>> {
        self.queue.next_due()
    }

    /// Returns the time to advance to: ahead of `now`, and further ahead if many triggers are due together.
    pub(super) fn horizon(&self, now: DateTime<Utc>) -> DateTime<Utc> {
        self.queue.horizon(now)
    }

    pub(super) fn queued(&self) -> usize {
        self.queue.len()
    }
}

#[cfg(test)]
mod tests;
