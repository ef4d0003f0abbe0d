//! Describes the entries of the activity log, in words and in the JSON form that the CLI and the API share.

use serde::Serialize;
use utoipa::ToSchema;

use super::timestamp;
use crate::job::JobName;
use crate::store::activity::{ActivityEntry, ActivityFilter};
use crate::store::{Store, StoreError};

/// How many entries a listing has unless the user asks for another number.
pub(crate) const DEFAULT_LIMIT: u32 = 50;

/// How many entries the details of a job show.
const LATEST_OF_JOB: u32 = 5;

/// Reads entries, latest first. Cancel safe.
pub(crate) async fn read(store: &Store, filter: &ActivityFilter) -> Result<Vec<ActivityEntry>, StoreError> {
    store.activity(filter).await
}

/// Selects the entries that the details of a job show.
pub(crate) fn latest_of(job: &JobName) -> ActivityFilter {
    ActivityFilter { job: Some(job.clone()), limit: LATEST_OF_JOB, ..ActivityFilter::default() }
}

/// Names what an entry is about, such as `job backup` or `run a390bfce of backup`.
pub(crate) fn describe_object(entry: &ActivityEntry) -> String {
    let ActivityEntry { object_type, object, job, .. } = entry;
    match (object_type.as_str(), job) {
        ("window" | "database", _) => object.clone(),
        ("run", Some(job)) => format!("run {} of {job}", object.rsplit('-').next().map_or("", last_digits)),
        ("lock", Some(job)) => format!("lock {object}, held by {job}"),
        _ => format!("{object_type} {object}"),
    }
}

/// Shortens an ID as the logs do.
fn last_digits(id: &str) -> &str {
    id.get(id.len().saturating_sub(8)..).unwrap_or(id)
}

/// Describes the changed keys, or the times and the host of an action. The times are in the display zone.
pub(crate) fn describe_details(entry: &ActivityEntry) -> String {
    let is_pause = entry.action == "pause";
    // A maintenance window that starts at once has the time just before its entry.
    let from = entry.from.filter(|from| !is_pause || *from > entry.at);
    let period = match (from.map(timestamp::display), entry.until.map(timestamp::display)) {
        (Some(from), Some(until)) if from != until => Some(format!("from {from} until {until}")),
        (Some(from), _) if is_pause => Some(format!("from {from}")),
        (Some(at), _) => Some(format!("for {at}")),
        (None, until) => until.map(|until| format!("until {until}")),
    };
    let host = entry.host.as_ref().map(|host| format!("on {host}"));
    Vec::from_iter(entry.changed_keys.iter().cloned().chain(period).chain(host)).join(", ")
}

/// An operator's action, or a change of a job's definition.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Activity)]
pub(crate) struct ActivityJson {
    id: String,
    at: String,
    /// A user, the name of a token, or `daemon@HOST` for a change of definition.
    author: String,
    /// Such as `pause` or `cancel`. A change of definition is `added`, `changed` or `removed`.
    action: String,
    /// `job`, `run`, `lock`, `host`, `window` or `database`.
    object_type: String,
    /// The name or ID of what the action applied to.
    object: String,
    /// The job that it concerned.
    job: Option<String>,
    /// The host to which it was restricted.
    host: Option<String>,
    /// The start of a planned pause or a backfill, or the scheduled time of a rerun or a later trigger.
    from: Option<String>,
    /// The end of a pause, mute or backfill.
    until: Option<String>,
    reason: Option<String>,
    /// The names of the keys that a `changed` entry found different.
    changed_keys: Vec<String>,
}

impl From<ActivityEntry> for ActivityJson {
    fn from(entry: ActivityEntry) -> Self {
        Self {
            id: entry.id.to_string(),
            at: timestamp::json(entry.at),
            author: entry.by,
            action: entry.action,
            object_type: entry.object_type,
            object: entry.object,
            job: entry.job,
            host: entry.host,
            from: entry.from.map(timestamp::json),
            until: entry.until.map(timestamp::json),
            reason: entry.reason,
            changed_keys: entry.changed_keys,
        }
    }
}
