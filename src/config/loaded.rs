//! The result of loading the configuration.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use super::cluster_alerts::ClusterAlerts;
use super::cross_job::LockNames;
use super::digest::{Digest, DigestBuilder};
use super::http::PublicUrl;
use super::problem::{Problem, Scope};
use super::schedule_keys::ScheduleSummary;
use super::settings::Settings;
use crate::fleet::ClusterName;
use crate::job::output_storage::OutputStorage;
use crate::job::webhook::Webhooks;
use crate::job::{Job, JobName};
use crate::lock::{Resource, Ttl};

/// The settings, jobs and problems found in the configuration files.
#[derive(Debug)]
pub struct Loaded {
    /// The settings, or `None` if they are invalid. Invalid jobs do not affect them, so commands that need only the
    /// database keep working.
    pub settings: Option<Settings>,
    /// The jobs, sorted by name. If a file has a problem, all its jobs are omitted, because running only some of them
    /// may not be what its author intended.
    pub jobs: Vec<Arc<Job>>,
    /// All errors, ordered by file and line.
    pub problems: Vec<Problem>,
    /// Likely mistakes. [`check`](super::check) collects all of them, and [`load_to_run`](super::load_to_run) those
    /// about the local time zone.
    pub warnings: Vec<Problem>,
    /// When and where each job runs, ordered by file and then by name. Only [`check`](super::check) fills this in.
    pub words: Vec<ScheduleSummary>,
    /// Parallel to `jobs`.
    digests: Vec<Digest>,
    pub(crate) reloadable: ReloadableSettings,
}

/// The settings that a reload applies together with the jobs. Those in [`Settings`] need a handover to a new daemon.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReloadableSettings {
    /// `[daemon] watch`.
    pub watch: bool,
    pub alerts: ClusterAlerts,
    /// `[database] cluster`, for alerts. It is known even if other settings are invalid.
    pub cluster: Option<ClusterName>,
    pub output: OutputStorage,
    pub webhooks: Webhooks,
    /// `[http] public_url`, which alerts also use on a host without a listener.
    pub public_url: Option<PublicUrl>,
    /// `slots` of each `[locks.NAME]` table.
    pub lock_slots: BTreeMap<Resource, u32>,
    pub lock_names: Arc<LockNames>,
}

impl Loaded {
    pub(super) fn new(
        settings: Option<Settings>,
        mut jobs: Vec<(Arc<Job>, Digest)>,
        problems: Vec<Problem>,
        warnings: Vec<Problem>,
        words: Vec<ScheduleSummary>,
        reloadable: ReloadableSettings,
    ) -> Self {
        jobs.sort_unstable_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        let (jobs, digests) = jobs.into_iter().unzip();
        Self { settings, jobs, problems, warnings, words, digests, reloadable }
    }

    /// Returns whether a daemon can start: the main file is valid and there is at least one job. A daemon with an HTTP
    /// listener needs no job if no file has a problem.
    ///
    /// Otherwise job files may still have problems. `cronlatch check` and a reload reject those too.
    pub fn is_usable(&self) -> bool {
        let fatal = self.problems.iter().any(|problem| problem.scope == Scope::Settings);
        let has_work =
            |settings: &Settings| !self.jobs.is_empty() || settings.http.is_some() && self.problems.is_empty();
        !fatal && self.settings.as_ref().is_some_and(has_work)
    }

    /// Adds a problem if there is no job, for the reload of a daemon that has some. Files that have all vanished are more
    /// likely a failed deployment than a wish for a lock service, and dropping their jobs would cause no alert.
    pub(crate) fn require_a_job(&mut self, main: &Path) {
        if self.jobs.is_empty() && self.problems.is_empty() {
            let remedy = "Restore the job files, or restart the daemon to run it as a lock service.";
            self.problems.push(Problem::no_jobs(main.to_owned(), remedy));
        }
    }

    /// Returns the longest TTL of any job. After that time, all leases of a dead daemon have expired.
    pub fn longest_ttl(&self) -> Option<Ttl> {
        self.jobs.iter().map(|job| job.timing.ttl()).max()
    }

    /// Returns a digest of all jobs. Hosts with different digests run different schedules.
    pub fn schedule_digest(&self) -> Digest {
        let mut builder = DigestBuilder::default();
        self.digests.iter().for_each(|digest| builder.add("job", digest));
        builder.digest()
    }

    /// Returns the digest of a job, or `None` if there is no such job.
    pub fn digest_of(&self, job: &JobName) -> Option<Digest> {
        self.digests.get(self.index_of(job)?).copied()
    }

    /// Returns the job with this name.
    pub fn job(&self, name: &JobName) -> Option<&Job> {
        Some(&self.jobs[self.index_of(name)?])
    }

    fn index_of(&self, name: &JobName) -> Option<usize> {
        self.jobs.binary_search_by(|known| known.name.cmp(name)).ok()
    }

    /// Returns each job with its digest.
    pub(crate) fn into_jobs(self) -> impl Iterator<Item = (Arc<Job>, Digest)> {
        self.jobs.into_iter().zip(self.digests)
    }
}
