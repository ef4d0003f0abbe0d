//! The latest alert of each open incident, for each of its destinations.
//!
//! The rows tell what to repeat, what a mute has held back, and who needs the recovery. They do not decide whether a job
//! has a problem: `notices` and `silences` do, because earlier releases maintain only those.
//!
//! A row is changed in the transaction that queues its notification, and only if it still has the alert that the caller
//! read. So one host sends each reminder, and none follows the recovery.

mod queries;

use std::time::Duration;

use async_trait::async_trait;

use super::{Destination, NewNotification};
use crate::fleet::HostName;
use crate::store::StoreError;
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

/// Every method is safe to repeat. `is_wanted` is false for a destination that does not select the alert's event. It has
/// a row nevertheless, because it may select the recovery.
#[async_trait]
pub trait Incidents: Send + Sync {
    /// Records a job's alert, and queues it unless `is_held`.
    async fn raise(
        &self,
        name: &str,
        alert: &NewNotification<'_>,
        is_wanted: bool,
        is_held: bool,
    ) -> Result<(), StoreError>;

    /// Like [`Self::adopt`], unless the problem is no longer reported because another host has closed its incident.
    async fn adopt_reported(&self, name: &str, alert: &NewNotification<'_>) -> Result<(), StoreError>;

    /// Records an alert without queueing it, unless the destination has a row.
    async fn adopt(&self, name: &str, alert: &NewNotification<'_>) -> Result<(), StoreError>;

    /// Replaces the payload that a reminder would repeat, if the row has an alert of the same event.
    async fn update_facts(&self, name: &str, alert: &NewNotification<'_>) -> Result<(), StoreError>;

    /// Queues a reminder or a held alert. A reminder is left out while the previous alert is undelivered.
    async fn resend(&self, row: &IncidentRow, alert: &NewNotification<'_>, is_wanted: bool) -> Result<(), StoreError>;

    /// Replaces the alert with its recovery, for a host that has the destination to queue.
    async fn defer_recovery(&self, row: &IncidentRow, recovery: &NewNotification<'_>) -> Result<(), StoreError>;

    /// Deletes the row and queues a last notification. Returns `false` if the row has changed.
    async fn settle(&self, row: &IncidentRow, last: &NewNotification<'_>, is_wanted: bool) -> Result<bool, StoreError>;

    /// Returns the rows of one incident, or of all.
    async fn incident_rows(&self, name: Option<&str>) -> Result<Vec<IncidentRow>, StoreError>;

    /// Returns the rows of several incidents.
    async fn rows_of_incidents(&self, names: &[&str]) -> Result<Vec<IncidentRow>, StoreError>;

    /// Has every success of the job queued for as long as it has an incident.
    async fn await_success(&self, job: &str) -> Result<(), StoreError>;

    /// Returns `None` if the destination does not select the alert, or the row has changed.
    async fn incident_payload(&self, row: &IncidentRow) -> Result<Option<String>, StoreError>;

    async fn unrecorded_incidents(&self) -> Result<Vec<Unrecorded>, StoreError>;

    /// Forgets that a job's problem was reported, so that the next one is reported again.
    async fn reset_reported(&self, job: &str, target: &Target) -> Result<(), StoreError>;

    /// Returns those of the jobs that a live daemon has.
    async fn loaded_among(&self, jobs: &[&str]) -> Result<Vec<String>, StoreError>;

    /// Records the digest of the host's jobs, or `None` if an invalid file may hide some.
    async fn set_complete_digest(&self, host: &HostName, digest: Option<&str>) -> Result<(), StoreError>;

    /// Returns the hosts whose files may have more jobs than they registered. That includes those of earlier releases.
    async fn incomplete_hosts(&self) -> Result<Vec<String>, StoreError>;
}
