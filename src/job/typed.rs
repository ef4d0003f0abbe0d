//! A job together with the keys that [`Job`] has no fields for.
//!
//! The configuration produces typed jobs, and the rest of the crate passes them around. A plain [`Job`] comes only from
//! a library user or a handover. The public function that receives it decodes it and calls its counterpart with `typed`
//! in the name, which is the one to use inside the crate.

use std::ops::Deref;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use super::policy::host_start_delay;
use super::schedule::Schedule;
use super::{ExtraKeys, Job, OutputTo, RunOn, UndecodableJob};
use crate::fleet::HostName;
use crate::lock::{EXCLUSIVE, Resource};

/// Shared by all jobs that set no extra key.
static DEFAULT_KEYS: LazyLock<Arc<ExtraKeys>> = LazyLock::new(Arc::default);

/// The complete definition of a job. It dereferences to its [`Job`], whose `env` always encodes the same keys.
#[derive(Clone, Debug)]
pub(crate) struct TypedJob {
    job: Arc<Job>,
    keys: Arc<ExtraKeys>,
}

impl Deref for TypedJob {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}

impl TypedJob {
    /// Adds `keys` to a job whose `env` has only variables.
    pub(crate) fn new(mut job: Job, keys: ExtraKeys) -> Self {
        keys.encode(&mut job.env);
        Self::from_parts(Arc::new(job), keys)
    }

    pub(crate) fn decode(job: impl Into<Arc<Job>>) -> Result<Self, UndecodableJob> {
        let job = job.into();
        let keys = ExtraKeys::decode(&job)?;
        Ok(Self::from_parts(job, keys))
    }

    /// Like [`Self::decode`], for a public function that cannot return the error.
    pub(crate) fn decode_or_log(job: &Job) -> Option<Self> {
        Self::decode(job.clone()).inspect_err(UndecodableJob::log).ok()
    }

    fn from_parts(job: Arc<Job>, keys: ExtraKeys) -> Self {
        let keys = if keys == **DEFAULT_KEYS { DEFAULT_KEYS.clone() } else { Arc::new(keys) };
        Self { job, keys }
    }

    pub(crate) fn into_parts(self) -> (Arc<Job>, Arc<ExtraKeys>) {
        (self.job, self.keys)
    }

    /// Undoes [`Self::into_parts`].
    pub(crate) fn rejoin(job: Arc<Job>, keys: Arc<ExtraKeys>) -> Self {
        Self { job, keys }
    }

    /// Returns the form for public types and the handover state.
    pub(crate) fn encoded(&self) -> &Arc<Job> {
        &self.job
    }

    pub(crate) fn keys(&self) -> &ExtraKeys {
        &self.keys
    }

    pub(crate) fn with_schedule(&self, schedule: Schedule) -> Self {
        Self { job: Arc::new(Job { schedule, ..Job::clone(self) }), keys: self.keys.clone() }
    }

    /// Returns the names in `pass_env` that `env` does not override.
    pub(crate) fn passed_names(&self) -> impl Iterator<Item = &str> {
        self.keys.pass_env.iter().map(String::as_str).filter(|name| !self.env.contains_key(*name))
    }

    /// Returns the variables that the `env` key sets.
    pub(crate) fn fixed_variables(&self) -> impl Iterator<Item = (&String, &String)> {
        self.env.iter().filter(|(name, _)| !ExtraKeys::ENTRIES.contains(&name.as_str()))
    }

    /// Whether the job wants its output neither logged nor stored. It is then not sent to webhooks or with pings either.
    pub(crate) fn withholds_output(&self) -> bool {
        self.output == OutputTo::Discard && self.keys.store_output != Some(true)
    }

    /// Returns the lock that a run on `host` takes.
    pub(crate) fn resource_on(&self, host: &HostName) -> Resource {
        if self.has_host_lock() { self.resource.on_host(host) } else { self.resource.clone() }
    }

    /// How many holders may share the job's lock.
    pub(crate) fn lock_slots(&self) -> u32 {
        self.keys.lock_slots.unwrap_or(1)
    }

    /// What a run asks the store for: the lock's slots, or [`EXCLUSIVE`].
    pub(crate) fn requested_slots(&self) -> u32 {
        if self.keys.exclusive { EXCLUSIVE } else { self.keys.lock_slots.unwrap_or(1) }
    }

    /// The most holders, itself included, with which a run shares its lock.
    pub(crate) fn lock_limit(&self) -> u32 {
        self.requested_slots().max(1)
    }

    /// Whether each host has its own copy of the job's lock.
    pub(crate) fn has_host_lock(&self) -> bool {
        self.placement.run_on == RunOn::Every && !self.keys.cluster_lock
    }

    /// Describes the job's `lock_mode` and `lock_scope`, unless they are the defaults.
    pub(crate) fn lock_remarks(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.keys.cluster_lock.then_some("one lock for all hosts"), self.keys.exclusive.then_some("exclusive")]
            .into_iter()
            .flatten()
    }

    /// Returns the job's [`start_delay`](Job::start_delay) on any host.
    pub(crate) fn start_delay_on(&self, host: &HostName) -> Duration {
        self.keys.host_splay.map_or(self.start_delay, |splay| host_start_delay(&self.name, host, splay))
    }

    /// Whether a downstream run takes the value of this parameter from its upstream runs.
    pub(crate) fn inherits(&self, parameter: &str) -> bool {
        self.keys.inherit.contains(parameter)
    }
}
