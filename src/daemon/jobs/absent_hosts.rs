//! Applies a deployment to the recorded jobs of the hosts that are stopped or dead.
//!
//! Such a host still counts as having its jobs. Once the running hosts have removed, disabled or moved one of them, the
//! absent host must not keep it alive. Only health and alerts read these records, and a host that returns replaces them.

use std::sync::Arc;

use crate::fleet::HostName;
use crate::job::outline::{JobOutline, JobOutlines};
use crate::job::{JobName, RunOn};
use crate::operator::HostRoster;
use crate::store::members::AbsentHost;
use crate::store::{Extensions, SharedStore, StoreError, WatchedJob};
use crate::trigger::Target;

/// One host's change of its jobs.
pub(super) struct Deployment<'a> {
    store: &'a SharedStore,
    host: &'a HostName,
    absent: Vec<AbsentHost>,
    before: Arc<JobOutlines>,
    after: &'a JobOutlines,
}

impl<'a> Deployment<'a> {
    /// Call it before `after` is recorded. Returns `None` if no other host is absent or nothing has changed.
    pub(super) async fn read(
        store: &'a SharedStore,
        host: &'a HostName,
        after: &'a JobOutlines,
    ) -> Result<Option<Self>, StoreError> {
        let mut absent = Extensions::of(store).members().absent_hosts().await?;
        // A daemon of an earlier release would not restore its record if it was only disconnected.
        let dead = HostRoster::read(store).await?.gone.into_iter().filter(|row| !row.predates_alert_rules());
        absent.extend(dead.map(|row| AbsentHost {
            name: row.name,
            since: row.seen_at,
            labels: row.labels,
            has_died: true,
        }));
        absent.retain(|other| other.name != *host);
        if absent.is_empty() {
            return Ok(None);
        }
        let own = Extensions::of(store).health().host_jobs().await?.0.into_iter().find(|it| it.host == *host);
        Ok(own.filter(|own| *own.jobs != *after).map(|own| Self { store, host, absent, before: own.jobs, after }))
    }

    /// Applies the changes with which no other live host disagrees. Safe to repeat.
    pub(super) async fn apply(&self) -> Result<(), StoreError> {
        let extensions = Extensions::of(self.store);
        let (live, (recorded, _)) = (self.store.hosts().await?, extensions.health().host_jobs().await?);
        let others = recorded.iter().filter(|it| it.host != *self.host && live.iter().any(|row| row.name == it.host));
        let changes = agreed_changes(&self.before, self.after, &Vec::from_iter(others.map(|it| &*it.jobs)));
        for host in &self.absent {
            let Some(record) = recorded.iter().find(|it| it.host == host.name) else { continue };
            let (mut jobs, mut timers) = (JobOutlines::clone(&record.jobs), Vec::new());
            for &(name, outline) in changes.iter().filter(|(name, _)| record.jobs.contains_key(*name)) {
                match outline {
                    Some(outline) => jobs.insert(name.clone(), outline.clone()),
                    None => jobs.remove(name),
                };
                timers.extend(overdue_timer(host, name, outline));
            }
            if jobs != *record.jobs && extensions.members().edit_absent_host(record, &jobs).await? {
                self.store.watch(&timers).await?;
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
    }
}
