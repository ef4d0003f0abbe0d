//! The latest alert of each open incident, for each of its destinations.
//!
//! The rows tell what to repeat, what a mute has held back, and who needs the recovery. They do not decide whether a job
//! has a problem: `notices` and `silences` do.
//!
//! A row is changed in the transaction that queues its notification, and only if it still has the alert that the caller
//! read. So one host sends each reminder, and none follows the recovery.

mod queries;

use std::time::Duration;

use super::Destination;
use crate::trigger::Target;

/// A row of `incidents`, without its payload.
#[derive(Clone, Debug)]
pub struct IncidentRow {
    pub name: String,
    pub destination: Destination,
    pub job: String,
    pub target: Target,
    /// The ID of the latest alert or reminder.
    pub alert_id: String,
    /// `recovery` if only that remains to be queued. Empty if release 0.3.0 wrote the row.
    pub event: String,
    /// The time since the alert was raised.
    pub age: Duration,
    /// The time since the last alert or reminder, or `None` if a mute has held back all of them.
    pub since_sent: Option<Duration>,
    /// Whether the alert waits for the end of a mute.
    pub is_held: bool,
    /// Whether the latest alert or reminder is still in the outbox.
    pub is_undelivered: bool,
    pub is_muted: bool,
    pub is_paused: bool,
    /// The times since the job's last mute and pause ended.
    pub since_mute: Option<Duration>,
    pub since_pause: Option<Duration>,
    /// Whether the problem is a state that still holds: any of the cluster, a late or overdue job, a run that has not
    /// ended, or an `on_stop` that is still owed.
    pub is_lasting: bool,
    pub cause: Cause,
}

/// The state of the problem behind an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Persists,
    /// A host is reporting a change, or was interrupted while it did.
    Changing,
    /// The job was overdue, and its timer has been deleted.
    Unwatched,
    Over,
}

/// A reported problem of a job that has no rows, because an earlier release reported it or it had no destination.
#[derive(Clone, Debug)]
pub struct Unrecorded {
    pub job: String,
    pub target: Target,
    pub event: String,
}
