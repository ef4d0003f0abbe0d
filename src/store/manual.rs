//! Requests for manual triggers.

use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::rows::{self, Row, column};
use super::{Cancel, Database, Store, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::{Job, JobName, RunOn};
use crate::lock::Resource;
use crate::trigger::{ManualDetails, MissedReason, Origin, RerunOf, RunId, Target, Trigger};

/// A request to run a job now or at a given time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualRequest {
    /// The request's ID. A request with the same ID is treated as a repetition.
    pub request: Uuid,
    /// The job to run.
    pub job: JobName,
    /// The host to run it on. `None` allows any eligible host.
    pub host: Option<HostName>,
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// Whether to run the job even if it is paused.
    pub even_if_paused: bool,
    /// When to run the job. `None` means now.
    pub at: Option<DateTime<Utc>>,
    /// The parameters and the run to repeat.
    pub manual: ManualDetails,
}

/// A stored request for a manual trigger that has not been closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenStart {
    /// The request's ID.
    pub request: Uuid,
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// The host to run it on. `None` allows any eligible host.
    pub host: Option<HostName>,
    /// When the request was made, by the database's clock.
    pub made_at: DateTime<Utc>,
    /// The trigger's scheduled time: `made_at`, unless a later time was requested.
    pub at: DateTime<Utc>,
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// The parameters and the run to repeat.
    pub manual: ManualDetails,
}

/// A manual trigger to record as missed.
#[derive(Clone, Debug)]
pub struct MissedStart {
    /// The request's ID.
    pub request: Uuid,
    /// The request's trigger.
    pub trigger: Trigger,
    /// The ID for the run that records the miss.
    pub run: RunId,
    /// Why the trigger was missed.
    pub reason: MissedReason,
    /// The lock that the run would have needed.
    pub resource: Resource,
    /// How long the trigger was allowed to wait for a host.
    pub start_deadline: Duration,
}

/// A manual trigger to cancel before any host has claimed it.
#[derive(Clone, Debug)]
pub struct CancelledStart {
    /// The request's ID.
    pub request: Uuid,
    /// The trigger's target.
    pub target: Target,
    /// The ID for the run that records the cancellation.
    pub run: RunId,
    /// The lock that the run would have needed.
    pub resource: Resource,
    /// Who cancelled it, and why.
    pub cancel: Cancel,
}

/// Who requested a manual trigger, and with which inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartedBy {
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// The parameters and the run to repeat.
    pub manual: ManualDetails,
}

impl StartedBy {
    /// Describes the request for a message: `anna@laptop: the table was empty`.
    pub fn describe(&self) -> String {
        match &self.reason {
            Some(reason) => format!("{}: {reason}", self.by),
            None => self.by.clone(),
        }
    }
}

/// Manual triggers.
///
/// Each request is one trigger whose [`Origin`] is the request's ID, and the first host to claim it runs it. If that
/// host dies before closing the request, the next host's claim finds the existing run, so the job does not run twice.
impl Store {
    /// Stores a request and returns its trigger's scheduled time: the database's current time, or the requested time if
    /// that is later. Idempotent.
    pub async fn request_start(&self, request: &ManualRequest) -> Result<DateTime<Utc>, StoreError> {
        on_database!(self.request_start(request))
    }

    /// Returns up to 1,000 open requests, including those not yet due, ordered by scheduled time.
    pub async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError> {
        on_database!(self.open_starts())
    }

    /// Closes a request and records its trigger as missed. Returns `false` if it was already closed or has a run.
    pub async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError> {
        on_database!(self.miss_start(missed, by))
    }

    /// Closes a request and records its trigger as cancelled. Returns `false` if it was already closed or has a run.
    pub async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError> {
        on_database!(self.cancel_start(cancelled))
    }

    /// Returns the latest attempt at a request's trigger, or `None` if no host has claimed it.
    pub async fn run_of_start(
        &self,
        job: &JobName,
        at: DateTime<Utc>,
        request: Uuid,
    ) -> Result<Option<RunId>, StoreError> {
        on_database!(self.run_of_start(job, at, request))
    }

    /// Returns who requested a trigger, or `None` if it was not manual or the request has been pruned.
    pub async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError> {
        on_database!(self.started_by(origin))
    }
}

/// A request for a manual trigger, open or closed.
#[derive(Clone, Debug)]
pub struct StoredStart {
    pub(crate) start: OpenStart,
    pub(crate) is_closed: bool,
    /// The text that was passed to [`Store::request_starts_once`].
    pub(crate) receipt: Option<String>,
}

impl Store {
    /// Stores `first` with `receipt`, and a copy of it for each ID and host in `others`, in one transaction. Returns
    /// their scheduled time. If a request with the ID of `first` exists, stores nothing and returns `None`.
    ///
    /// A request with a receipt is not pruned within 24 hours.
    pub async fn request_starts_once(
        &self,
        first: &ManualRequest,
        others: &[(Uuid, Option<HostName>)],
        receipt: &str,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        on_database!(self.request_starts_once(first, others, receipt))
    }

    /// Returns a request, or `None` if it does not exist or has been pruned.
    pub async fn stored_start(&self, request: Uuid) -> Result<Option<StoredStart>, StoreError> {
        on_database!(self.stored_start(request))
    }

    /// Waits until there may be a new request. Never completes on PostgreSQL, which has a [`Listener`](super::Listener)
    /// for this. A wake-up can be lost, so the caller must also poll. Cancel safe.
    pub async fn requested(&self) {
        match &self.0 {
            Database::Postgres(_) => std::future::pending().await,
            Database::Sqlite(db) => db.requested().await,
        }
    }
}

pub(super) fn stored_start(row: &impl Row) -> Result<StoredStart, StoreError> {
    let is_closed = !row.is_null("done_at")?;
    Ok(StoredStart { start: rows::open_start(row)?, is_closed, receipt: column(row, "receipt")? })
}

impl OpenStart {
    /// Returns the trigger's target. `job` is the job's definition, if the caller has it.
    pub fn target(&self, job: Option<&Job>) -> Target {
        match (&self.host, job) {
            (Some(host), Some(job)) if job.placement.run_on == RunOn::Every => Target::of_host(host),
            _ => Target::fleet(),
        }
    }

    /// Returns the lock that the run needs. Without a definition, assumes the job's default lock.
    pub(crate) fn resource(&self, name: &JobName, job: Option<&Job>) -> Resource {
        match (&self.host, job) {
            (Some(host), Some(job)) => job.resource_on(host),
            (None, Some(job)) => job.resource.clone(),
            (_, None) => name.own_lock(),
        }
    }

    /// Returns the request's trigger for `target`.
    pub fn trigger(&self, job: &JobName, target: Target) -> Trigger {
        let origin = Origin::from_column(self.request.to_string());
        Trigger { job: job.clone(), scheduled_at: self.at, target, origin }
    }
}

/// Encodes the parameters as a JSON object of strings.
pub(super) fn parameters_json(details: &ManualDetails) -> String {
    serde_json::json!(details.parameters).to_string()
}

/// Decodes the details from a request's columns. `rerun_at` is the scheduled time of the run `rerun_of`.
pub(super) fn manual(
    parameters: Option<&str>,
    rerun_of: Option<RunId>,
    rerun_at: Option<DateTime<Utc>>,
) -> Result<ManualDetails, StoreError> {
    let malformed = |error: serde_json::Error| StoreError::Malformed {
        operation: "decode a request",
        what: format!("request parameters: {error}"),
    };
    let rerun_of = rerun_of.zip(rerun_at).map(|(run, scheduled_at)| RerunOf { run, scheduled_at });
    let parameters = parameters.map(serde_json::from_str).transpose().map_err(malformed)?.unwrap_or_default();
    Ok(ManualDetails { rerun_of, parameters })
}

/// Decodes a request's host column.
pub(super) fn host(name: Option<String>) -> Result<Option<HostName>, StoreError> {
    let malformed = |error: crate::fleet::InvalidHostName| StoreError::Malformed {
        operation: "decode a request",
        what: error.to_string(),
    };
    name.map(|name| HostName::new(name).map_err(malformed)).transpose()
}
