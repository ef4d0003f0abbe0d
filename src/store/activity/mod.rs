//! The activity log: what operators did, and how the jobs' definitions changed.
//!
//! Each store method that carries out an operator's action inserts its own [`NewEntry`], in the action's transaction
//! and only if the action took effect. A plain query does so with [`Query::recorded_as`](super::backend::Query). The
//! daemons record [changes of definition](definitions).

pub(crate) mod definitions;
mod entry;

use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

pub use self::entry::Attribution;
pub(crate) use self::entry::{Action, NewEntry, Object};
use super::StoreError;
use super::backend::{Backend, Dialect, Sql};
use super::outcomes::ended_as;
use super::pruning::{BATCH, OPERATION as PRUNING};
use super::rows::{Row, column};
use crate::job::JobName;
use crate::store::Store;

/// A stored entry. Its words are not parsed, because a later version may write others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActivityEntry {
    pub id: Uuid,
    pub at: DateTime<Utc>,
    pub by: String,
    pub action: String,
    pub object_type: String,
    pub object: String,
    pub job: Option<String>,
    pub host: Option<String>,
    pub from: Option<DateTime<Utc>>,
    pub until: Option<DateTime<Utc>>,
    pub reason: Option<String>,
    pub changed_keys: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ActivityFilter {
    /// Only this job's entries, and those about maintenance windows.
    pub job: Option<JobName>,
    pub since: Option<DateTime<Utc>>,
    /// Only the entries that are older than this one. There are none if it has been pruned.
    pub before: Option<Uuid>,
    pub limit: u32,
}

impl Store {
    /// Records an action that has no transaction of its own. Idempotent.
    pub(crate) async fn record_activity(&self, entry: &NewEntry) -> Result<(), StoreError> {
        self.fetch(entry.insert()).await.map(drop)
    }

    /// Returns entries, latest first.
    pub async fn activity(&self, filter: &ActivityFilter) -> Result<Vec<ActivityEntry>, StoreError> {
        const OPERATION: &str = "read the activity log";
        let (end, id) = match filter.before {
            None => (END_OF_TIME, Uuid::max()),
            Some(id) => match self.read(OPERATION, TIME_OF).bind(id).optional(|row| row.time("made_at")).await? {
                Some(at) => (at, id),
                None => return Ok(Vec::new()),
            },
        };
        let query = self.read(OPERATION, if filter.job.is_some() { ENTRIES_OF_JOB } else { ENTRIES }).unprepared();
        let query = query.bind(filter.since.unwrap_or_default()).bind(end).bind(id).bind(filter.limit);
        match &filter.job {
            Some(job) => query.bind(job).map(decode).await,
            None => query.map(decode).await,
        }
    }

    /// Returns the changes of a job's definition up to `until` that followed its last success before the scheduled time
    /// `before`, latest first. There are none if the history has no such success.
    pub(crate) async fn changes_since_success(
        &self,
        job: &str,
        before: DateTime<Utc>,
        until: DateTime<Utc>,
    ) -> Result<Vec<ActivityEntry>, StoreError> {
        let query = self.read("read the changes of a job", CHANGES_SINCE_SUCCESS).unprepared();
        query.bind(job).bind(before).bind(until).map(decode).await
    }
}

/// Deletes a batch of the entries that are older than `keep`, and returns their number.
pub(super) async fn prune(db: &Store, keep: Duration) -> Result<u64, StoreError> {
    Ok(db.write(PRUNING, PRUNE).unprepared().bind(keep).rows().await?.len() as u64)
}

/// The last second that SQLite's text form of a time can hold.
const END_OF_TIME: DateTime<Utc> = DateTime::from_timestamp(253_402_300_799, 0).expect("the year 9999 is in range");

fn decode(row: &impl Row) -> Result<ActivityEntry, StoreError> {
    let changed_keys: Option<String> = column(row, "changed_keys")?;
    Ok(ActivityEntry {
        id: column(row, "id")?,
        at: row.time("made_at")?,
        by: column(row, "made_by")?,
        action: column(row, "action")?,
        object_type: column(row, "object_type")?,
        object: column(row, "object")?,
        job: column::<Option<String>>(row, "job")?.filter(|job| !job.is_empty()),
        host: column(row, "host")?,
        from: column(row, "starts_at")?,
        until: column(row, "ends_at")?,
        reason: column(row, "reason")?,
        changed_keys: changed_keys.iter().flat_map(|keys| keys.split_whitespace()).map(str::to_owned).collect(),
    })
}

const TIME_OF: Sql = Sql::Same("SELECT made_at FROM activity WHERE id = $1");

const LATEST_FIRST: &str = "ORDER BY made_at DESC, id DESC LIMIT $4";

/// The upper bound is repeated, because PostgreSQL without statistics expects only a closed range to have few rows.
fn page(dialect: Dialect, index: &str, condition: &str) -> String {
    let index = dialect.indexed_by(index);
    format!(
        "SELECT * FROM activity {index} WHERE {condition} AND made_at BETWEEN $1 AND $2 AND (made_at, id) < ($2, $3) {LATEST_FIRST}"
    )
}

const ENTRIES: Sql = Sql::Composed(|dialect| page(dialect, "activity_by_time", "true"));

const ENTRIES_OF_JOB: Sql = Sql::Composed(|dialect| {
    let [own, shared] = ["job = $5", "job = ''"].map(|condition| page(dialect, "activity_by_job", condition));
    format!("SELECT * FROM ({own}) own UNION ALL SELECT * FROM ({shared}) shared {LATEST_FIRST}")
});

/// A job that has a later run than its removal has been added again, possibly with other keys.
const CHANGES_SINCE_SUCCESS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT * FROM activity {index}
WHERE job = $1 AND action IN ('changed', 'removed') AND made_at <= $3 AND made_at > (
    SELECT coalesce(r.claimed_at, r.started_at) FROM runs r {succeeded} AND r.scheduled_at < $2
    ORDER BY r.scheduled_at DESC LIMIT 1)
ORDER BY made_at DESC LIMIT 100",
        index = dialect.indexed_by("activity_changes"),
        succeeded = ended_as(dialect, "r", "'succeeded'", "$1"),
    )
});

const PRUNE: Sql = Sql::Composed(|dialect| {
    let oldest = dialect.plus_millis("(SELECT cronlatch_now())", "(0 - $1)");
    let old = format!("SELECT id FROM activity WHERE made_at < {oldest} ORDER BY made_at LIMIT {BATCH}");
    let is_old = dialect.pick(format!("= ANY(ARRAY({old}))"), format!("IN ({old})"));
    format!("DELETE FROM activity WHERE id {is_old} RETURNING id")
});
