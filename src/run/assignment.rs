//! The description of a run that this host has claimed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::RunIdentity;
use crate::clock::BootInstant;
use crate::events::RunLabel;
use crate::fleet::HostName;
use crate::job::{Job, OutputPlaceholders, OutputTo};
use crate::lease::{Lease, LeaseTerms, RenewerHandle};
use crate::lock::{FencingToken, Owner, Resource};
use crate::store::cleanups::Cleanup;
use crate::store::{DownstreamJob, RunKey};
use crate::trigger::waiting::later;
use crate::trigger::{Cause, ManualDetails, RunId, Trigger, TriggerKind, WaitPolicy};

/// A run that this host has been granted. Serialized as part of the handover state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    /// The run ID.
    pub run: RunId,
    /// The job definition at the time of the trigger.
    #[serde(serialize_with = "serialize_job", deserialize_with = "deserialize_job")]
    pub job: Arc<Job>,
    /// The trigger that the run belongs to.
    pub trigger: Trigger,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// What caused the run.
    pub kind: TriggerKind,
    /// The lock owner generated for the run.
    pub owner: Owner,
    /// The name of the lock.
    pub resource: Resource,
    /// How many of the attempts up to and including this one were retries.
    pub retries: u32,
    /// The details of a manual trigger, such as its parameters.
    pub manual: ManualDetails,
    /// The downstream jobs to queue if the run succeeds.
    pub downstream: Vec<DownstreamJob>,
    /// A perishable run is requeued instead of started after this time, so that the waiting policy decides on it.
    #[serde(skip)]
    pub start_by: Option<DateTime<Utc>>,
}

impl Assignment {
    /// Returns the downstream jobs, each with a new run ID. IDs sort by time, so call this when the run has ended.
    pub(super) fn new_downstream_runs(&self) -> Vec<DownstreamJob> {
        self.downstream.iter().map(|job| DownstreamJob { run: RunId::generate(), ..job.clone() }).collect()
    }

    /// Returns the key with which this host proves to the database that it owns the run.
    pub(super) fn key(&self, token: FencingToken) -> RunKey {
        RunKey { run: self.run, owner: self.owner.clone(), resource: self.resource.clone(), token }
    }

    pub(super) async fn start_renewing(
        &self,
        renewer: &RenewerHandle,
        token: FencingToken,
        until: BootInstant,
    ) -> Lease {
        let terms = LeaseTerms {
            resource: self.resource.clone(),
            owner: self.owner.clone(),
            timing: self.job.timing,
            on_lost: self.job.on_lease_lost,
        };
        renewer.start_renewing_for(Some(self.job.name.clone()), token, until, terms).await
    }

    /// Returns the earliest time at which the job may start.
    pub(super) fn due_at(&self) -> DateTime<Utc> {
        let is_scheduled = self.kind == TriggerKind::Schedule;
        self.trigger.scheduled_at + if is_scheduled { self.job.start_delay } else { Duration::ZERO }
    }

    /// Returns how late the run started, not counting the job's start delay. A downstream run has no scheduled time of
    /// its own, and therefore no lateness.
    pub(super) fn lateness(&self, started_at: DateTime<Utc>) -> Option<Duration> {
        let since = (started_at - self.trigger.scheduled_at).to_std().unwrap_or_default();
        (self.kind != TriggerKind::After).then(|| since.saturating_sub(self.job.start_delay))
    }

    /// Returns the path of the run's output file, if the job writes to one.
    pub fn output_path(&self, host: &HostName) -> Option<PathBuf> {
        let OutputTo::File(file) = &self.job.output else { return None };
        let names = OutputPlaceholders {
            job: &self.job.name,
            host,
            run: &self.run.to_string(),
            scheduled_at: self.trigger.scheduled_at,
            zone: self.job.schedule.zone(),
        };
        Some(file.path(&names))
    }

    /// Returns the values for the job's environment. A rerun sees the scheduled time of the original run.
    pub(super) fn identity<'a>(&'a self, host: &'a HostName, token: FencingToken) -> RunIdentity<'a> {
        RunIdentity {
            job: &self.job,
            run: self.run,
            scheduled_at: self.manual.rerun_of.map_or(self.trigger.scheduled_at, |of| of.scheduled_at),
            attempt: self.attempt,
            host,
            lock: Some((&self.resource, token)),
            manual: &self.manual,
        }
    }

    pub(super) fn cleanup(&self, host: &HostName, token: FencingToken) -> Cleanup {
        self.identity(host, token).cleanup(&self.resource, token)
    }

    pub(super) fn label(&self, token: Option<FencingToken>) -> RunLabel<'_> {
        RunLabel { trigger: &self.trigger, run: self.run, attempt: self.attempt, lock: &self.resource, token }
    }

    /// Sets the deadline of the first attempt at a trigger that has not waited in the database.
    pub(crate) fn without_wait(self) -> Self {
        let wait = WaitPolicy::of(&self.job).wait(Cause::of_request(&self.manual));
        let start_by = (!wait.is_owed).then(|| later(self.due_at(), wait.for_host));
        Self { start_by, ..self }
    }

    /// Returns the next attempt for the same trigger, under the same lease.
    pub(super) fn retry(&self, run: RunId, attempt: u32) -> Self {
        Self { run, attempt, kind: TriggerKind::Retry, retries: self.retries + 1, start_by: None, ..self.clone() }
    }
}

fn serialize_job<S: Serializer>(job: &Arc<Job>, to: S) -> Result<S::Ok, S::Error> {
    job.as_ref().serialize(to)
}

fn deserialize_job<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Job>, D::Error> {
    Job::deserialize(from).map(Arc::new)
}
