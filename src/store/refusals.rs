//! Stores how often the lock API refused each client a lock. Only reports read it.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::backend::{Backend, List, Sql};
use super::pruning::{BATCH, OPERATION as PRUNING};
use super::rows::{Row, column};
use super::{Store, StoreError};
use crate::contention::Refusals;

impl Store {
    /// Inserts the counts, or raises those with the same ID. Idempotent, and a delayed call lowers no count.
    pub async fn record_refusals(&self, counts: &[Refusals]) -> Result<(), StoreError> {
        let table = [
            ("id", List::Uuids(counts.iter().map(|it| it.id).collect())),
            ("resource", List::Texts(counts.iter().map(|it| it.lock.as_str()).collect())),
            ("client", List::Texts(counts.iter().map(|it| it.client.as_str()).collect())),
            (
                "count",
                List::Bigints(counts.iter().map(|it| Some(i64::try_from(it.count).unwrap_or(i64::MAX))).collect()),
            ),
            ("first_at", List::Times(counts.iter().map(|it| it.first_at).collect())),
            ("last_at", List::Times(counts.iter().map(|it| it.last_at).collect())),
            ("holder", List::Texts(counts.iter().map(|it| it.holder.as_str()).collect())),
            ("token", List::Bigints(counts.iter().map(|it| Some(it.token)).collect())),
        ];
        self.write("count refused lock requests", RECORD).bind(table).execute().await
    }

    /// Returns the counts whose last refusal was at or after `since`, in no particular order.
    pub async fn refusals_since(&self, since: DateTime<Utc>) -> Result<Vec<Refusals>, StoreError> {
        self.read("read refused lock requests", SINCE).unprepared().bind(since).stream(decode).await
    }
}

/// Deletes a batch of the counts that are older than `keep`, and returns their number.
pub(super) async fn prune(db: &Store, keep: Duration) -> Result<u64, StoreError> {
    Ok(db.write(PRUNING, PRUNE).unprepared().bind(keep).rows().await?.len() as u64)
}

fn decode(row: &impl Row) -> Result<Refusals, StoreError> {
    Ok(Refusals {
        id: column(row, "id")?,
        lock: column(row, "resource")?,
        client: column(row, "client")?,
        count: column(row, "count")?,
        first_at: column(row, "first_at")?,
        last_at: column(row, "last_at")?,
        holder: column(row, "holder")?,
        token: column(row, "token")?,
    })
}

const COLUMNS: [(&str, &str); 8] = [
    ("id", "uuid"),
    ("resource", "text"),
    ("client", "text"),
    ("count", "bigint"),
    ("first_at", "timestamptz"),
    ("last_at", "timestamptz"),
    ("holder", "text"),
    ("token", "bigint"),
];

const RECORD: Sql = Sql::Composed(|dialect| {
    format!(
        "INSERT INTO lock_refusals (id, resource, client, count, first_at, last_at, holder, token)
SELECT * FROM {} WHERE true
ON CONFLICT (id) DO UPDATE
SET count = excluded.count, last_at = excluded.last_at, holder = excluded.holder, token = excluded.token
WHERE excluded.count > lock_refusals.count",
        dialect.table(1, &COLUMNS)
    )
});

const SINCE: Sql = Sql::Same(
    "SELECT id, resource, client, count, first_at, last_at, holder, token FROM lock_refusals WHERE last_at >= $1",
);

const PRUNE: Sql = Sql::Composed(|dialect| {
    let oldest = dialect.plus_millis("(SELECT cronlatch_now())", "(0 - $1)");
    let old = format!("SELECT id FROM lock_refusals WHERE last_at < {oldest} ORDER BY last_at LIMIT {BATCH}");
    let is_old = dialect.pick(format!("= ANY(ARRAY({old}))"), format!("IN ({old})"));
    format!("DELETE FROM lock_refusals WHERE id {is_old} RETURNING id")
});
