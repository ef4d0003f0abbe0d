//! An immutable set of jobs, as loaded from the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::alert::LoadedJobs;
use crate::config::{Loaded, ReloadableSettings};
use crate::job::key_hashes::DefinitionVersion;
use crate::job::{Job, JobName, RunOn};
use crate::store::{DownstreamJob, JobRegistration, WatchedJob};
use crate::trigger::host::Host;
use crate::trigger::{RunId, WaitPolicy};

/// The jobs of one reading of the configuration.
#[derive(Clone, Debug, Default)]
pub struct JobSet {
    jobs: BTreeMap<JobName, Entry>,
    /// For each job, the enabled jobs that name it in `after`.
    downstream: BTreeMap<JobName, Vec<Arc<Job>>>,
    /// The digest of all job definitions.
    pub digest: String,
    /// The settings that were loaded with the jobs.
    pub(crate) settings: ReloadableSettings,
    has_invalid_files: bool,
}

#[derive(Clone, Debug)]
struct Entry {
    job: Arc<Job>,
    digest: String,
}

impl JobSet {
    pub(crate) fn from_loaded(loaded: Loaded) -> Self {
        let (digest, settings) = (loaded.schedule_digest().to_string(), loaded.reloadable.clone());
        let has_invalid_files = !loaded.problems.is_empty();
        let jobs = loaded.into_jobs().map(|(job, digest)| (job, digest.to_string()));
        Self { settings, has_invalid_files, ..Self::new(jobs, digest) }
    }

    /// Creates a set from jobs and the digests of their definitions.
    pub(crate) fn new(jobs: impl IntoIterator<Item = (Arc<Job>, String)>, digest: String) -> Self {
        let entry = |(job, digest): (Arc<Job>, String)| (job.name.clone(), Entry { job, digest });
        let jobs: BTreeMap<_, _> = jobs.into_iter().map(entry).collect();
        let mut downstream: BTreeMap<JobName, Vec<Arc<Job>>> = BTreeMap::new();
        for job in jobs.values().map(|entry| &entry.job).filter(|job| job.enabled) {
            for upstream in &job.after {
                downstream.entry(upstream.clone()).or_default().push(job.clone());
            }
        }
        Self { jobs, downstream, digest, ..Self::default() }
    }

    /// Returns the digest, unless invalid definitions may have been left out.
    pub(crate) fn complete_digest(&self) -> Option<&str> {
        (!self.has_invalid_files).then_some(&self.digest)
    }

    /// Returns the number of jobs, including disabled ones.
    pub fn len(&self) -> usize {
        self.jobs.len()
    }

    /// Returns whether the set has no jobs.
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    /// Returns the names of all jobs, including disabled ones.
    pub fn names(&self) -> impl Iterator<Item = &JobName> {
        self.jobs.keys()
    }

    /// Returns a job, even if it is disabled.
    pub(crate) fn find(&self, name: &JobName) -> Option<&Arc<Job>> {
        self.jobs.get(name).map(|entry| &entry.job)
    }

    /// Returns the enabled jobs.
    pub(crate) fn jobs(&self) -> impl Iterator<Item = &Arc<Job>> {
        self.jobs.values().map(|entry| &entry.job).filter(|job| job.enabled)
    }

    pub(crate) fn has_alerts(&self) -> bool {
        !self.settings.alerts.notify.is_empty() || self.jobs().any(|job| job.has_alerts())
    }

    pub(crate) fn enabled(&self, name: &JobName) -> Option<&Arc<Job>> {
        self.find(name).filter(|job| job.enabled)
    }

    pub(crate) fn enabled_names(&self) -> impl Iterator<Item = &JobName> {
        self.jobs().map(|job| &job.name)
    }

    pub(crate) fn digest_of(&self, name: &JobName) -> Option<&String> {
        self.jobs.get(name).map(|entry| &entry.digest)
    }

    /// Returns all jobs, including disabled ones, each with its version.
    pub(super) fn versions(&self) -> impl Iterator<Item = (&Job, DefinitionVersion)> {
        self.jobs.values().map(|Entry { job, digest }| (&**job, DefinitionVersion::new(job, digest)))
    }

    pub(crate) fn runnable_on(&self, host: &Host) -> Vec<Arc<Job>> {
        self.jobs().filter(|job| host.may_run(job)).cloned().collect()
    }

    /// Returns the jobs that are new or differ from their definition in `old`.
    pub(crate) fn edited_since<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = &'a JobName> {
        self.names().filter(|name| self.digest_of(name) != old.digest_of(name))
    }

    /// Moves the jobs to the cluster's time zone rules, and returns the names of those that it changed.
    pub(crate) fn follow_cluster_rules(set: &mut Arc<Self>) -> Vec<JobName> {
        let moved = |job: &Arc<Job>| Some(job.with_schedule(job.schedule.with_cluster_rules()?));
        let mut changed = Vec::new();
        for job in set.jobs().filter_map(moved).collect::<Vec<_>>() {
            changed.push(job.name.clone());
            if let Some(entry) = Arc::make_mut(set).jobs.get_mut(&job.name) {
                entry.job = Arc::new(job);
            }
        }
        changed
    }

    /// Returns the runs to queue when `job` succeeds on `host`.
    pub(crate) fn downstream_of(&self, job: &Job, host: &Host) -> Vec<DownstreamJob> {
        let downstream = |job: &Arc<Job>| DownstreamJob {
            run: RunId::generate(),
            job: job.name.clone(),
            upstreams: job.after.clone(),
            resource: job.resource_on(&host.name),
            start_deadline: job.start_deadline,
            reruns_left: job.max_reruns(),
        };
        self.downstream.get(&job.name).into_iter().flatten().map(downstream).collect()
    }

    /// Returns the longest backlog that a job upstream of this one, at any depth, may have.
    pub(crate) fn upstream_backlog(&self, job: &Job) -> u32 {
        let (mut pending, mut seen, mut longest) = (Vec::from_iter(&job.after), BTreeSet::new(), 0);
        while let Some(name) = pending.pop() {
            if let Some(upstream) = self.enabled(name).filter(|_| seen.insert(name)) {
                longest = longest.max(WaitPolicy::of(upstream).max_backlog);
                pending.extend(&upstream.after);
            }
        }
        longest
    }

    /// Describes the jobs for the database. An edited job reports the longer of its old and new splay, because a trigger
    /// of the `old` definition may still be pending.
    pub(crate) fn registrations(&self, host: &Host, old: &Self) -> Vec<JobRegistration> {
        let registration = |Entry { job, digest }: &Entry| JobRegistration {
            job: job.name.clone(),
            digest: digest.clone(),
            target: host.target(job),
            serves: host.accounts_for(job),
            start_delay: job.start_delay.max(old.find(&job.name).map_or(Duration::ZERO, |old| old.start_delay)),
            schedule: job.enabled.then(|| job.schedule.to_stored()),
        };
        self.jobs.values().map(registration).collect()
    }

    /// Returns the names of the enabled jobs whose `run_on` has changed from `"one"` to `"every"`.
    pub(crate) fn newly_per_host(&self, old: &Self) -> Vec<&str> {
        let run_on = |jobs: &Self, name| jobs.enabled(name).map(|job| job.placement.run_on);
        let has_changed =
            |name: &_| run_on(old, *name) == Some(RunOn::One) && run_on(self, *name) == Some(RunOn::Every);
        self.enabled_names().filter(has_changed).map(JobName::as_str).collect()
    }

    /// Returns each job with its upstream jobs. A disabled job has none.
    pub(crate) fn upstreams(&self) -> Vec<(&JobName, &[JobName])> {
        let jobs = self.jobs.values().map(|entry| &entry.job);
        jobs.map(|job| (&job.name, if job.enabled { job.after.as_slice() } else { &[] })).collect()
    }

    /// Returns all jobs, including disabled ones, with the digests of their definitions.
    pub(crate) fn all_definitions(&self) -> impl Iterator<Item = (&Job, &str)> {
        self.jobs.values().map(|entry| (&*entry.job, entry.digest.as_str()))
    }

    /// Returns the enabled jobs with the digests of their definitions.
    pub(crate) fn definitions(&self) -> Vec<(&Job, &str)> {
        self.all_definitions().filter(|(job, _)| job.enabled).collect()
    }

    /// Returns each job's `alert_if_no_success`, if this host accounts for the job.
    pub(crate) fn watched(&self, host: &Host) -> Vec<WatchedJob> {
        let watched = |Entry { job, .. }: &Entry| WatchedJob {
            job: job.name.clone(),
            target: host.target(job),
            alert_after: job.alert_if_no_success.filter(|_| job.enabled && host.accounts_for(job)),
        };
        self.jobs.values().map(watched).collect()
    }

    /// Returns the greatest age at which a trigger of any job can still start.
    pub(crate) fn max_trigger_age(&self) -> Duration {
        let age = |Entry { job, .. }: &Entry| job.catch_up_max_age.max(job.start_deadline) + job.start_delay;
        self.jobs.values().map(age).max().unwrap_or_default()
    }

    pub(crate) fn longest_ttl(&self, at_least: Duration) -> Duration {
        self.jobs.values().map(|entry| entry.job.timing.ttl().get()).fold(at_least, Duration::max)
    }
}

impl LoadedJobs for JobSet {
    fn job(&self, name: &str) -> Option<&Arc<Job>> {
        self.find(&JobName::new(name).ok()?)
    }

    fn enabled_jobs(&self) -> Box<dyn Iterator<Item = &Arc<Job>> + Send + '_> {
        Box::new(self.jobs())
    }

    fn settings(&self) -> &ReloadableSettings {
        &self.settings
    }

    fn digest(&self) -> &str {
        &self.digest
    }

    fn is_complete(&self) -> bool {
        self.complete_digest().is_some()
    }
}
