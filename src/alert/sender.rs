//! What a daemon knows when it takes a step for an alert.

use std::sync::Arc;

use super::Notifier;
use super::incident::sink::OutboxSink;
use crate::clock::DatabaseClock;
use crate::config::ReloadableSettings;
use crate::fleet::InstanceId;
use crate::job::{Job, JobName};
use crate::store::Store;
use crate::trigger::host::{Host, Peer};

/// One reading of a host's configuration files.
pub(crate) trait LoadedJobs: Send + Sync {
    /// Returns a job, even if it is disabled.
    fn job(&self, name: &str) -> Option<&Arc<Job>>;

    fn enabled_jobs(&self) -> Box<dyn Iterator<Item = &Arc<Job>> + Send + '_>;

    fn settings(&self) -> &ReloadableSettings;

    fn digest(&self) -> &str;

    /// Whether no invalid file can hide a job.
    fn is_complete(&self) -> bool;
}

/// A snapshot, so a task takes a new one for each round.
pub(crate) struct Sender<'a> {
    pub store: &'a Store,
    pub notifier: &'a Notifier,
    pub clock: &'a DatabaseClock,
    pub host: &'a Host,
    pub instance: InstanceId,
    pub jobs: Arc<dyn LoadedJobs>,
    /// The live daemons that are not stopping, and always this one.
    pub peers: Vec<Peer>,
    pub is_leader: bool,
    /// Whether this daemon does the recurring work for all that have the same jobs.
    pub is_responsible: bool,
    pub has_unrecorded_outage: bool,
}

impl Sender<'_> {
    pub(super) fn settings(&self) -> &ReloadableSettings {
        self.jobs.settings()
    }

    pub(super) fn sink<'a>(&'a self, job: &'a Job) -> OutboxSink<'a> {
        OutboxSink { store: self.store, job, webhooks: &self.settings().webhooks }
    }

    /// Returns the job, or its last definition if it ran here before a reload removed it.
    pub(super) fn definition(&self, name: &str) -> Option<Arc<Job>> {
        let removed = || self.notifier.outbox_signal().last_definitions.lock().get(&JobName::new(name).ok()?).cloned();
        self.jobs.job(name).cloned().or_else(removed)
    }
}
