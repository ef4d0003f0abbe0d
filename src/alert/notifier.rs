//! Takes the events of runs: it queues their pings, and wakes whatever turns them into notifications.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::deliver::CommandRunner;
use super::deliver::direct::{DirectWorker, Subject};
use super::deliver::job_queues::{Enqueued, JobQueues};
use super::deliver::ping::{PingKind, Pings, ping_url};
use super::detect::report::Reporter;
use crate::events;
use crate::fleet::HostName;
use crate::job::{Job, JobName, TypedJob};
use crate::store::{Extensions, RunResult, SharedStore, Silence, SilenceAlert};
use crate::text::tail::plain_tail;
use crate::trigger::{MissedReason, RunState, Target, TerminationSignal, Trigger};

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
///
/// For a job whose [`env`](Job::env) cannot be decoded, it sends nothing and logs that the notification has failed.
#[derive(Clone, Debug)]
pub struct Notifier {
    queues: Arc<JobQueues<DirectWorker>>,
    pings: Arc<Pings>,
    reporter: Reporter,
    pub(super) commands: Arc<dyn CommandRunner>,
    /// Set if the database queues the outcomes.
    outbox: Option<Arc<OutboxSignal>>,
}

/// Tells the daemon that the outbox has new rows.
#[derive(Debug, Default)]
pub(crate) struct OutboxSignal {
    pub wakeup: Notify,
    /// The definition of each job's last run here, in case a reload removed the job while it was running.
    pub last_definitions: Mutex<HashMap<JobName, Arc<TypedJob>>>,
    /// The jobs whose outcomes the database is known to queue.
    pub subscribed: Mutex<HashSet<JobName>>,
    /// The outcomes of other jobs, which the daemon has to queue itself. A run can end before its job is registered,
    /// for example while an upgraded daemon is migrating the schema.
    pub unqueued: Mutex<Vec<(JobName, Target, NotificationEvent)>>,
}

impl Notifier {
    pub(crate) fn with_commands(host: HostName, store: SharedStore, commands: Arc<dyn CommandRunner>) -> Self {
        let pings = Arc::new(Pings::new());
        let reporter = Reporter { store, pings: pings.clone() };
        let queues = Arc::new(JobQueues::new(DirectWorker::new(host, reporter.clone(), commands.clone())));
        Self { queues, pings, reporter, commands, outbox: None }
    }

    /// Leaves outcomes to the outbox, if the store has one. The caller must then subscribe the jobs and serve it.
    pub(crate) fn with_outbox(self) -> Self {
        Self { outbox: Extensions::of(&self.reporter.store).has_outbox().then(Arc::default), ..self }
    }

    pub(crate) fn outbox_signal(&self) -> Option<&OutboxSignal> {
        self.outbox.as_deref()
    }

    pub(crate) fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    /// Tells this daemon that the outbox has new rows.
    pub(crate) fn wake_outbox(&self) {
        self.outbox_signal().inspect(|signal| signal.wakeup.notify_one());
    }

    /// Handles an event if the job has notifications. The events of one job are handled in order.
    pub fn notify(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
        if let Some(job) = decode(job) {
            self.notify_typed(&job, target, event);
        }
    }

    fn notify_typed(&self, job: &Arc<TypedJob>, target: &Target, event: NotificationEvent) {
        match &self.outbox {
            // An earlier definition may still be subscribed, and the daemon then has to drop the outcome.
            Some(outbox) if !job.has_alerts() => {
                if !matches!(event, NotificationEvent::Ended { state: RunState::Succeeded, .. }) {
                    outbox.wakeup.notify_one();
                }
            }
            None if !job.has_alerts() => {}
            Some(outbox) => {
                outbox.last_definitions.lock().insert(job.name.clone(), job.clone());
                if !outbox.subscribed.lock().contains(&job.name) {
                    outbox.unqueued.lock().push((job.name.clone(), target.clone(), event));
                }
                outbox.wakeup.notify_one();
            }
            None => self.enqueue(job, Subject::Event { target: target.clone(), event }),
        }
    }

    /// Like [`Self::notify`], but also sends a failure ping. Use it for a lost or missed trigger that this host has
    /// detected, because no supervisor sends the ping in that case.
    pub fn notify_detected_failure(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
        if let Some(job) = decode(job) {
            self.notify_detected_failure_typed(&job, target, event);
        }
    }

    pub(crate) fn notify_detected_failure_typed(&self, job: &Arc<TypedJob>, target: &Target, event: NotificationEvent) {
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
        self.notify_typed(job, target, event);
    }

    /// Queues the alert that a job is overdue or has succeeded again. The alert is also logged, so this applies to jobs
    /// without commands too. If several hosts queue the same alert, only one sends it.
    pub fn notify_overdue(&self, job: &Arc<Job>, silence: Silence, due: SilenceAlert) {
        if let Some(job) = decode(job) {
            self.notify_overdue_typed(&job, silence, due);
        }
    }

    pub(crate) fn notify_overdue_typed(&self, job: &Arc<TypedJob>, silence: Silence, due: SilenceAlert) {
        self.enqueue(job, Subject::Overdue { silence: Box::new(silence), due });
    }

    pub(crate) fn notify_result(&self, job: &Arc<TypedJob>, trigger: &Trigger, result: &RunResult) {
        let (state, reason) = (result.state, result.reason.clone());
        self.notify_typed(job, &trigger.target, NotificationEvent::Ended { trigger: trigger.clone(), state, reason });
    }

    /// Returns false if the job has no `ping_url`.
    pub(crate) fn ping_start(&self, job: &Job, trigger: &Trigger) -> bool {
        self.pings.enqueue(job, Some(trigger), PingKind::Start, "");
        ping_url(job).is_some()
    }

    pub(crate) fn ping_result(&self, job: &TypedJob, trigger: &Trigger, result: &RunResult) {
        self.ping_with_output(job, trigger, result, result.output_tail.as_deref().filter(|_| !job.withholds_output()));
    }

    /// A cancelled run pings as a failure, because it has not done its work either. A declined one has no outcome.
    pub(crate) fn ping_with_output(&self, job: &Job, trigger: &Trigger, result: &RunResult, output: Option<&str>) {
        let kind = match result.state {
            RunState::Succeeded => PingKind::Success,
            RunState::Skipped => return,
            _ => PingKind::Failure,
        };
        let signal = result.signal.map(|signal| format!("killed by {}", TerminationSignal(signal)));
        let cause = result.reason.clone().or(signal);
        let body = [output.map(plain_tail), cause].map(Option::unwrap_or_default).concat();
        self.pings.enqueue(job, Some(trigger), kind, &body);
    }

    fn enqueue(&self, job: &Arc<TypedJob>, subject: Subject) {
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

fn decode(job: &Arc<Job>) -> Option<Arc<TypedJob>> {
    let decoded = TypedJob::decode(job.clone()).map(Arc::new);
    decoded.inspect_err(|error| events::notice_failed(&job.name, &error.to_string())).ok()
}
