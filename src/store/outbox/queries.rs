//! The queries on the outbox, for both databases.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Destination, Leased, NewNotification, OpenIncident, QueueHead, Undelivered};
use crate::job::CLUSTER;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::backend::{Backend, Dialect, List, Query, Sql};
use crate::store::rows::{Row, between, column};
use crate::store::{Store, StoreError};

/// Every method is safe to repeat.
impl Store {
    /// Has the outcomes of these jobs queued from now on. Each entry has the job's name, the digest of its definition
    /// and whether every success is needed.
    pub async fn subscribe(&self, jobs: &[(&str, &str, bool)]) -> Result<(), StoreError> {
        let (names, digests, successes) = jobs.iter().copied().collect();
        let table =
            [("job", List::Texts(names)), ("digest", List::Texts(digests)), ("successes", List::Booleans(successes))];
        self.write("register the jobs with notifications", SUBSCRIBE).bind(table).execute().await
    }

    /// Appends a notification to its queue, unless the table has one with the same ID and destination.
    pub(crate) async fn queue_notification(&self, notification: &NewNotification<'_>) -> Result<(), StoreError> {
        notification.bind(self.write("queue a notification", ENQUEUE)).execute().await
    }

    /// Returns the open incidents of the cluster, ordered by name.
    pub(crate) async fn open_incidents(&self) -> Result<Vec<OpenIncident>, StoreError> {
        self.read("list the open incidents", OPEN_INCIDENTS).map(open_incident).await
    }

    /// Opens or closes an incident for the notification's destination, and returns whether this call did. Only then,
    /// and if `is_sent`, the same transaction queues the notification.
    pub(crate) async fn record_incident(
        &self,
        name: &str,
        opens: bool,
        notification: &NewNotification<'_>,
        is_sent: bool,
    ) -> Result<bool, StoreError> {
        let query = self.write("record an incident", if opens { OPEN_INCIDENT } else { CLOSE_INCIDENT });
        notification.bind(query).bind(name).bind(is_sent).has_row().await
    }

    /// Returns the first row of every queue, and whether any incident is open. A row that was written while the clock was
    /// ahead is due.
    pub async fn poll_outbox(&self) -> Result<(Vec<QueueHead>, bool), StoreError> {
        let (mut heads, mut has_incidents) = (Vec::new(), false);
        for row in &self.read("list the queued notifications", QUEUE_HEADS).unprepared().rows().await? {
            has_incidents = column(row, "has_incidents")?;
            if column::<Option<i64>>(row, "seq")?.is_some() {
                heads.push(queue_head(row)?);
            }
        }
        Ok((heads, has_incidents))
    }

    /// Begins the next try. Returns `None` if another host has begun it. The row is due again when the lease ends.
    pub async fn lease_notification(&self, head: &QueueHead, lease: Duration) -> Result<Option<Leased>, StoreError> {
        self.write("claim a notification", LEASE).bind(head.seq).bind(head.tries).bind(lease).optional(leased).await
    }

    /// Ends the try that was leased with `head`, and schedules another.
    pub async fn postpone_notification(
        &self,
        head: &QueueHead,
        delay: Duration,
        error: Option<&str>,
    ) -> Result<(), StoreError> {
        let query = self.write("postpone a notification", POSTPONE);
        query.bind(head.seq).bind(head.tries).bind(delay).bind(error).execute().await
    }

    /// Removes a row from its queue but keeps it for a day: as abandoned with an error, and otherwise as delivered.
    pub async fn close_notification(&self, head: &QueueHead, error: Option<&str>) -> Result<(), StoreError> {
        self.write("close a notification", CLOSE).bind(head.seq).bind(error).execute().await
    }

    /// Removes a notification from its queue.
    pub async fn delete_notification(&self, head: &QueueHead) -> Result<(), StoreError> {
        self.write("record a notification", DELETE).bind(head.seq).execute().await
    }

    /// Returns the queues in which a try has failed or that have waited for minutes, ordered by job.
    pub async fn undelivered(&self) -> Result<Vec<Undelivered>, StoreError> {
        self.read("list the undelivered notifications", UNDELIVERED).map(undelivered).await
    }

    /// Deletes what [`Self::undelivered`] reports for one job and destination, and returns the number of rows.
    pub async fn discard_undelivered(
        &self,
        job: &str,
        destination: &Destination,
        by: &Attribution,
    ) -> Result<usize, StoreError> {
        let object = if job == CLUSTER { Object::Database } else { Object::Job(job) };
        let query = self.write("discard notifications", DISCARD).bind(job).bind(destination.to_column());
        Ok(query.recorded_as(NewEntry::new(Action::Discard, object, by.clone())).rows().await?.len())
    }

    /// Deletes old closed rows, and the subscriptions and overdue timers of jobs that no daemon has any more.
    pub async fn prune_outbox(&self) -> Result<(), StoreError> {
        for sql in [PRUNE_CLOSED, PRUNE_SUBSCRIPTIONS, PRUNE_SILENCES] {
            self.write("prune the notifications", sql).execute().await?;
        }
        Ok(())
    }
}

impl<'a> NewNotification<'a> {
    /// Binds `$1` to `$7`.
    pub(super) fn bind(&self, query: Query<'a, Store>) -> Query<'a, Store> {
        let Self { id, job, target, destination, event, payload, host } = *self;
        query.bind(id).bind(job).bind(target).bind(destination.to_column()).bind(event).bind(payload).bind(host)
    }
}

fn open_incident(row: &impl Row) -> Result<OpenIncident, StoreError> {
    Ok(OpenIncident {
        name: column(row, "name")?,
        destination: Destination::from_column(column(row, "destination")?),
        is_dismissed: column(row, "is_dismissed")?,
    })
}

fn queue_head(row: &impl Row) -> Result<QueueHead, StoreError> {
    let (now, written_at): (DateTime<Utc>, DateTime<Utc>) = (column(row, "now")?, column(row, "written_at")?);
    // After the clock has stepped back, the stored times mean nothing. The row then counts as long overdue.
    let due_at = if written_at > now { DateTime::UNIX_EPOCH } else { column(row, "due_at")? };
    Ok(QueueHead {
        seq: column(row, "seq")?,
        job: column(row, "job")?,
        target: column(row, "target")?,
        destination: Destination::from_column(column(row, "destination")?),
        event: column(row, "event")?,
        host: column(row, "host")?,
        tries: column(row, "tries")?,
        age: between(column(row, "created_at")?, now),
        since_try: between(written_at, now),
        due_in: between(now, due_at),
        due_for: between(due_at, now),
    })
}

fn leased(row: &impl Row) -> Result<Leased, StoreError> {
    Ok(Leased { payload: column(row, "payload")?, blocks_others: column(row, "blocks_others")? })
}

fn undelivered(row: &impl Row) -> Result<Undelivered, StoreError> {
    Ok(Undelivered {
        job: column(row, "job")?,
        target: column(row, "target")?,
        destination: Destination::from_column(column(row, "destination")?),
        is_abandoned: column(row, "is_abandoned")?,
        count: column(row, "count")?,
        since: column(row, "since")?,
        error: column(row, "error")?,
    })
}

/// Rows are inserted in key order, so that daemons that start together cannot deadlock on PostgreSQL.
#[rustfmt::skip]
const SUBSCRIBE: Sql = Sql::Separate {
    postgres: "
INSERT INTO subscriptions (job, digest, successes)
SELECT * FROM unnest($1::text[], $2::text[], $3::boolean[]) EXCEPT SELECT job, digest, successes FROM subscriptions
ORDER BY 1, 2, 3
ON CONFLICT DO NOTHING",
    sqlite: concat!("
INSERT OR IGNORE INTO subscriptions (job, digest, successes)
SELECT job, digest, successes FROM ", json_table!("$1", [job, digest, successes])),
};

/// SQLite cannot parse `ON CONFLICT` after a `FROM` without a `WHERE`.
fn enqueue_if(dialect: Dialect, condition: &str) -> String {
    let clock = dialect.clock();
    format!(
        "INSERT INTO notifications (id, job, target, destination, event, payload, host, created_at, due_at)
SELECT $1, $2, $3, $4, $5, $6, $7, c.now, c.now FROM {clock} WHERE {condition}
ON CONFLICT (id, destination) DO NOTHING"
    )
}

const ENQUEUE: Sql = Sql::Composed(|dialect| enqueue_if(dialect, "true"));

const OPEN_INCIDENTS: Sql =
    Sql::Same("SELECT name, destination, is_dismissed FROM incidents WHERE job = '(cluster)' ORDER BY name");

pub(super) const INSERT_INCIDENT: &str =
    "INSERT INTO incidents (name, destination, job, target, alert_id, event, payload, raised_at, sent_at)
VALUES ($8, $4, $2, $3, $1, $5, $6, cronlatch_now(), cronlatch_now()) ON CONFLICT DO NOTHING";

const OPEN_INCIDENT: Sql = Sql::Composed(|dialect| change_incident(dialect, INSERT_INCIDENT));

const CLOSE_INCIDENT: Sql =
    Sql::Composed(|dialect| change_incident(dialect, "DELETE FROM incidents WHERE name = $8 AND destination = $4"));

/// Returns a row if `change` affects one. Only then, and if `$9` is true, it queues the notification.
pub(super) fn change_incident(dialect: Dialect, change: &str) -> String {
    match dialect {
        Dialect::Postgres => {
            let enqueue = enqueue_if(dialect, "$9 AND EXISTS (SELECT FROM changed)");
            format!("WITH changed AS ({change} RETURNING name), queued AS ({enqueue}) SELECT name FROM changed")
        }
        Dialect::Sqlite => format!("{change} RETURNING name; {}", enqueue_if(dialect, "$9 AND changes() > 0")),
    }
}

/// Steps from one queue to the next in the index, so that a backlog costs nothing. With one row comparison, SQLite
/// would read through the rows of the current queue.
const QUEUE_HEADS: Sql = Sql::Composed(|dialect| {
    let heads = dialect.pick(
        "heads AS (
    (SELECT job, target, destination, seq FROM notifications WHERE ended_at IS NULL ORDER BY 1, 2, 3, 4 LIMIT 1)
    UNION ALL
    SELECT n.* FROM heads h CROSS JOIN LATERAL (
        SELECT job, target, destination, seq FROM notifications
        WHERE ended_at IS NULL AND (job, target, destination) > (h.job, h.target, h.destination)
        ORDER BY 1, 2, 3, 4 LIMIT 1) n)",
        "heads (seq) AS (
    SELECT (SELECT seq FROM notifications WHERE ended_at IS NULL ORDER BY job, target, destination, seq LIMIT 1)
    UNION ALL
    SELECT coalesce(
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job = h.job AND target = h.target
         AND destination > h.destination ORDER BY destination, seq LIMIT 1),
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job = h.job AND target > h.target
         ORDER BY target, destination, seq LIMIT 1),
        (SELECT seq FROM notifications WHERE ended_at IS NULL AND job > h.job
         ORDER BY job, target, destination, seq LIMIT 1))
    FROM heads JOIN notifications h ON h.seq = heads.seq)",
    );
    let in_heads = dialect.pick("= ANY (ARRAY(SELECT seq FROM heads))", "IN (SELECT seq FROM heads)");
    format!(
        "WITH RECURSIVE {heads}
SELECT seq, job, target, destination, event, host, tries, created_at, due_at,
       coalesce(tried_at, created_at) AS written_at, cronlatch_now() AS now, i.has_incidents
FROM (SELECT EXISTS (SELECT 1 FROM incidents WHERE destination <> 'log') AS has_incidents) i
LEFT JOIN notifications ON seq {in_heads}"
    )
});

const LEASE: Sql = Sql::Composed(|dialect| {
    let due_at = dialect.plus_millis("cronlatch_now()", "$3");
    format!(
        "UPDATE notifications SET tries = tries + 1, tried_at = cronlatch_now(), due_at = {due_at}
WHERE seq = $1 AND tries = $2 AND ended_at IS NULL
RETURNING payload, EXISTS (
    SELECT 1 FROM notifications later
    WHERE later.job = notifications.job AND later.target = notifications.target
      AND later.destination = notifications.destination AND later.seq > $1 AND later.ended_at IS NULL) AS blocks_others"
    )
});

const POSTPONE: Sql = Sql::Composed(|dialect| {
    let due_at = dialect.plus_millis("cronlatch_now()", "$3");
    format!(
        "UPDATE notifications SET error = $4, due_at = {due_at} WHERE seq = $1 AND tries = $2 + 1 AND ended_at IS NULL"
    )
});

const CLOSE: Sql =
    Sql::Same("UPDATE notifications SET ended_at = cronlatch_now(), error = $2 WHERE seq = $1 AND ended_at IS NULL");

const DELETE: Sql = Sql::Same("DELETE FROM notifications WHERE seq = $1");

const UNDELIVERED: Sql = Sql::Composed(undelivered_queues);

/// Three minutes cover a command that times out, and the removal of outcomes that no host wants.
pub(in crate::store) fn undelivered_queues(dialect: Dialect) -> String {
    let (clock, day_ago, late) =
        (dialect.clock(), dialect.plus("c.now", "-1 day"), dialect.plus("c.now", "-3 minutes"));
    format!(
        "SELECT job, target, destination, ended_at IS NOT NULL AS is_abandoned, count(*) AS count, min(created_at) AS since,
       max(error) AS error
FROM notifications CROSS JOIN {clock}
WHERE (ended_at IS NULL OR error IS NOT NULL AND ended_at > {day_ago}) AND NOT (destination = '' AND event = 'succeeded')
GROUP BY job, target, destination, ended_at IS NOT NULL, c.now
HAVING max(error) IS NOT NULL OR min(created_at) < {late}
ORDER BY 1, 2, 3, 4"
    )
}

const DISCARD: Sql = Sql::Same(
    "DELETE FROM notifications WHERE job = $1 AND destination = $2 AND (ended_at IS NULL OR error IS NOT NULL)
RETURNING seq",
);

/// The notification that a run is taking too long stays until the run ends, so that it is not queued again. That
/// of a failed `on_stop` stays while one is owed, if it was delivered.
const PRUNE_CLOSED: Sql = Sql::Composed(|dialect| {
    let (clock, day_ago) = (dialect.clock(), dialect.plus("c.now", "-1 day"));
    format!(
        "DELETE FROM notifications WHERE seq IN (
    SELECT n.seq FROM notifications n CROSS JOIN {clock}
    WHERE n.ended_at < {day_ago}
      AND NOT (n.event = 'too_long' AND n.job IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running')))
      AND NOT (n.event = 'on_stop_failed' AND n.error IS NULL AND n.job IN (SELECT job FROM cleanups))
    LIMIT 5000)"
    )
});

/// A daemon registers a definition before it subscribes, so the old subscriptions of a job that was just registered
/// stay. So do those of a job that has an unfinished run, and the one with which an incident awaits a success.
const PRUNE_SUBSCRIPTIONS: Sql = Sql::Composed(|dialect| {
    let (clock, recently) = (dialect.clock(), dialect.plus("c.now", "-10 minutes"));
    format!(
        "DELETE FROM subscriptions
WHERE job NOT IN (SELECT job FROM runs WHERE state IN ('waiting', 'claimed', 'running'))
  AND NOT (digest = '' AND job IN (SELECT job FROM incidents))
  AND NOT EXISTS (
    SELECT 1 FROM job_definitions d CROSS JOIN {clock}
    WHERE d.job = subscriptions.job AND (d.digest = subscriptions.digest OR d.seen_at > {recently}))"
    )
});

/// The state of a removed job is kept for a week in case the job returns. Later, it would only keep pauses from
/// being pruned.
const PRUNE_SILENCES: Sql = Sql::Composed(|dialect| {
    format!(
        "DELETE FROM silences
WHERE (job, target) IN (SELECT job, target FROM job_progress p WHERE {} AND removed_at < {})",
        watermark_is_retired!("p"),
        dialect.plus("cronlatch_now()", "-168 hours")
    )
});
