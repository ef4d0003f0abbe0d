//! A host's name and labels, and what they imply for each job.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use crate::fleet::{HostName, InstanceId, Label, NO_JOBS_DIGEST};
use crate::job::{Job, RunOn};
use crate::trigger::{Origin, Target, Trigger};

#[derive(Clone, Debug)]
pub(crate) struct Host {
    pub name: HostName,
    pub labels: BTreeSet<Label>,
}

impl Host {
    pub(crate) fn may_run(&self, job: &Job) -> bool {
        job.placement.admits(&self.name, &self.labels)
    }

    /// Whether this host records the job's missed triggers. With `run_on = "every"`, each host records only its own.
    pub(crate) fn accounts_for(&self, job: &Job) -> bool {
        job.placement.run_on == RunOn::One || self.may_run(job)
    }

    /// Returns the target of the job's triggers on this host: the whole fleet, or this host alone.
    pub(crate) fn target(&self, job: &Job) -> Target {
        match job.placement.run_on {
            RunOn::One => Target::fleet(),
            RunOn::Every => Target::of_host(&self.name),
        }
    }

    pub(crate) fn trigger(&self, job: &Job, scheduled_at: DateTime<Utc>) -> Trigger {
        Trigger { job: job.name.clone(), scheduled_at, target: self.target(job), origin: Origin::schedule() }
    }
}

/// A live daemon.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    pub instance: InstanceId,
    pub host: Host,
    /// By the database clock.
    pub started_at: DateTime<Utc>,
    /// The digest of its jobs. Empty until its first heartbeat.
    pub schedule_digest: String,
}

impl Peer {
    pub(crate) fn is_lock_service(&self) -> bool {
        self.schedule_digest == NO_JOBS_DIGEST
    }
}
