//! Decides whether the cluster still has the job that an incident is about.

use crate::fleet::HostRow;
use crate::job::RunOn;
use crate::job::outline::HostJobs;
use crate::store::members::AbsentHost;
use crate::store::{Store, StoreError};
use crate::trigger::Target;

/// Why an incident is closed by something other than the report of a success. If hosts differ, the first applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ending {
    Disabled,
    Moved,
    Removed,
    Forgotten,
    Unwatched,
    /// The job has recovered, but this destination was not notified.
    Resolved,
}

impl Ending {
    /// Returns the `reason` field, and the words for it.
    pub(crate) fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Disabled => ("disabled", "the job was disabled"),
            Self::Moved => ("moved", "the job's run_on, hosts or labels have changed"),
            Self::Removed => ("removed", "the job was removed"),
            Self::Forgotten => ("forgotten", "the host was forgotten"),
            Self::Unwatched => ("unwatched", "the job's configuration no longer calls for this alert"),
            Self::Resolved => ("resolved", "the problem has ended"),
        }
    }
}

/// The jobs of all hosts, including stopped and dead ones.
pub(crate) struct ClusterJobs {
    hosts: Vec<HostJobs>,
    daemons: Vec<HostRow>,
    /// The hosts that may lack a job only because a file is invalid.
    incomplete: Vec<String>,
    absent: Vec<AbsentHost>,
}

impl ClusterJobs {
    pub(crate) async fn read(store: &Store) -> Result<Self, StoreError> {
        // Read before and after the jobs, because a host can break or repair its files in between.
        let mut incomplete = store.incomplete_hosts().await?;
        let (mut hosts, _) = store.host_jobs().await?;
        incomplete.extend(store.incomplete_hosts().await?);
        hosts.retain(|host| !host.is_forgotten);
        let absent = store.absent_hosts().await?;
        Ok(Self { hosts, daemons: store.known_hosts().await?, incomplete, absent })
    }

    /// Returns `None` if any host has, or may have, triggers of the job for this target.
    pub(crate) fn ending(&self, job: &str, target: &Target) -> Option<Ending> {
        let is_concerned = |host: &str| target.as_str().is_empty() || target.as_str() == host;
        let hosts = Vec::from_iter(self.hosts.iter().filter(|host| is_concerned(host.host.as_str())));
        let has_job = |name: &str| hosts.iter().any(|host| host.host.as_str() == name && host.jobs.contains_key(job));
        if self.incomplete.iter().any(|host| is_concerned(host) && !has_job(host)) {
            return None;
        }
        hosts.iter().map(|host| self.ending_on(host, job, target)).min().unwrap_or(Some(Ending::Forgotten))
    }

    fn ending_on(&self, host: &HostJobs, job: &str, target: &Target) -> Option<Ending> {
        let Some(outline) = host.jobs.get(job) else { return Some(Ending::Removed) };
        if outline.disabled {
            return Some(Ending::Disabled);
        }
        let daemon = self.daemons.iter().filter(|row| row.name == host.host).max_by_key(|row| row.started_at);
        let absent = self.absent.iter().find(|it| it.name == host.host);
        let labels = daemon.map(|row| &row.labels).or(absent.map(|it| &it.labels));
        let is_excluded = labels.is_some_and(|labels| !outline.placement.admits(&host.host, labels));
        let has_moved = match outline.placement.run_on {
            RunOn::One => !target.as_str().is_empty(),
            RunOn::Every => target.as_str().is_empty() || is_excluded,
        };
        has_moved.then_some(Ending::Moved)
    }
}
