//! The rows that hold outcomes, in the form in which the database triggers write them.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::alert::notifier::{NotificationEvent, OutboxSignal};
use crate::job::JobName;
use crate::store::outbox::{Destination, NewNotification, QueueHead};
use crate::store::watches::Subject;
use crate::store::{Store, StoreError};
use crate::trigger::{MissedReason, Origin, RunState, Trigger};

/// The payload of the row that is queued when a job has succeeded since its overdue alert.
pub(crate) const ENDS_OVERDUE: &str = r#"{"ends_overdue":true}"#;

/// The payload of the row that asks a host with the job to report that it is overdue or late, if it still is.
pub(crate) const CHECK: &str = r#"{"check":true}"#;

/// Queues a [`CHECK`] behind the job's outcomes, unless one is waiting.
pub(crate) async fn queue_check(outbox: &Store, Subject { job, target }: &Subject) -> Result<(), StoreError> {
    let (id, destination) = (&format!("check/{job}/{}", target.as_str()), &Destination::Undecided);
    outbox
        .queue_notification(&NewNotification {
            id,
            job,
            target,
            destination,
            event: "check",
            payload: CHECK,
            host: None,
        })
        .await
}

/// Queues an [`ENDS_OVERDUE`] behind the job's outcomes, whose own recovery may make it redundant.
pub(crate) async fn queue_end(outbox: &Store, Subject { job, target }: &Subject) -> Result<(), StoreError> {
    let (id, destination) = (&format!("end/{job}/{}", target.as_str()), &Destination::Undecided);
    let (event, payload) = (RunState::Succeeded.as_str(), ENDS_OVERDUE);
    outbox.queue_notification(&NewNotification { id, job, target, destination, event, payload, host: None }).await
}

/// A run has `origin`, and a missed range has `from` and `count`.
#[derive(Default, Serialize, Deserialize)]
struct Stored {
    at: DateTime<Utc>,
    reason: Option<String>,
    origin: Option<String>,
    from: Option<DateTime<Utc>>,
    count: Option<u64>,
}

/// Returns `None` for a state or reason that this version does not know.
pub(crate) fn parse_outcome(job: &JobName, head: &QueueHead, stored: &str) -> Option<NotificationEvent> {
    let Stored { at, reason, origin, from, count } = serde_json::from_str(stored).ok()?;
    Some(match origin.map(Origin::from_column) {
        Some(origin) => {
            let trigger = Trigger { job: job.clone(), scheduled_at: at, target: head.target.clone(), origin };
            NotificationEvent::Ended { trigger, state: RunState::from_column(&head.event)?, reason }
        }
        None => NotificationEvent::Missed {
            from: from?,
            to: at,
            count: count?,
            reason: MissedReason::from_column(&reason?)?,
        },
    })
}

/// Queues the outcomes that the database may not have queued. Cancel safe.
pub(crate) async fn queue_unqueued(outbox: &Store, signal: &OutboxSignal) -> Result<(), StoreError> {
    loop {
        let Some((job, target, event)) = signal.unqueued.lock().first().cloned() else { return Ok(()) };
        let stored = match event {
            NotificationEvent::Ended { trigger, .. } => Stored {
                at: trigger.scheduled_at,
                origin: Some(trigger.origin.as_str().to_owned()),
                ..Stored::default()
            },
            NotificationEvent::Missed { from, to, count, reason } => Stored {
                at: to,
                reason: Some(reason.as_str().to_owned()),
                origin: None,
                from: Some(from),
                count: Some(count),
            },
        };
        let (id, payload) = (&Uuid::now_v7().to_string(), &serde_json::json!(stored).to_string());
        // Failures and recoveries are decided from the history, whatever this state is, and are reported only once.
        // The state `succeeded` would also cause a `success` notification, possibly a second one.
        let (job, target, event) = (job.as_str(), &target, RunState::Failed.as_str());
        let destination = &Destination::Undecided;
        outbox
            .queue_notification(&NewNotification { id, job, target, destination, event, payload, host: None })
            .await?;
        signal.unqueued.lock().remove(0);
    }
}
