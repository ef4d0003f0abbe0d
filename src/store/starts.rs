//! The port for triggers by hand: what somebody asks of whichever host may run a job.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{Cancel, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::{Job, JobName, RunOn};
use crate::lock::Resource;
use crate::trigger::{MissedReason, Origin, Particulars, RerunOf, RunId, Target, Trigger};

/// A wish that a job run now, or at an instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartWish {
    /// Its name. Sent again with the same one, it is the same wish.
    pub request: Uuid,
    /// Which job.
    pub job: JobName,
    /// On which host; `None` for any that may.
    pub host: Option<HostName>,
    /// Who wants it, for people.
    pub by: String,
    /// Why, in their words.
    pub reason: Option<String>,
    /// Whether a pause is no reason not to.
    pub even_if_paused: bool,
    /// When; `None` for now.
    pub at: Option<DateTime<Utc>>,
    /// What else it says.
    pub particulars: Particulars,
}

/// A wish that no host has answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenStart {
    /// Its name.
    pub request: Uuid,
    /// Which job; text, for it may be of another version that takes names that this one refuses.
    pub job: String,
    /// On which host; `None` for any that may.
    pub host: Option<HostName>,
    /// When it was made, by the database's clock.
    pub made_at: DateTime<Utc>,
    /// The instant of its trigger: the same, unless it asked for a later one.
    pub at: DateTime<Utc>,
    /// Who wants it.
    pub by: String,
    /// Why.
    pub reason: Option<String>,
    /// What else it says.
    pub particulars: Particulars,
}

/// A wish that comes to nothing.
#[derive(Clone, Debug)]
pub struct MissedStart {
    /// Its name.
    pub request: Uuid,
    /// The trigger that it was.
    pub trigger: Trigger,
    /// The name of its row in the history.
    pub run: RunId,
    /// Why.
    pub reason: MissedReason,
    /// What it would have locked.
    pub resource: Resource,
    /// How long it might have waited for a host.
    pub start_deadline: Duration,
}

/// A wish that somebody takes back before any host has answered it.
#[derive(Clone, Debug)]
pub struct CancelledStart {
    /// Its name.
    pub request: Uuid,
    /// For whom it was.
    pub target: Target,
    /// The name of its row in the history.
    pub run: RunId,
    /// What it would have locked.
    pub resource: Resource,
    /// Who takes it back, and why.
    pub cancel: Cancel,
}

/// Who asked for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartedBy {
    /// Who.
    pub by: String,
    /// Why.
    pub reason: Option<String>,
    /// What else they said.
    pub particulars: Particulars,
}

impl StartedBy {
    /// `anna@laptop: the table was empty`
    pub fn in_words(&self) -> String {
        match &self.reason {
            Some(reason) => format!("{}: {reason}", self.by),
            None => self.by.clone(),
        }
    }
}

/// Triggers by hand in the shared tables. Each is one trigger, told apart by its request's name; whichever
/// host claims it first has it, as with any other. An open request asks for nothing but a claim: what a host
/// that died had claimed is found so by the next, and nothing is run twice.
#[async_trait]
pub trait Starts: Send + Sync {
    /// Asks for a job to be run, and says the instant of its trigger: now, by the database's clock, or what is
    /// wished for if that is later.
    ///
    /// # Errors
    /// [`StoreError`]; asking again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been asked.
    async fn request_start(&self, wish: &StartWish) -> Result<DateTime<Utc>, StoreError>;

    /// What no host has answered, also what is not due yet, by their instants, at most 1,000: one statement that
    /// reads.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn open_starts(&self) -> Result<Vec<OpenStart>, StoreError>;

    /// Closes a request that nobody is to claim any more, and records its trigger as missed. `Ok(false)`:
    /// it was closed before, or its trigger has a run.
    ///
    /// # Errors
    /// [`StoreError`]; closing again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn miss_start(&self, missed: &MissedStart, by: InstanceId) -> Result<bool, StoreError>;

    /// Closes a request that somebody takes back, and records its trigger as cancelled. `Ok(false)`: it was closed
    /// before, or its trigger has a run.
    ///
    /// # Errors
    /// [`StoreError`]; closing again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn cancel_start(&self, cancelled: &CancelledStart) -> Result<bool, StoreError>;

    /// The newest attempt at a request's trigger; `None` while no host has claimed it.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn run_of_start(&self, job: &JobName, at: DateTime<Utc>, request: Uuid) -> Result<Option<RunId>, StoreError>;

    /// Who asked for a trigger; `None` if nobody did, or that is forgotten.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn started_by(&self, origin: &Origin) -> Result<Option<StartedBy>, StoreError>;
}

impl OpenStart {
    /// For whom it is, as its job says.
    pub fn target(&self, job: Option<&Job>) -> Target {
        match (&self.host, job) {
            (Some(host), Some(job)) if job.placement.run_on == RunOn::Every => Target::of_host(host),
            _ => Target::fleet(),
        }
    }

    /// What it locks, as its job says.
    pub fn resource(&self, name: &JobName, job: Option<&Job>) -> Resource {
        match (&self.host, job) {
            (Some(host), Some(job)) if job.placement.run_on == RunOn::Every => job.resource.on_host(host),
            (_, Some(job)) => job.resource.clone(),
            (_, None) => name.own_lock(),
        }
    }

    /// The trigger that it is, for a target.
    pub fn trigger(&self, job: &JobName, target: Target) -> Trigger {
        let origin = Origin::from_column(self.request.to_string());
        Trigger { job: job.clone(), scheduled_at: self.at, target, origin }
    }
}

/// The parameters of a request's column: an object of texts.
pub(super) fn parameters_json(particulars: &Particulars) -> String {
    serde_json::json!(particulars.parameters).to_string()
}

/// What the columns of a request say. `rerun_of` is a run, told as if it were due `rerun_at`.
pub(super) fn particulars(
    parameters: Option<&str>,
    rerun_of: Option<RunId>,
    rerun_at: Option<DateTime<Utc>>,
) -> Result<Particulars, StoreError> {
    let malformed = |error: serde_json::Error| StoreError::Malformed {
        operation: "decode a request",
        what: format!("request parameters: {error}"),
    };
    let rerun_of = rerun_of.zip(rerun_at).map(|(run, scheduled_at)| RerunOf { run, scheduled_at });
    let parameters = parameters.map(serde_json::from_str).transpose().map_err(malformed)?.unwrap_or_default();
    Ok(Particulars { rerun_of, parameters })
}

/// The host of a column.
pub(super) fn host(name: Option<String>) -> Result<Option<HostName>, StoreError> {
    let malformed = |error: crate::fleet::InvalidHostName| StoreError::Malformed {
        operation: "decode a request",
        what: error.to_string(),
    };
    name.map(|name| HostName::new(name).map_err(malformed)).transpose()
}
