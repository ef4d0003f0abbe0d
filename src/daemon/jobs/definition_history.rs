//! When each job's definition took effect on this host.
//!
//! Catch-up evaluates the time before an edit with the definition that applied then. This history is kept in memory,
//! and is more exact than the database's, in which an edit counts from its registration. Nothing is recorded for a
//! period whose definition is unknown, because a false record is worse than none.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::job_set::JobSet;
use crate::job::{Job, JobName};

/// A pause or an outage can keep catch-up from reaching the time before several edits.
const MAX_PREVIOUS: usize = 32;

/// The jobs of a reload, and when they took effect.
pub(crate) type DatedJobs = (Arc<JobSet>, DateTime<Utc>);

/// The history of one job. Times are by the database clock.
#[derive(Clone, Debug)]
pub(crate) struct DefinitionHistory {
    pub since: DateTime<Utc>,
    /// Up to [`MAX_PREVIOUS`] definitions since the job was last new or disabled, oldest first. An upgrade forgets them.
    pub previous: Vec<PreviousDefinition>,
}

#[derive(Clone, Debug)]
pub(crate) struct PreviousDefinition {
    pub job: Arc<Job>,
    pub since: DateTime<Utc>,
}

impl DefinitionHistory {
    pub(crate) fn since(since: DateTime<Utc>) -> Self {
        Self { since, previous: Vec::new() }
    }

    pub(crate) fn known_since(&self) -> DateTime<Utc> {
        self.previous.first().map_or(self.since, |previous| previous.since)
    }

    /// Splits `(after, through]` into the periods whose definition is known, each with that definition.
    pub(crate) fn periods<'a>(
        &'a self,
        current: &'a Job,
        after: DateTime<Utc>,
        through: DateTime<Utc>,
    ) -> impl Iterator<Item = (&'a Job, DateTime<Utc>, DateTime<Utc>)> + use<'a> {
        let ends = self.previous.iter().skip(1).map(|next| next.since).chain([self.since]);
        let previous = self.previous.iter().zip(ends);
        let previous = previous.map(move |(old, end)| (&*old.job, after.max(old.since), through.min(end)));
        previous.chain([(current, after.max(self.since), through)]).filter(|(_, after, through)| after < through)
    }
}

/// The histories of all jobs.
#[derive(Debug)]
pub(super) struct Definitions {
    /// When this daemon began to schedule.
    started_at: DateTime<Utc>,
    edited: BTreeMap<JobName, DefinitionHistory>,
}

/// The form that an upgrade hands over. It omits previous definitions.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DefinitionsSnapshot {
    started_at: DateTime<Utc>,
    since: BTreeMap<JobName, DateTime<Utc>>,
    digests: BTreeMap<JobName, String>,
}

impl Definitions {
    pub(super) fn new(started_at: DateTime<Utc>) -> Self {
        Self { started_at, edited: BTreeMap::new() }
    }

    /// A job that was edited during the upgrade takes effect `now`.
    pub(super) fn from_snapshot(snapshot: DefinitionsSnapshot, jobs: &JobSet, now: DateTime<Utc>) -> Self {
        let DefinitionsSnapshot { started_at, since, digests } = snapshot;
        let history = |name: &JobName| {
            let since = if digests.get(name) == jobs.digest_of(name) { *since.get(name)? } else { now };
            Some((name.clone(), DefinitionHistory::since(since)))
        };
        Self { started_at, edited: jobs.names().filter_map(history).collect() }
    }

    /// Adds the edits from each of the `reloads` to the next.
    pub(super) fn followed_by(mut self, reloads: &[DatedJobs]) -> Self {
        for [(old, _), (new, at)] in reloads.array_windows() {
            self.record_reload(old, new, *at);
        }
        self
    }

    pub(super) fn snapshot(&self, jobs: &JobSet) -> DefinitionsSnapshot {
        let since = self.edited.iter().map(|(name, history)| (name.clone(), history.since)).collect();
        let digests = jobs.names().filter_map(|name| Some((name.clone(), jobs.digest_of(name)?.clone()))).collect();
        DefinitionsSnapshot { started_at: self.started_at, since, digests }
    }

    pub(super) fn history(&self, job: &JobName) -> DefinitionHistory {
        self.edited.get(job).cloned().unwrap_or_else(|| DefinitionHistory::since(self.started_at))
    }

    pub(super) fn loaded_at(&self, job: &JobName) -> DateTime<Utc> {
        self.edited.get(job).map_or(self.started_at, |history| history.since)
    }

    pub(super) fn record_reload(&mut self, old: &JobSet, new: &JobSet, at: DateTime<Utc>) {
        for name in new.edited_since(old) {
            let DefinitionHistory { since, mut previous } = self.history(name);
            match old.enabled(name) {
                Some(job) => previous.push(PreviousDefinition { job: job.clone(), since }),
                None => previous.clear(),
            }
            previous.drain(..previous.len().saturating_sub(MAX_PREVIOUS));
            self.edited.insert(name.clone(), DefinitionHistory { since: at, previous });
        }
        self.edited.retain(|name, _| new.find(name).is_some());
    }
}
