//! Delivers a queued notification under a database lease, so that only one host sends it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;
use uuid::Uuid;

use super::command::{Hook, run_hook};
use super::decision::{Decision, Notification, decide};
use super::job_queues::QueueWorker;
use super::ping::{PingKind, Pings};
use super::{NotificationEvent, payload};
use crate::events::{self, OverdueLabel};
use crate::fleet::HostName;
use crate::job::{Job, JobNotifications};
use crate::shim::Spawner;
use crate::store::{NotificationLease, OutcomeSubject, SharedStore, Silence, SilenceAlert, StoreError, TriggerOutcome};
use crate::trigger::{RunState, Target};

const MAX_CONCURRENT_COMMANDS: usize = 8;

/// How often a query is tried while the database is unreachable.
const QUERY_TRIES: u32 = 5;

/// The delay between those tries, and between checks on another host's notification.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// Longer than a command may run. If the holder dies, other hosts have to wait this long.
const LEASE_TTL: Duration = Duration::from_secs(120);

/// How long to wait for the notifications of other hosts before giving up.
const LEASE_WAIT_TIMEOUT: Duration = Duration::from_secs(180);

/// What a queued notification is about.
#[derive(Debug)]
pub(super) enum Subject {
    /// A run has ended, or triggers were missed.
    Event { target: Target, event: NotificationEvent },
    /// The job is overdue, or has succeeded again after being overdue.
    Overdue { silence: Box<Silence>, due: SilenceAlert },
}

#[derive(Clone, Debug)]
pub(super) struct DeliveryWorker {
    host: HostName,
    store: SharedStore,
    spawner: Arc<Spawner>,
    pings: Arc<Pings>,
    /// Taken only to run a command, so that a hanging command does not delay events that need none.
    command_slots: Arc<Semaphore>,
}

/// A notification that is due, with the lease and the command slot for sending it.
struct Reservation<'a> {
    lease: NotificationLease,
    history: TriggerOutcome,
    notification: Notification,
    _slot: SemaphorePermit<'a>,
}

impl QueueWorker for DeliveryWorker {
    type Item = (Arc<Job>, Subject);

    async fn process(&self, (job, subject): Self::Item) {
        let recorded = match subject {
            Subject::Event { target, event } => self.deliver_event(&job, &target, &event).await,
            Subject::Overdue { silence, due } => self.deliver_overdue(&job, &silence, due).await,
        };
        if let Err(error) = recorded {
            events::notice_failed(&job.name, &format!("cannot record its delivery, so it may be repeated: {error}"));
        }
    }

    /// Failures are counted from the history, so the newest of several equal outcomes covers them all.
    fn supersedes((_, newer): &Self::Item, (_, older): &Self::Item) -> bool {
        match (newer, older) {
            (Subject::Overdue { silence, .. }, Subject::Overdue { silence: older, .. }) => {
                silence.target == older.target
            }
            (Subject::Event { target, event }, Subject::Event { target: older_target, event: older }) => {
                target == older_target && is_success(event).is_some() && is_success(event) == is_success(older)
            }
            _ => false,
        }
    }
}

/// Returns `None` if only the history can tell. For example, an earlier attempt of a cancelled run may count instead,
/// and a lost run may be rerun.
fn is_success(event: &NotificationEvent) -> Option<bool> {
    match event {
        NotificationEvent::Ended { state: RunState::Succeeded, .. } => Some(true),
        NotificationEvent::Ended { state: RunState::Failed, .. } => Some(false),
        NotificationEvent::Missed { reason, .. } if reason.is_failure() => Some(false),
        NotificationEvent::Ended { .. } | NotificationEvent::Missed { .. } => None,
    }
}

impl DeliveryWorker {
    pub(super) fn new(host: HostName, store: SharedStore, spawner: Arc<Spawner>, pings: Arc<Pings>) -> Self {
        Self { host, store, spawner, pings, command_slots: Arc::new(Semaphore::new(MAX_CONCURRENT_COMMANDS)) }
    }

    /// Returns an error only if the delivery cannot be recorded.
    async fn deliver_event(&self, job: &Job, target: &Target, event: &NotificationEvent) -> Result<(), StoreError> {
        let Some(notices) = &job.notices else { return Ok(()) };
        let end = match event {
            NotificationEvent::Ended { trigger, .. } => OutcomeSubject::Trigger(trigger.clone()),
            NotificationEvent::Missed { from, to, .. } => {
                OutcomeSubject::Range { job: job.name.clone(), target: target.clone(), from: *from, to: *to }
            }
        };
        let reservation = self.reserve(job, notices, &end).await.unwrap_or_else(|error| {
            events::notice_failed(&job.name, &format!("cannot read the run history: {error}"));
            None
        });
        let Some(Reservation { lease, history, notification, _slot }) = reservation else { return Ok(()) };
        let hook = match notification {
            Notification::Failure { .. } => Hook::OnFailure,
            Notification::Recovery { .. } => Hook::OnRecovery,
        };
        let payload = payload::for_event(&self.host, job, notification, history.run.as_ref(), event);
        let delivered = run_hook(&self.spawner, job, hook, &payload).await.then(|| notification.delivered(&history));
        // If another host has taken over the lease meanwhile, it records its own delivery.
        with_retries(|| self.store.stop_telling(&lease, delivered)).await.map(|_was_still_held: bool| ())
    }

    /// Waits for the notification lease. Returns `None` if no notification is due any more, or if the wait times out.
    async fn reserve(
        &self,
        job: &Job,
        notices: &JobNotifications,
        end: &OutcomeSubject,
    ) -> Result<Option<Reservation<'_>>, StoreError> {
        let lease = NotificationLease { job: job.name.clone(), target: end.target().clone(), teller: Uuid::now_v7() };
        let give_up_at = Instant::now() + LEASE_WAIT_TIMEOUT;
        loop {
            let Some(history) = with_retries(|| self.store.standing(end)).await? else { return Ok(None) };
            match decide(&history, notices.failures_before_notice) {
                Decision::Nothing => return Ok(None),
                Decision::CheckAgain => {}
                Decision::Send(notification) => {
                    let _slot = self.command_slots.acquire().await.expect("the semaphore is never closed");
                    if with_retries(|| self.store.start_telling(&lease, history.told, LEASE_TTL)).await? {
                        return Ok(Some(Reservation { lease, history, notification, _slot }));
                    }
                }
            }
            if Instant::now() >= give_up_at {
                events::notice_failed(&job.name, "timed out waiting for other hosts to finish their notifications");
                return Ok(None);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns an error only if the delivery cannot be recorded. If the command fails, the lease is left to expire,
    /// after which any host tries again.
    async fn deliver_overdue(&self, job: &Job, silence: &Silence, due: SilenceAlert) -> Result<(), StoreError> {
        let lease = NotificationLease { job: job.name.clone(), target: silence.target.clone(), teller: Uuid::now_v7() };
        let _slot = self.command_slots.acquire().await.expect("the semaphore is never closed");
        // After an error, the daemon's next check for overdue jobs queues the alert again.
        let has_lease = self.store.start_alert(&lease, silence, LEASE_TTL).await.unwrap_or_else(|error| {
            tracing::debug!("Cannot start the overdue alert for job {} and will retry: {error}", job.name);
            false
        });
        if has_lease && self.send_overdue(job, silence, due).await {
            let alerted_since = (due == SilenceAlert::Alert).then_some(silence.since);
            with_retries(|| self.store.stop_alert(&lease, alerted_since)).await?;
        }
        Ok(())
    }

    /// Logs the alert, pings and runs the job's command. Returns false if the command failed.
    async fn send_overdue(&self, job: &Job, silence: &Silence, due: SilenceAlert) -> bool {
        let Silence { last_success, quiet, alert_after, .. } = *silence;
        let label = OverdueLabel { job: &job.name, target: &silence.target, last_success, quiet, alert_after };
        let hook = match due {
            SilenceAlert::Alert => {
                events::job_overdue(label);
                self.pings.enqueue(job, None, PingKind::Failure, &payload::overdue_reason(silence, due));
                Hook::OnFailure
            }
            // The successful run has sent its own ping.
            SilenceAlert::End => {
                events::job_recovered(label);
                if silence.recovery_was_told {
                    return true;
                }
                Hook::OnRecovery
            }
        };
        run_hook(&self.spawner, job, hook, &payload::for_overdue(&self.host, silence, due)).await
    }
}

async fn with_retries<T, F: Future<Output = Result<T, StoreError>>>(query: impl Fn() -> F) -> Result<T, StoreError> {
    let mut tries = 0;
    loop {
        tries += 1;
        match query().await {
            Err(error) if tries < QUERY_TRIES && error.is_transient() => tokio::time::sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
}
