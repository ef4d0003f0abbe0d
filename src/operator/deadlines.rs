//! Finds when a waiting run really gives up, which can be earlier than the deadline in its row.

use std::collections::{BTreeSet, HashMap};

use chrono::{DateTime, Utc};

use crate::job::{Job, JobName};
use crate::store::waits::Scope;
use crate::store::watches::Subject;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::waiting::{WaitFacts, decline_deadline};
use crate::trigger::{RunId, RunState, TriggerKind};

/// Replaces the `wait_until` of waiting triggers and retries, for people. Sends no query if there are none. Cancel safe.
pub(crate) async fn correct<'a>(
    store: &Store,
    runs: impl IntoIterator<Item = &mut RunRow>,
    definition: impl Fn(&JobName) -> Option<&'a Job>,
) -> Result<(), StoreError> {
    let mut waiting = Vec::from_iter(runs);
    waiting
        .retain(|run| run.state == RunState::Waiting && matches!(run.kind, TriggerKind::Schedule | TriggerKind::Retry));
    if waiting.is_empty() {
        return Ok(());
    }
    let jobs = Vec::from_iter(BTreeSet::from_iter(waiting.iter().map(|run| run.job.as_str())));
    let facts = store.wait_facts(Scope::Jobs(&jobs)).await?;
    let deadlines = read(store, &facts, definition).await?;
    for run in waiting {
        run.wait_until = deadlines.get(&run.run).copied().or(run.wait_until);
    }
    Ok(())
}

/// Sends queries only if a host has declined one of the triggers. Cancel safe.
pub(super) async fn read<'a>(
    store: &Store,
    runs: &[WaitFacts],
    definition: impl Fn(&JobName) -> Option<&'a Job>,
) -> Result<HashMap<RunId, DateTime<Utc>>, StoreError> {
    let (hosts, live) = match runs.iter().find(|run| !run.declined_by.is_empty()) {
        Some(run) => (store.availability(run.now).await?, store.hosts().await?),
        None => Default::default(),
    };
    let has_host = |run: &WaitFacts| {
        let subject = Subject::new(run.trigger.job.as_str(), &run.trigger.target);
        live.iter().any(|it| !it.draining && run.is_for(&it.name) && hosts.can_run(&it.name, &subject, run.now))
    };
    let deadline = |run: &WaitFacts| {
        let job = definition(&run.trigger.job);
        let usual = job.map_or(run.wait_until, |job| run.deadline(job));
        if run.declined_by.is_empty() || has_host(run) { usual } else { usual.min(decline_deadline(run, job)) }
    };
    Ok(runs.iter().map(|run| (run.run, deadline(run))).collect())
}
