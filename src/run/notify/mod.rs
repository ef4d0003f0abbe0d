//! Runs `on_failure` and `on_recovery` commands and pings monitoring services.
//!
//! Notifications are sent in the background. They hold no job lock, never delay a run, and are awaited only briefly at
//! shutdown. An event waits in its job's queue (`job_queues.rs`) until `delivery.rs` handles it:
//!
//! 1. It reads the job's history, which covers all hosts, and `decision.rs` determines whether a notification is due.
//! 2. It takes the job's notification lease in the database, which excludes other hosts for two minutes.
//! 3. `command.rs` runs the command with the JSON object from `payload.rs`.
//! 4. If the command succeeds, the delivery is recorded. Otherwise the job's next result causes another try.
//!
//! `on_failure` runs once per series of at least `failures_before_notice` failures, and once each time the job becomes
//! overdue. `on_recovery` runs once at the next success. Failed, lost and missed triggers count as failures, in the
//! order in which they ended. Skipped and cancelled ones are ignored, and only a trigger's last attempt counts.
//!
//! Delivery is at least once, as long as the job keeps failing or succeeding. If a host dies or loses the database
//! before it records a delivery, another host repeats it. If no further result follows, nothing is retried.

mod command;
mod decision;
mod delivery;
mod http;
mod job_queues;
mod payload;
mod ping;
pub(crate) mod webhook;

use std::sync::Arc;

use chrono::{DateTime, Utc};

use crate::events;
use crate::fleet::HostName;
use crate::job::Job;
use crate::shim::Spawner;
use crate::store::{RunResult, SharedStore, Silence, SilenceAlert};
use crate::trigger::{MissedReason, RunState, Target, Trigger};
use delivery::{DeliveryWorker, Subject};
use job_queues::{Enqueued, JobQueues};
pub use ping::ping_once;
use ping::{PingKind, Pings, ping_url};

/// An event that may cause a notification. It must already be recorded in the run history.
#[derive(Clone, Debug)]
pub enum NotificationEvent {
    /// A run has ended.
    Ended {
        /// The run's trigger.
        trigger: Trigger,
        /// The run's final state.
        state: RunState,
        /// The reason for that state, if one was recorded.
        reason: Option<String>,
    },
    /// A range of triggers was missed, without a run for each.
    Missed {
        /// The first scheduled time.
        from: DateTime<Utc>,
        /// The last scheduled time.
        to: DateTime<Utc>,
        /// A lower bound on the number of triggers.
        count: u64,
        /// Why they were missed.
        reason: MissedReason,
    },
}

/// Queues notifications and pings for delivery in the background. Dropping its last clone cancels pending ones.
#[derive(Clone, Debug)]
pub struct Notifier {
    queues: Arc<JobQueues<DeliveryWorker>>,
    pings: Arc<Pings>,
}

impl Notifier {
    /// Creates a notifier with empty queues.
    pub fn new(host: HostName, store: SharedStore, spawner: Arc<Spawner>) -> Self {
        let pings = Arc::new(Pings::new());
        Self { queues: Arc::new(JobQueues::new(DeliveryWorker::new(host, store, spawner, pings.clone()))), pings }
    }

    /// Queues an event if the job has a notification command. The events of one job are handled in order.
    pub fn notify(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
        if job.notices.as_ref().is_some_and(|notices| notices.on_failure.is_some() || notices.on_recovery.is_some()) {
            self.enqueue(job, Subject::Event { target: target.clone(), event });
        }
    }

    /// Like [`Self::notify`], but also sends a failure ping. Use it for a lost or missed trigger that this host has
    /// detected, because no supervisor sends the ping in that case.
    pub fn notify_detected_failure(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
        let reason = match &event {
            NotificationEvent::Ended { state, reason, .. } => reason.clone().unwrap_or_else(|| state.to_string()),
            NotificationEvent::Missed { count, reason, .. } => {
                format!("missed {count} trigger{}: {reason}", if *count == 1 { "" } else { "s" })
            }
        };
        let trigger = match &event {
            NotificationEvent::Ended { trigger, .. } => Some(trigger),
            NotificationEvent::Missed { .. } => None,
        };
        self.pings.enqueue(job, trigger, PingKind::Failure, &reason);
        self.notify(job, target, event);
    }

    /// Queues the alert that a job is overdue or has succeeded again. The alert is also logged, so this applies to jobs
    /// without commands too. If several hosts queue the same alert, only one sends it.
    pub fn notify_overdue(&self, job: &Arc<Job>, silence: Silence, due: SilenceAlert) {
        self.enqueue(job, Subject::Overdue { silence: Box::new(silence), due });
    }

    pub(super) fn notify_result(&self, job: &Arc<Job>, trigger: &Trigger, result: &RunResult) {
        let (state, reason) = (result.state, result.reason.clone());
        self.notify(job, &trigger.target, NotificationEvent::Ended { trigger: trigger.clone(), state, reason });
    }

    /// Returns false if the job has no `ping_url`.
    pub(super) fn ping_start(&self, job: &Job, trigger: &Trigger) -> bool {
        self.pings.enqueue(job, Some(trigger), PingKind::Start, "");
        ping_url(job).is_some()
    }

    /// A cancelled run pings as a failure, because it has not done its work either.
    pub(super) fn ping_result(&self, job: &Job, trigger: &Trigger, result: &RunResult) {
        let kind = if result.state == RunState::Succeeded { PingKind::Success } else { PingKind::Failure };
        let body = [&result.output_tail, &result.reason].map(|text| text.as_deref().unwrap_or_default()).concat();
        self.pings.enqueue(job, Some(trigger), kind, &body);
    }

    fn enqueue(&self, job: &Arc<Job>, subject: Subject) {
        match self.queues.enqueue(&job.name, (job.clone(), subject)) {
            Enqueued::Accepted => {}
            Enqueued::DroppedOldest => events::notice_dropped(&job.name),
            Enqueued::Closed => events::notice_failed(&job.name, "the daemon is shutting down"),
        }
    }

    /// Returns whether any notification is queued or being delivered.
    pub fn has_pending_notifications(&self) -> bool {
        self.queues.is_busy()
    }

    /// Returns whether any ping is queued or being sent.
    pub fn has_pending_pings(&self) -> bool {
        self.pings.queues.is_busy()
    }

    /// Closes the queues and waits until they are empty, for shutdown. Dropping the future abandons what is left.
    pub async fn finish(&self) {
        self.queues.finish().await;
        self.pings.queues.finish().await;
    }
}
