//! Finds the missed times that send no `failure`, because the job is expected to resume by itself, or its host has
//! left the cluster.
//!
//! They are still recorded, logged and shown by `status`. A job that does not resume becomes late or overdue.

use chrono::{DateTime, Utc};

use crate::alert::NotificationEvent;
use crate::fleet::{HostName, HostRow};
use crate::job::{CatchUp, Job};
use crate::operator::downtime::Uptime;
use crate::store::alerts::Standing;
use crate::store::members::SHUTDOWN;
use crate::store::watches::Subject;
use crate::store::{Store, StoreError};
use crate::trigger::{MissedReason, RunState, Target, TriggerKind};

/// Returns whether the outcome is such a miss. Safe to repeat.
pub(super) async fn excuse_miss(
    store: &Store,
    job: &Job,
    target: &Target,
    event: &NotificationEvent,
    standing: &Standing,
) -> Result<bool, StoreError> {
    let Some(miss) = Miss::of(job, target, event, standing) else { return Ok(false) };
    if miss.is_replaced_by_next() && standing.is_outdated {
        return Ok(true);
    }
    let daemons = store.hosts().await?;
    if miss.is_of_forgotten_host(store, &daemons).await? {
        return Ok(true);
    }
    if job.late_after().or(job.alert_if_no_success).is_none() {
        return Ok(false);
    }
    if miss.is_in_expected_drain(store).await? {
        return Ok(true);
    }
    if !miss.is_replaced_by_next() || !miss.is_due_again_in_time() || !miss.is_in_outage(store).await? {
        return Ok(false);
    }
    // Otherwise an outage that was longer than `alert_if_late` would make the job late just before it resumes.
    if miss.reason != Some(MissedReason::NoHost) {
        store.restart_count(&miss.subject, miss.last - job.start_delay).await?;
    }
    Ok(true)
}

struct Miss<'a> {
    job: &'a Job,
    subject: Subject,
    /// When the first and the last of its triggers were due.
    first: DateTime<Utc>,
    last: DateTime<Utc>,
    /// When a downstream run began to wait for a host. `first` and `last` are then the end of that wait.
    queued_at: Option<DateTime<Utc>>,
    reason: Option<MissedReason>,
}

impl<'a> Miss<'a> {
    fn of(job: &'a Job, target: &Target, event: &NotificationEvent, standing: &Standing) -> Option<Self> {
        let outcome = Some(&standing.outcome).filter(|outcome| outcome.state == RunState::Missed)?;
        let (first, last, reason) = match (event, &outcome.run) {
            (&NotificationEvent::Missed { from, to, reason, .. }, _) => {
                (from + job.start_delay, to + job.start_delay, Some(reason))
            }
            // Neither a request nor the failure before a later attempt would be noticed in any other way.
            (_, Some(run)) if run.attempt == 1 && run.kind != TriggerKind::Manual => {
                let due =
                    if run.kind == TriggerKind::After { outcome.ended_at } else { run.scheduled_at + job.start_delay };
                (due, due, run.reason.as_deref().and_then(MissedReason::from_column))
            }
            _ => return None,
        };
        let downstream = outcome.run.as_ref().filter(|run| run.kind == TriggerKind::After);
        let deadline = downstream.and_then(|run| run.wait_until).filter(|deadline| *deadline <= outcome.ended_at);
        let queued_at = deadline.map(|deadline| deadline - job.start_deadline);
        Some(Self { job, subject: Subject::new(job.name.as_str(), target), first, last, queued_at, reason })
    }

    /// Whether the time only went unclaimed, and the job needs no more than its latest time to run.
    fn is_replaced_by_next(&self) -> bool {
        use MissedReason::{NoHost, StartDeadline, TooOld};
        self.job.catch_up == CatchUp::Latest
            && self.job.after.is_empty()
            && matches!(self.reason, Some(NoHost | StartDeadline | TooOld))
    }

    fn is_due_again_in_time(&self) -> bool {
        let scheduled_at = self.last - self.job.start_delay;
        let next = self.job.schedule.next_after(scheduled_at);
        // `alert_if_no_success` counts from the time before the missed one.
        let tolerance = self.job.late_after().or(self.job.alert_if_no_success.map(|limit| limit / 2));
        next.zip(tolerance).is_some_and(|(next, tolerance)| next + self.job.start_delay < scheduled_at + tolerance)
    }

    /// A run of a host's own copy can still be waiting when the host leaves the cluster.
    async fn is_of_forgotten_host(&self, store: &Store, live: &[HostRow]) -> Result<bool, StoreError> {
        let host = self.subject.target.as_str();
        if host.is_empty() || live.iter().any(|daemon| daemon.name.as_str() == host) {
            return Ok(false);
        }
        Ok(!store.availability(self.last).await?.has_host(host))
    }

    async fn is_in_expected_drain(&self, store: &Store) -> Result<bool, StoreError> {
        let since = self.queued_at.unwrap_or(self.first);
        let mut times = store.drained_times(std::slice::from_ref(&self.subject), since).await?;
        let drains = times.remove(&self.subject).unwrap_or_default();
        let was_queued_in_drain = self.queued_at.is_some_and(|at| drains.containing(at).is_some());
        Ok(was_queued_in_drain || drains.containing(self.first).is_some_and(|drain| drain.contains(&self.last)))
    }

    /// An outage can also begin while a trigger waits for a run slot.
    async fn is_in_outage(&self, store: &Store) -> Result<bool, StoreError> {
        let uptime = Uptime::read(store).await?;
        for at in [self.last, self.last + self.job.start_deadline] {
            let Some(hosts) = uptime.eligible_at(self.job, self.subject.target.as_str(), at) else { continue };
            if hosts.is_empty() || could_not_claim(store, &hosts, at).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether the running daemons of these hosts could not claim at this time. Each records its outage only after it has
/// reconnected, so the first record speaks for all.
async fn could_not_claim(store: &Store, hosts: &[&HostName], at: DateTime<Utc>) -> Result<bool, StoreError> {
    if store.outages_at(at).await?.iter().any(|outage| hosts.contains(&&outage.host)) {
        return Ok(true);
    }
    let drains = store.drains_at(at).await?;
    let is_stopping = |host: &&HostName| drains.iter().any(|drain| drain.host == **host && drain.by == SHUTDOWN);
    Ok(hosts.iter().all(is_stopping) || store.were_starts_held(at).await?)
}
