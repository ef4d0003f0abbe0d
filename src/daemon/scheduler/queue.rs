//! The next trigger of each job, ordered by due time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::job::{Job, JobName};

/// A trigger that is found later than this is left to catch-up: the process was suspended or the clock jumped.
pub(crate) const MAX_DISPATCH_DELAY: TimeDelta = TimeDelta::seconds(5);

/// How early a trigger is dispatched, so that its claim has committed by the due time. The lead is short because a host
/// that dies within it leaves a run of which nobody can tell that it never started.
const MIN_LEAD: TimeDelta = TimeDelta::milliseconds(100);
/// Triggers that are due together need a longer lead: about this much for each claim.
const LEAD_PER_CLAIM: TimeDelta = TimeDelta::milliseconds(1);
/// Caps the lead at 800 ms. The database refuses a claim that is a second early, and this host only estimates its clock.
const MAX_LEAD_CLAIMS: i32 = 800;

/// A trigger that is ready to be claimed.
#[derive(Clone, Debug)]
pub(crate) struct DueTrigger {
    pub job: Arc<Job>,
    pub scheduled_at: DateTime<Utc>,
}

impl DueTrigger {
    /// Returns the scheduled time plus the job's splay.
    pub(crate) fn due_at(&self) -> DateTime<Utc> {
        self.scheduled_at + start_delay(&self.job)
    }

    pub(crate) fn time_until_due(&self, now: DateTime<Utc>) -> Duration {
        (self.due_at() - now).to_std().unwrap_or_default()
    }

    /// Returns the time until even the hosts with the shortest lead have dispatched this trigger.
    pub(crate) fn time_until_all_dispatch(&self, now: DateTime<Utc>) -> Duration {
        self.time_until_due(now + MIN_LEAD)
    }

    fn first_due_after(job: &Arc<Job>, after: DateTime<Utc>) -> Option<Self> {
        Some(Self { job: job.clone(), scheduled_at: job.schedule.next_after(after - start_delay(job))? })
    }
}

/// Returns the job's fixed share of its `splay`: how long after their scheduled time its triggers are due.
pub(crate) fn start_delay(job: &Job) -> TimeDelta {
    TimeDelta::from_std(job.start_delay).unwrap_or(TimeDelta::zero())
}

#[derive(Debug, Default)]
pub(super) struct DueBatch {
    /// Oldest first.
    pub due: Vec<DueTrigger>,
    /// The jobs with triggers that were found too late to dispatch.
    pub too_late: Vec<Arc<Job>>,
}

#[derive(Debug, Default)]
pub(super) struct Queue(BTreeMap<(DateTime<Utc>, JobName), DueTrigger>);

impl Queue {
    /// Queues each job's first trigger that is due later than `after`.
    pub(super) fn new(jobs: impl IntoIterator<Item = Arc<Job>>, after: DateTime<Utc>) -> Self {
        let mut queue = Self::default();
        jobs.into_iter().for_each(|job| queue.push_first_after(&job, after));
        queue
    }

    pub(super) fn push_first_after(&mut self, job: &Arc<Job>, after: DateTime<Utc>) {
        if let Some(trigger) = DueTrigger::first_due_after(job, after) {
            self.0.insert((trigger.due_at(), job.name.clone()), trigger);
        }
    }

    /// Queues a reloaded job whose splay was `old_delay`. If a shorter splay moves pending triggers before `after`, the
    /// newest of them is due at once.
    pub(super) fn push_reloaded(&mut self, job: &Arc<Job>, old_delay: TimeDelta, after: DateTime<Utc>) {
        let delay = start_delay(job);
        match (delay < old_delay).then(|| job.schedule.count_between(after - old_delay, after - delay).live).flatten() {
            Some(overtaken) => {
                self.0.insert((after, job.name.clone()), DueTrigger { job: job.clone(), scheduled_at: overtaken.last });
            }
            None => self.push_first_after(job, after),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn next_due(&self) -> Option<DateTime<Utc>> {
        self.0.first_key_value().map(|((due, _), _)| *due)
    }

    pub(super) fn next_dispatch(&self) -> Option<DateTime<Utc>> {
        self.next_batch().map(|(dispatch_at, _)| dispatch_at).min()
    }

    /// Returns the latest due time of the triggers to dispatch at `now`.
    pub(super) fn horizon(&self, now: DateTime<Utc>) -> DateTime<Utc> {
        let due = self.next_batch().filter(|(dispatch_at, _)| *dispatch_at <= now).map(|(_, due)| due);
        due.fold(now + MIN_LEAD, DateTime::max)
    }

    /// Returns the dispatch time and due time of the next triggers, as far as their claims can delay each other.
    fn next_batch(&self) -> impl Iterator<Item = (DateTime<Utc>, DateTime<Utc>)> {
        let last = self.next_due().map(|first| first + LEAD_PER_CLAIM * MAX_LEAD_CLAIMS);
        let batch =
            self.0.keys().map(|(due, _)| *due).take_while(move |due| Some(*due) <= last).zip(1..=MAX_LEAD_CLAIMS);
        batch.map(|(due, claims)| (due - (LEAD_PER_CLAIM * claims).max(MIN_LEAD), due))
    }

    /// Removes the triggers that are due by `now`. A job that has fallen behind yields at most its newest trigger, and
    /// only if that is recent, so a long gap causes no burst.
    pub(super) fn take_due(&mut self, now: DateTime<Utc>) -> DueBatch {
        let mut batch = DueBatch::default();
        while self.next_due().is_some_and(|due| due <= now)
            && let Some(((due, _), trigger)) = self.0.pop_first()
        {
            let job = trigger.job.clone();
            let (mut newest, mut after) = (Some(trigger), due);
            if now - due > MAX_DISPATCH_DELAY {
                (newest, after) = (None, now - MAX_DISPATCH_DELAY);
                while let Some(next) = DueTrigger::first_due_after(&job, after).filter(|next| next.due_at() <= now) {
                    after = next.due_at();
                    newest = Some(next);
                }
                batch.too_late.push(job.clone());
            }
            batch.due.extend(newest);
            self.push_first_after(&job, after);
        }
        batch
    }
}
