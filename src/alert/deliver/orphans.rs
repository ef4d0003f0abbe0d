//! The notifications of *orphans*: jobs that no live daemon has, because they were removed or their hosts are stopped.
//!
//! An alert that is queued for the command of such a job, or for a webhook that no live host defines, waits up to a
//! minute for the host to restart. It then goes to `[daemon] notify`.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::alert::LoadedJobs;
use crate::alert::incident::JobProblem;
use crate::alert::incident::sink::OutboxSink;
use crate::alert::message::Alert;
use crate::job::{AlertEvent, CLUSTER, JobName};
use crate::store::outbox::{NewNotification, QueueHead};
use crate::store::{Store, StoreError};

/// Returns the orphans among `names`. It sends no statement if this host has all of them.
pub(crate) async fn find_orphans(
    outbox: &Store,
    jobs: &dyn LoadedJobs,
    mut names: Vec<&str>,
) -> Result<BTreeSet<String>, StoreError> {
    names.retain(|name| *name != CLUSTER && JobName::new(*name).is_ok() && jobs.job(name).is_none());
    if names.is_empty() {
        return Ok(BTreeSet::new());
    }
    let loaded = BTreeSet::from_iter(outbox.loaded_among(&names).await?);
    Ok(names.into_iter().filter(|name| !loaded.contains(*name)).map(str::to_owned).collect())
}

/// Passes a notification that no live daemon can deliver to the sink of a stand-in. A recovery matters only to its own
/// destination, so it waits in `incidents` for a host that has it.
pub(crate) async fn forward(
    sink: &OutboxSink<'_>,
    head: &QueueHead,
    event: AlertEvent,
    stored: &str,
) -> Result<(), StoreError> {
    let payload = Value::Object(serde_json::from_str(stored).unwrap_or_default());
    let id = payload["notification_id"].as_str().unwrap_or_default().to_owned();
    let QueueHead { job, target, destination, .. } = head;
    if event.is_recovery() {
        let recovery =
            NewNotification { id: &id, job, target, destination, event: &head.event, payload: stored, host: None };
        let problem = JobProblem::new(payload["incident"].as_str().unwrap_or_default(), job, target.as_str());
        return sink.store.adopt_incident(&problem.row_name(), &recovery).await;
    }
    sink.accept(&Alert { id, event, target: target.clone(), host: None, payload }).await.map(drop)
}
