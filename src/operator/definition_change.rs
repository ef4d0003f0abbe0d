//! Finds out whether a job's definition has changed since it last succeeded, and whether the daemons have loaded a file.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use super::timestamp;
use crate::job::Job;
use crate::job::key_hashes::{DefinitionVersion, KeyHashes};
use crate::store::activity::Action;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::RunState;

/// The one key that cannot make a job fail.
const DESCRIPTION: &str = "description";

/// The changes of a job's definition since a success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DefinitionChange {
    /// The time of the latest.
    pub at: DateTime<Utc>,
    /// Empty if the keys are unknown.
    pub keys: BTreeSet<String>,
}

impl DefinitionChange {
    /// Reads the changes up to `until` that followed the last success before that scheduled time. Cancel safe.
    pub(crate) async fn as_of(store: &Store, job: &str, until: DateTime<Utc>) -> Result<Option<Self>, StoreError> {
        Self::read(store, job, until, until).await
    }

    /// Reads the changes between the last success and a run that has not succeeded. Cancel safe.
    pub(crate) async fn before_run(store: &Store, run: &RunRow) -> Result<Option<Self>, StoreError> {
        match run.claimed_at.or(run.started_at).or(run.finished_at) {
            Some(until) if run.state != RunState::Succeeded => {
                Self::read(store, &run.job, run.scheduled_at, until).await
            }
            _ => Ok(None),
        }
    }

    async fn read(
        store: &Store,
        job: &str,
        before: DateTime<Utc>,
        until: DateTime<Utc>,
    ) -> Result<Option<Self>, StoreError> {
        let mut entries = store.changes_since_success(job, before, until).await?;
        entries.retain(|entry| entry.changed_keys != [DESCRIPTION]);
        // A job that is still removed has no definition that could have changed.
        if entries.first().is_some_and(|entry| entry.action == Action::Removed.as_str())
            && store.definition_hashes(&[job]).await?.is_empty()
        {
            return Ok(None);
        }
        let keys = entries.iter().flat_map(|entry| &entry.changed_keys).filter(|key| *key != DESCRIPTION);
        Ok(entries.first().map(|latest| Self { at: latest.at, keys: keys.cloned().collect() }))
    }

    /// Completes "The definition ...". The time is in the display zone.
    pub(crate) fn describe(&self) -> String {
        let keys = Vec::from_iter(self.keys.iter().map(String::as_str)).join(", ");
        let keys = if keys.is_empty() { keys } else { format!(": {keys}") };
        format!("changed since the last success, at {}{keys}", timestamp::display(self.at))
    }

    pub(crate) fn sentence(&self) -> String {
        format!("The definition {}.", self.describe())
    }
}

/// Says that a job from this host's files is not what the daemons run, if that is so. Cancel safe.
pub(crate) async fn describe_unloaded(store: &Store, job: &Job, digest: &str) -> Result<Option<String>, StoreError> {
    let name = job.name.as_str();
    let (loaded, recorded) =
        (store.loaded_definitions(&[name]).await?, store.definition_hashes(&[name]).await?.remove(name));
    let outdated = Vec::from_iter(loaded.iter().filter(|it| it.digest != digest));
    let differs = |version: &DefinitionVersion| *version != DefinitionVersion::new(job, digest);
    let subject = match &recorded {
        _ if !outdated.is_empty() => {
            let hosts = BTreeSet::from_iter(outdated.iter().map(|it| it.host.as_str()));
            format!("on {}, where another one runs", Vec::from_iter(hosts).join(", "))
        }
        _ if loaded.is_empty() && !store.hosts().await?.is_empty() => "on any running daemon".to_owned(),
        Some((version, _)) if loaded.is_empty() && version.digest() != digest => {
            "by the daemons, which last had another one".to_owned()
        }
        Some((version, Some(_))) if version.digest() == digest && differs(version) => {
            "by the daemons, which have another one".to_owned()
        }
        _ => return Ok(None),
    };
    // Only the keys of the recorded definition are known.
    let recorded = recorded.filter(|(version, _)| outdated.iter().all(|it| it.digest == version.digest()));
    let keys = recorded.and_then(|(_, hashes)| hashes).map(|hashes| KeyHashes::of(job).changed_keys(&hashes));
    let keys = keys.filter(|keys| !keys.is_empty()).map(|keys| format!(" (it differs in {})", keys.join(", ")));
    Ok(Some(format!(
        "the definition in this host's files is not loaded {subject}{}. To apply it, deploy the files and reload",
        keys.unwrap_or_default()
    )))
}
