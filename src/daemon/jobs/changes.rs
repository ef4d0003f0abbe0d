//! Records in the activity log how the cluster's jobs changed, and so [which definitions are the latest](super::overwritten).
//!
//! The first host that loads an edit records it. A host that merely restarts with an outdated file records nothing, unless
//! no live daemon has the recorded definition, as after a rollback that only removes the new hosts. A job is removed when
//! no host is meant to have it any more.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{JobRegistry, JobSet};
use crate::events::JobChanges;
use crate::fleet::HostName;
use crate::job::key_hashes::{DefinitionVersion, KeyHashes};
use crate::job::outline::HostJobs;
use crate::job::{Job, JobName};
use crate::store::activity::Action;
use crate::store::activity::definitions::DefinitionUpdate;
use crate::store::{Store, StoreError};

/// Compares two sets of jobs, for the log line of a reload.
pub(super) fn describe_reload(old: &JobSet, new: &JobSet) -> JobChanges {
    let missing_from = |set: &JobSet, names: &JobSet| {
        names.names().filter(|name| set.find(name).is_none()).map(JobName::to_string).collect()
    };
    let edited = new.names().filter_map(|name| Some((old.find(name)?, new.find(name)?)));
    let edited = edited.filter(|(job, _)| is_edited(&job.name, old, new));
    let changed = edited.enumerate().map(|(index, (old, new))| {
        let keys = (index < JobChanges::MAX_NAMED).then(|| KeyHashes::of(new).changed_keys(&KeyHashes::of(old)));
        (new.name.to_string(), keys.unwrap_or_default())
    });
    JobChanges { added: missing_from(old, new), removed: missing_from(new, old), changed: changed.collect() }
}

fn is_edited(name: &JobName, old: &JobSet, new: &JobSet) -> bool {
    let [old_text, new_text] = [old, new].map(|set| set.find(name).map(|job| &job.description));
    old.digest_of(name) != new.digest_of(name) || old_text != new_text
}

/// Compares what one host registers with what the log has recorded.
pub(crate) struct ChangeRecorder<'a> {
    store: &'a Store,
    host: &'a HostName,
    recorded: BTreeMap<String, DefinitionVersion>,
}

impl<'a> ChangeRecorder<'a> {
    pub(super) async fn read(store: &'a Store, host: &'a HostName) -> Result<Self, StoreError> {
        Ok(Self { store, host, recorded: store.definition_versions().await? })
    }

    /// Records the jobs that this host has changed. `old` is the set that a reload replaced; at startup, the host's former
    /// `record` shows whether its files have changed. This must therefore precede the write of the new record.
    pub(super) async fn record_edits(
        &self,
        (old, new): (&JobSet, &JobSet),
        record: Option<&HostJobs>,
        ago: Duration,
    ) -> Result<(), StoreError> {
        if !std::ptr::eq(old, new) {
            return self.record_differences(new, |job, _| is_edited(&job.name, old, new), ago).await;
        }
        let has_new_files = match record.filter(|record| !record.is_forgotten) {
            // An amended record does not show which files the host had.
            Some(record) => !record.is_amended() && record.schedule_digest != new.digest,
            // A new host brings nothing new if a live one has the same jobs.
            None => self.store.hosts().await?.iter().all(|host| host.schedule_digest != new.digest),
        };
        // The digest of the jobs omits their descriptions.
        self.record_differences(new, |_, has_same_digest| has_new_files || has_same_digest, ago).await
    }

    /// Records what has changed because other hosts have left.
    pub(crate) async fn record_departures(
        store: &'a Store,
        host: &'a HostName,
        jobs: &JobRegistry,
    ) -> Result<(), StoreError> {
        let recorder = Self::read(store, host).await?;
        let registered = jobs.registered();
        // During a reload, the recorded versions may be newer than the registered ones.
        if registered.digest != jobs.current().digest {
            return Ok(());
        }
        recorder.record_differences(&registered, |_, _| false, Duration::ZERO).await?;
        recorder.record_removals(&registered).await
    }

    /// `is_own_edit` gets each job that differs from its recorded version, and whether it has the same digest.
    async fn record_differences(
        &self,
        jobs: &JobSet,
        is_own_edit: impl Fn(&Job, bool) -> bool,
        ago: Duration,
    ) -> Result<(), StoreError> {
        let differing = Vec::from_iter(jobs.versions().filter_map(|(job, version)| {
            let former = self.recorded.get(job.name.as_str()).filter(|former| **former != version)?;
            Some((job, version, former))
        }));
        if differing.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(differing.iter().map(|(job, ..)| job.name.as_str()));
        let store = self.store;
        let (hashes, loaded) = (store.definition_hashes(&names).await?, store.loaded_definitions(&names).await?);
        let loaded = BTreeSet::from_iter(loaded.iter().map(|it| (it.job.as_str(), it.digest.as_str())));
        let mut updates = Vec::new();
        for (job, version, former) in differing {
            let has_same_digest = former.digest() == version.digest();
            let former_hashes = hashes.get(job.name.as_str()).and_then(|(_, hashes)| hashes.as_ref());
            // A migrated job has no hashes, and gets them without an entry.
            let is_unchanged = former_hashes.is_none();
            let is_abandoned = !has_same_digest && !loaded.contains(&(job.name.as_str(), former.digest()));
            if is_unchanged || is_abandoned || is_own_edit(job, has_same_digest) {
                let current = KeyHashes::of(job);
                updates.push(DefinitionUpdate {
                    job: job.name.as_str(),
                    former: Some(former),
                    action: (!is_unchanged).then_some(Action::Changed),
                    changed_keys: former_hashes.map_or_default(|former| current.changed_keys(former)),
                    current: Some((version, current)),
                });
            }
        }
        store.update_definitions(self.host, ago, &updates).await
    }

    /// Records the jobs that the cluster did not have. This must follow the write of the host's record, or another host
    /// could find them removed.
    pub(super) async fn record_additions(&self, jobs: &JobSet, ago: Duration) -> Result<(), StoreError> {
        let added = jobs.versions().filter(|(job, _)| !self.recorded.contains_key(job.name.as_str()));
        let updates = Vec::from_iter(added.map(|(job, version)| addition(job, version)));
        self.store.update_definitions(self.host, ago, &updates).await
    }

    /// Records the jobs that neither this host, which has `jobs`, nor any other is meant to have.
    pub(super) async fn record_removals(&self, jobs: &JobSet) -> Result<(), StoreError> {
        let own = BTreeSet::from_iter(jobs.names().map(JobName::as_str));
        let mut removed = Vec::from_iter(self.recorded.keys().map(String::as_str).filter(|job| !own.contains(job)));
        if removed.is_empty() {
            return Ok(());
        }
        let store = self.store;
        let (mut records, _) = store.host_jobs().await?;
        records.retain(|record| !record.is_forgotten);
        removed.retain(|job| records.iter().all(|record| !record.jobs.contains_key(*job)));
        // A daemon writes its record only after it has registered its jobs.
        let mut loaded = store.loaded_definitions(&removed).await?;
        loaded.retain(|it| records.iter().all(|record| record.host.as_str() != it.host));
        let loaded = BTreeSet::from_iter(loaded.iter().map(|it| it.job.as_str()));
        let removal = |job| DefinitionUpdate {
            job,
            former: self.recorded.get(job),
            current: None,
            action: Some(Action::Removed),
            changed_keys: Vec::new(),
        };
        let updates = Vec::from_iter(removed.into_iter().filter(|job| !loaded.contains(job)).map(removal));
        store.update_definitions(self.host, Duration::ZERO, &updates).await
    }
}

fn addition(job: &Job, version: DefinitionVersion) -> DefinitionUpdate<'_> {
    let current = Some((version, KeyHashes::of(job)));
    DefinitionUpdate {
        job: job.name.as_str(),
        former: None,
        current,
        action: Some(Action::Added),
        changed_keys: Vec::new(),
    }
}
