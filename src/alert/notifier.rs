//! Takes the events of runs: it queues their pings, and wakes whatever turns them into notifications.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::deliver::CommandRunner;
use super::deliver::ping::{PingKind, Pings, ping_url};
use super::detect::report::Reporter;
use crate::job::{Job, JobName};
use crate::store::{RunResult, Store};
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

/// Sends pings in the background, and wakes the outbox. Dropping its last clone cancels pending pings.
#[derive(Clone, Debug)]
pub struct Notifier {
    pings: Arc<Pings>,
    reporter: Reporter,
    pub(super) commands: Arc<dyn CommandRunner>,
    outbox: Arc<OutboxSignal>,
}

/// Tells the daemon that the outbox has new rows.
#[derive(Debug, Default)]
pub(crate) struct OutboxSignal {
    pub wakeup: Notify,
    /// The definition of each job's last run here, in case a reload removed the job while it was running.
    pub last_definitions: Mutex<HashMap<JobName, Arc<Job>>>,
    /// The jobs whose outcomes the database is known to queue.
    pub subscribed: Mutex<HashSet<JobName>>,
    /// The outcomes of other jobs, which the daemon has to queue itself. A run can end before its job is registered.
    pub unqueued: Mutex<Vec<(JobName, Target, NotificationEvent)>>,
}

impl Notifier {
    /// The caller must subscribe the jobs to the outbox and serve it.
    pub(crate) fn new(store: Store, commands: Arc<dyn CommandRunner>) -> Self {
        let pings = Arc::new(Pings::new());
        let reporter = Reporter { store, pings: pings.clone() };
        Self { pings, reporter, commands, outbox: Arc::default() }
    }

    pub(crate) fn outbox_signal(&self) -> &OutboxSignal {
        &self.outbox
    }

    pub(crate) fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    /// Tells this daemon that the outbox has new rows.
    pub(crate) fn wake_outbox(&self) {
        self.outbox.wakeup.notify_one();
    }

    fn notify(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
        if job.has_alerts() {
            self.outbox.last_definitions.lock().insert(job.name.clone(), job.clone());
            if !self.outbox.subscribed.lock().contains(&job.name) {
                self.outbox.unqueued.lock().push((job.name.clone(), target.clone(), event));
            }
            self.wake_outbox();
        } else if !matches!(event, NotificationEvent::Ended { state: RunState::Succeeded, .. }) {
            // An earlier definition may still be subscribed, and the daemon then has to drop the outcome.
            self.wake_outbox();
        }
    }

    /// Also sends a failure ping, which no supervisor sends for a lost or missed trigger.
    pub(crate) fn notify_detected_failure(&self, job: &Arc<Job>, target: &Target, event: NotificationEvent) {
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

    pub(crate) fn notify_result(&self, job: &Arc<Job>, trigger: &Trigger, result: &RunResult) {
        let (state, reason) = (result.state, result.reason.clone());
        self.notify(job, &trigger.target, NotificationEvent::Ended { trigger: trigger.clone(), state, reason });
    }

    /// Returns false if the job has no `ping_url`.
    pub(crate) fn ping_start(&self, job: &Job, trigger: &Trigger) -> bool {
        self.pings.enqueue(job, Some(trigger), PingKind::Start, "");
        ping_url(job).is_some()
    }

    pub(crate) fn ping_result(&self, job: &Job, trigger: &Trigger, result: &RunResult) {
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

    /// Returns whether any ping is queued or being sent.
    pub(crate) fn has_pending_pings(&self) -> bool {
        self.pings.queues.is_busy()
    }

    /// Waits for the pending pings, for shutdown. Dropping the future abandons what is left.
    pub async fn finish(&self) {
        self.pings.queues.finish().await;
    }
}
