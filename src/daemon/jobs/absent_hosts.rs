//! Applies a deployment to the recorded jobs of the hosts that are stopped or dead.
//!
//! Such a host still counts as having its jobs. Once the running hosts have removed, disabled or moved one of them, the
//! absent host must not keep it alive. Only health and alerts read these records, and a host that returns replaces them.

use chrono::{DateTime, Utc};

use crate::fleet::{HostName, HostRow};
use crate::job::outline::{HostJobs, JobOutline, JobOutlines};
use crate::job::{JobName, RunOn};
use crate::operator::HostRoster;
use crate::store::members::AbsentHost;
use crate::store::{Store, StoreError, WatchedJob};
use crate::trigger::Target;

/// One host's change of its jobs.
#[derive(Debug)]
pub(super) struct Deployment {
    host: HostName,
    at: DateTime<Utc>,
    /// The former outlines of the jobs that changed.
    pub before: JobOutlines,
}

impl Deployment {
    /// Returns `None` if nothing has changed. Breaking or repairing a file is no change.
    pub(super) fn new(former: &HostJobs, after: &JobOutlines, at: DateTime<Utc>) -> Option<Self> {
        let loaded = |job: &JobOutline| JobOutline { not_loaded: false, ..job.clone() };
        let changed = former.jobs.iter().filter(|(name, job)| after.get(*name).map(loaded) != Some(loaded(job)));
        let before: JobOutlines = changed.map(|(name, job)| (name.clone(), loaded(job))).collect();
        (!before.is_empty()).then(|| Self { host: former.host.clone(), at, before })
    }

    /// Whether it is known by now which daemons were running at the time. One that had just died still counted as live.
    pub(super) fn is_settled(&self, live: &[HostRow]) -> bool {
        live.iter().all(|row| row.seen_at > self.at)
    }

    /// Returns the other hosts that have had no daemon since the deployment.
    async fn absent_hosts(&self, store: &Store, dead: Vec<HostRow>) -> Result<Vec<AbsentHost>, StoreError> {
        let mut absent = store.absent_hosts().await?;
        for row in dead {
            absent.push(AbsentHost { name: row.name, since: row.seen_at, labels: row.labels, has_died: true });
        }
        absent.retain(|other| other.name != self.host && other.since <= self.at);
        Ok(absent)
    }

    /// Applies the changes with which no other live host disagrees. `after` is what this host has now. Safe to repeat.
    pub(super) async fn apply(&self, store: &Store, after: &JobOutlines) -> Result<(), StoreError> {
        let HostRoster { live, gone } = HostRoster::read(store).await?;
        let absent = self.absent_hosts(store, gone).await?;
        if absent.is_empty() {
            return Ok(());
        }
        let (recorded, _) = store.host_jobs().await?;
        let others = recorded.iter().filter(|it| it.host != self.host && live.iter().any(|row| row.name == it.host));
        let changes = agreed_changes(&self.before, after, &Vec::from_iter(others.map(|it| &*it.jobs)));
        for host in &absent {
            let Some(record) = recorded.iter().find(|it| it.host == host.name) else { continue };
            let (mut jobs, mut timers) = (JobOutlines::clone(&record.jobs), Vec::new());
            for &(name, outline) in changes.iter().filter(|(name, _)| record.jobs.contains_key(*name)) {
                match outline {
                    Some(outline) => jobs.insert(name.clone(), outline.clone()),
                    None => jobs.remove(name),
                };
                timers.extend(overdue_timer(host, name, outline));
            }
            if jobs != *record.jobs && store.edit_absent_host(record, &jobs).await? {
                store.watch(&timers).await?;
            }
        }
        Ok(())
    }
}

/// Returns each changed job with its new outline, or with `None` if it was removed.
fn agreed_changes<'a>(
    before: &'a JobOutlines,
    after: &'a JobOutlines,
    others: &[&JobOutlines],
) -> Vec<(&'a String, Option<&'a JobOutline>)> {
    let is_known = |name: &&String| !after.get(*name).is_some_and(|job| job.not_loaded);
    let changed = before.keys().filter(is_known).filter(|name| before.get(*name) != after.get(*name));
    let is_agreed =
        |name: &&String| others.iter().filter_map(|jobs| jobs.get(*name)).all(|it| Some(it) == after.get(*name));
    changed.filter(is_agreed).map(|name| (name, after.get(name))).collect()
}

/// Returns what the host itself would register for its own copy of the job.
fn overdue_timer(host: &AbsentHost, name: &str, outline: Option<&JobOutline>) -> Option<WatchedJob> {
    let has_copy = |job: &&JobOutline| {
        !job.disabled && job.placement.run_on == RunOn::Every && job.placement.admits(&host.name, &host.labels)
    };
    let alert_after = outline.filter(has_copy).and_then(|job| job.alert_if_no_success);
    Some(WatchedJob { job: JobName::new(name).ok()?, target: Target::of_host(&host.name), alert_after })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_applies_once_no_live_host_has_another_definition() {
        let with = |disabled| JobOutlines::from([("job".to_owned(), JobOutline { disabled, ..JobOutline::default() })]);
        let (enabled, disabled, none) = (with(false), with(true), JobOutlines::new());
        let applies = |after, other| !agreed_changes(&enabled, after, &[other]).is_empty();
        assert!(applies(&disabled, &disabled) && applies(&disabled, &none) && applies(&none, &none));
        assert!(!applies(&disabled, &enabled) && !applies(&none, &enabled) && !applies(&enabled, &none));
        let lost = JobOutlines::from([("job".to_owned(), JobOutline { not_loaded: true, ..JobOutline::default() })]);
        assert!(agreed_changes(&enabled, &lost, &[]).is_empty(), "an invalid file is no deployment");
        let (host, seen_at) = (HostName::new("a").unwrap(), DateTime::UNIX_EPOCH);
        let former = HostJobs { host, schedule_digest: String::new(), jobs: lost.into(), seen_at, is_forgotten: false };
        assert!(Deployment::new(&former, &enabled, seen_at).is_none(), "nor is its repair");
        assert!(Deployment::new(&former, &disabled, seen_at).is_some());
    }
}
