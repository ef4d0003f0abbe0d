//! The queries on incidents, for both databases.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Cause, IncidentRow, Unrecorded};
use crate::fleet::HostName;
use crate::store::backend::{Backend, Dialect, Query, Sql};
use crate::store::outbox::queries::{INSERT_INCIDENT, change_incident};
use crate::store::outbox::{Destination, NewNotification};
use crate::store::rows::{Row, between, column};
use crate::store::{Store, StoreError};
use crate::trigger::Target;

const RECORD: &str = "record an incident";

/// Every method is safe to repeat. `is_wanted` is false for a destination that does not select the alert's event. It has
/// a row nevertheless, because it may select the recovery.
impl Store {
    /// Records a job's alert, and queues it unless `is_held`.
    pub(crate) async fn raise_incident(
        &self,
        name: &str,
        alert: &NewNotification<'_>,
        is_wanted: bool,
        is_held: bool,
    ) -> Result<(), StoreError> {
        let query = alert.bind(self.write(RECORD, RAISE)).bind(name).bind(is_wanted && !is_held);
        query.bind(is_wanted).bind(is_held).execute().await
    }

    /// Records an alert without queueing it, unless the destination has a row.
    pub(crate) async fn adopt_incident(&self, name: &str, alert: &NewNotification<'_>) -> Result<(), StoreError> {
        alert.bind(self.write(RECORD, Sql::Same(INSERT_INCIDENT))).bind(name).execute().await
    }

    /// Like [`Self::adopt`], unless the problem is no longer reported because another host has closed its incident.
    pub(crate) async fn adopt_reported_incident(
        &self,
        name: &str,
        alert: &NewNotification<'_>,
    ) -> Result<(), StoreError> {
        alert.bind(self.write(RECORD, ADOPT_REPORTED)).bind(name).execute().await
    }

    /// Replaces the payload that a reminder would repeat, if the row has an alert of the same event.
    pub(crate) async fn update_incident_facts(
        &self,
        name: &str,
        alert: &NewNotification<'_>,
    ) -> Result<(), StoreError> {
        let query = self.write(RECORD, UPDATE_FACTS).bind(name).bind(alert.destination.to_column());
        query.bind(alert.event).bind(alert.payload).execute().await
    }

    /// Queues a reminder or a held alert. A reminder is left out while the previous alert is undelivered.
    pub(crate) async fn resend_alert(
        &self,
        row: &IncidentRow,
        alert: &NewNotification<'_>,
        is_wanted: bool,
    ) -> Result<(), StoreError> {
        row.bind(alert.bind(self.write(RECORD, RESEND)), is_wanted).execute().await
    }

    /// Replaces the alert with its recovery, for a host that has the destination to queue.
    pub(crate) async fn defer_recovery(
        &self,
        row: &IncidentRow,
        recovery: &NewNotification<'_>,
    ) -> Result<(), StoreError> {
        row.bind(recovery.bind(self.write(RECORD, DEFER_RECOVERY)), false).execute().await
    }

    /// Deletes the row and queues a last notification. Returns `false` if the row has changed.
    pub(crate) async fn settle_incident(
        &self,
        row: &IncidentRow,
        last: &NewNotification<'_>,
        is_wanted: bool,
    ) -> Result<bool, StoreError> {
        row.bind(last.bind(self.write(RECORD, SETTLE)), is_wanted).has_row().await
    }

    /// Returns the rows of one incident, or of all.
    pub async fn incident_rows(&self, name: Option<&str>) -> Result<Vec<IncidentRow>, StoreError> {
        match name {
            Some(name) => self.rows_of_incidents(&[name]).await,
            None => self.read("review the open incidents", ALL_ROWS).unprepared().map(incident_row).await,
        }
    }

    /// Returns the rows of several incidents.
    pub(crate) async fn rows_of_incidents(&self, names: &[&str]) -> Result<Vec<IncidentRow>, StoreError> {
        self.read("read an incident", ROWS_OF_SOME).unprepared().bind(names).map(incident_row).await
    }

    /// Has every success of the job queued for as long as it has an incident.
    pub(crate) async fn await_success(&self, job: &str) -> Result<(), StoreError> {
        self.write(RECORD, AWAIT_SUCCESS).bind(job).execute().await
    }

    /// Returns `None` if the destination does not select the alert, or the row has changed.
    pub(crate) async fn incident_payload(&self, row: &IncidentRow) -> Result<Option<String>, StoreError> {
        let query = self.read("read an incident", PAYLOAD).bind(&row.name).bind(row.destination.to_column());
        query.bind(&row.alert_id).optional(|row| column(row, "payload")).await
    }

    pub(crate) async fn unrecorded_incidents(&self) -> Result<Vec<Unrecorded>, StoreError> {
        self.read("list the reported problems", UNRECORDED).map(unrecorded).await
    }

    /// Forgets that a job's problem was reported, so that the next one is reported again.
    pub(crate) async fn reset_reported(&self, job: &str, target: &Target) -> Result<(), StoreError> {
        // The watch comes first, because the call is not repeated once the problem no longer counts as reported.
        for sql in [RESET_LATE, RESET_FAILURES, RESET_OVERDUE] {
            self.write("reset a job's alerts", sql).bind(job).bind(target).execute().await?;
        }
        Ok(())
    }

    /// Returns those of the jobs that a live daemon has.
    pub(crate) async fn loaded_among(&self, jobs: &[&str]) -> Result<Vec<String>, StoreError> {
        self.read("look up other hosts' jobs", LOADED_AMONG).bind(jobs).map(|row| column(row, "job")).await
    }

    /// Records the digest of the host's jobs, or `None` if an invalid file may hide some.
    pub(crate) async fn set_complete_digest(&self, host: &HostName, digest: Option<&str>) -> Result<(), StoreError> {
        self.write("record this host's jobs", SET_COMPLETE_DIGEST).bind(host).bind(digest).execute().await
    }

    /// Returns the hosts whose files may have more jobs than they registered.
    pub(crate) async fn incomplete_hosts(&self) -> Result<Vec<String>, StoreError> {
        self.read("read the hosts' jobs", INCOMPLETE_HOSTS).map(|row| column(row, "name")).await
    }
}

impl IncidentRow {
    /// Binds `$8` to `$11`.
    fn bind<'a>(&'a self, query: Query<'a, Store>, is_queued: bool) -> Query<'a, Store> {
        query.bind(&self.name).bind(is_queued).bind(&self.alert_id).bind(self.is_held)
    }
}

fn incident_row(row: &impl Row) -> Result<IncidentRow, StoreError> {
    let now: DateTime<Utc> = column(row, "now")?;
    // A time that was written while the clock was ahead must not postpone reminders.
    let since = |at: DateTime<Utc>| (now - at).to_std().unwrap_or(Duration::MAX);
    let since_end = |name| column::<Option<DateTime<Utc>>>(row, name).map(|end| (now - end?).to_std().ok());
    Ok(IncidentRow {
        name: column(row, "name")?,
        destination: Destination::from_column(column(row, "destination")?),
        job: column(row, "job")?,
        target: column(row, "target")?,
        alert_id: column(row, "alert_id")?,
        event: column(row, "event")?,
        age: between(column::<Option<_>>(row, "raised_at")?.unwrap_or(now), now),
        since_sent: column::<Option<_>>(row, "sent_at")?.map(since),
        is_held: column(row, "is_held")?,
        is_undelivered: column(row, "is_undelivered")?,
        is_muted: column(row, "is_muted")?,
        is_paused: column(row, "is_paused")?,
        since_mute: since_end("muted_until")?,
        since_pause: since_end("paused_until")?,
        is_lasting: column(row, "is_lasting")?,
        cause: match column::<&str>(row, "cause")? {
            "persists" => Cause::Persists,
            "changing" => Cause::Changing,
            "unwatched" => Cause::Unwatched,
            _ => Cause::Over,
        },
    })
}

fn unrecorded(row: &impl Row) -> Result<Unrecorded, StoreError> {
    Ok(Unrecorded { job: column(row, "job")?, target: column(row, "target")?, event: column(row, "event")? })
}

const IS_UNCHANGED: &str = "name = $8 AND destination = $4 AND alert_id = $10 AND is_held = $11";

/// Whether a problem of the job has been reported, and its end has not.
const IS_REPORTED: &str = "(EXISTS (SELECT 1 FROM notices WHERE job = $2 AND target = $3 AND recovery_due)
    OR EXISTS (SELECT 1 FROM silences WHERE job = $2 AND target = $3 AND told_for IS NOT NULL))";

const ADOPT_REPORTED: Sql = Sql::Composed(|_| {
    format!(
        "INSERT INTO incidents (name, destination, job, target, alert_id, event, payload, raised_at, sent_at)
SELECT $8, $4, $2, $3, $1, $5, $6, cronlatch_now(), cronlatch_now() WHERE {IS_REPORTED} ON CONFLICT DO NOTHING"
    )
});

/// A problem that is reported but has no row was sent by an earlier release, so it needs its recovery even if this alert
/// is held. An alert that the destination does not select leaves one that it does in place, and so does one that
/// has been queued before.
const RAISE: Sql = Sql::Composed(|dialect| {
    let upsert = format!(
        "INSERT INTO incidents (name, destination, job, target, alert_id, event, payload, raised_at, sent_at, is_held)
VALUES ($8, $4, $2, $3, $1, $5, CASE WHEN $10 THEN $6 END, cronlatch_now(),
        CASE WHEN NOT $11 OR $8 LIKE 'job/%' AND {IS_REPORTED} THEN cronlatch_now() END, $11)
ON CONFLICT (name, destination) DO UPDATE
SET alert_id = $1, event = $5, payload = excluded.payload, raised_at = excluded.raised_at, is_held = $11,
    sent_at = CASE WHEN $11 THEN incidents.sent_at ELSE excluded.sent_at END
WHERE ($10 OR incidents.payload IS NULL OR incidents.event = 'recovery')
  AND NOT EXISTS (SELECT 1 FROM notifications n WHERE n.id = $1 AND n.destination = $4)"
    );
    change_incident(dialect, &upsert)
});

/// A row can remain from a release that sent a job's recovery without changing it.
const RESEND: Sql = Sql::Composed(|dialect| {
    let update = format!(
        "UPDATE incidents SET alert_id = $1, sent_at = cronlatch_now(), is_held = false
WHERE {IS_UNCHANGED} AND (name NOT LIKE 'job/%' OR {IS_REPORTED})
  AND NOT EXISTS (SELECT 1 FROM notifications n WHERE n.id = $10 AND n.destination = $4 AND n.ended_at IS NULL)"
    );
    change_incident(dialect, &update)
});

const UPDATE_FACTS: Sql =
    Sql::Same("UPDATE incidents SET payload = $4 WHERE name = $1 AND destination = $2 AND event = $3");

const DEFER_RECOVERY: Sql = Sql::Composed(|_| {
    format!(
        "UPDATE incidents SET alert_id = $1, event = $5, payload = $6, raised_at = cronlatch_now(), is_held = false
WHERE {IS_UNCHANGED}"
    )
});

const SETTLE: Sql =
    Sql::Composed(|dialect| change_incident(dialect, &format!("DELETE FROM incidents WHERE {IS_UNCHANGED}")));

/// An interrupted report is repeated soon after its lease has expired, if at all. Two of the cluster's incidents concern
/// a job, whose mute or pause stops their reminders. A pause does not excuse a run that hangs or blocks its lock.
fn rows_where(dialect: Dialect, condition: &str) -> String {
    let (clock, recently) = (dialect.clock(), dialect.plus("c.now", "-1 minute"));
    let obeys_pause = "(i.job = '(cluster)' OR i.name LIKE 'job/%')";
    let is_paused = paused_now!("j", "c.now");
    format!(
        "WITH open_runs AS MATERIALIZED (SELECT job, target, started_at FROM runs WHERE state IN ('waiting', 'claimed', 'running'))
SELECT i.name, i.destination, i.job, i.target, i.alert_id, i.event, i.raised_at, i.sent_at, i.is_held, c.now,
       EXISTS (SELECT 1 FROM notifications q WHERE q.id = i.alert_id AND q.destination = i.destination AND q.ended_at IS NULL)
           AS is_undelivered,
       coalesce(j.muted_until > c.now, false) AS is_muted, j.muted_until,
       coalesce({is_paused} AND {obeys_pause}, false) AS is_paused,
       CASE WHEN {obeys_pause} THEN j.paused_until END AS paused_until,
       CASE WHEN i.job = '(cluster)' THEN true
            WHEN i.name LIKE 'job/%' THEN s.told_for IS NOT NULL OR i.event = 'late' AND EXISTS (
                SELECT 1 FROM start_watches w WHERE w.job = i.job AND w.target = i.target AND w.late_since IS NOT NULL)
            WHEN i.event = 'too_long' THEN EXISTS (
                SELECT 1 FROM open_runs r WHERE r.job = i.job AND r.target = i.target AND r.started_at < i.raised_at)
            WHEN i.event = 'on_stop_failed' THEN EXISTS (
                SELECT 1 FROM cronlatch_owed_cleanups o WHERE o.job = i.job AND o.target = i.target AND o.error IS NOT NULL)
            ELSE false END AS is_lasting,
       CASE WHEN i.name NOT LIKE 'job/%' THEN 'persists'
            WHEN n.telling_until > {recently} OR s.telling_until > {recently} THEN 'changing'
            WHEN n.recovery_due THEN 'persists'
            WHEN s.told_for < s.succeeded_at THEN 'changing'
            WHEN s.told_for IS NOT NULL THEN 'persists'
            WHEN i.event = 'overdue' AND (s.job IS NULL OR s.watched_since > i.raised_at) THEN 'unwatched'
            ELSE 'over' END AS cause
FROM {clock} CROSS JOIN incidents i
LEFT JOIN jobs j ON j.name = CASE
    WHEN i.name LIKE 'replaced/%' THEN substr(i.name, length('replaced/') + 1)
    WHEN i.name LIKE 'on_stop_pending/%' THEN substr(i.name, length('on_stop_pending/') + 1)
    ELSE i.job END
LEFT JOIN notices n ON n.job = i.job AND n.target = i.target
LEFT JOIN silences s ON s.job = i.job AND s.target = i.target
WHERE {condition}"
    )
}

const ALL_ROWS: Sql = Sql::Composed(|dialect| rows_where(dialect, "i.destination <> 'log'"));

const ROWS_OF_SOME: Sql = Sql::Composed(|dialect| rows_where(dialect, &format!("i.name {}", dialect.in_list("$1"))));

/// No definition has the empty digest.
const AWAIT_SUCCESS: Sql =
    Sql::Same("INSERT INTO subscriptions (job, digest, successes) VALUES ($1, '', true) ON CONFLICT DO NOTHING");

const PAYLOAD: Sql = Sql::Same(
    "SELECT payload FROM incidents WHERE name = $1 AND destination = $2 AND alert_id = $3 AND payload IS NOT NULL",
);

const UNRECORDED: Sql = Sql::Same(
    "SELECT job, target, event FROM (
    SELECT job, target, CASE told_state WHEN 'waiting' THEN 'late' ELSE 'failure' END AS event
    FROM notices WHERE recovery_due AND teller IS NULL
    UNION ALL SELECT job, target, 'overdue' FROM silences WHERE told_for IS NOT NULL AND teller IS NULL
) reported
WHERE NOT EXISTS (SELECT 1 FROM incidents WHERE name = 'job/' || reported.job || '/' || reported.target)",
);

const RESET_FAILURES: Sql = Sql::Same(
    "UPDATE notices SET recovery_due = false, told_state = NULL WHERE job = $1 AND target = $2 AND recovery_due",
);

/// The timer restarts, because a second alert for the same period would have the same ID.
const RESET_OVERDUE: Sql = Sql::Same(
    "UPDATE silences SET told_for = NULL, watched_since = cronlatch_now()
WHERE job = $1 AND target = $2 AND told_for IS NOT NULL",
);

/// The job stays late. The time gives a second alert for the same due time another ID.
const RESET_LATE: Sql = Sql::Same(
    "UPDATE start_watches SET counted_from = cronlatch_now(), revision = revision + 1
WHERE job = $1 AND target = $2 AND late_since IS NOT NULL",
);

const LOADED_AMONG: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT DISTINCT d.job FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job {} AND {} AND NOT {}",
        dialect.in_list("$1"),
        host_is_live!(dialect, "h"),
        host_has_restarted!("h")
    )
});

const SET_COMPLETE_DIGEST: Sql =
    Sql::Same("UPDATE host_jobs SET complete_digest = $2 WHERE host = $1 AND complete_digest IS DISTINCT FROM $2");

const INCOMPLETE_HOSTS: Sql = Sql::Same(
    "SELECT name FROM hosts UNION SELECT host FROM host_jobs WHERE stopped_at IS NOT NULL AND NOT forgotten
EXCEPT SELECT host FROM host_jobs WHERE complete_digest = schedule_digest",
);
