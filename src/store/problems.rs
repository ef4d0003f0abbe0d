//! What a daemon needs to watch the cluster: one cheap poll for signs of trouble, and the time at which each problem began.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};

use super::backend::{Backend, Sql};
use super::health::{IS_COVERED, latest_runs};
use super::members::IS_ABSENT;
use super::outbox::{Destination, undelivered_queues};
use super::rows::{self, Row, column};
use super::{Attempt, Store, StoreError};

/// A job's own pause without an end is planned work until it is this old.
pub(crate) const FORGOTTEN_PAUSE: TimeDelta = TimeDelta::days(7);

/// A fact on which a problem can depend. While the signs stay the same, so do the problems.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sign {
    /// The oldest last heartbeat of a daemon without a successor.
    Heartbeat(DateTime<Utc>),
    /// The schedule digest of some live daemon.
    Jobs(String),
    Incident {
        name: String,
        is_dismissed: bool,
    },
    /// The scheduled time of a job's last cancelled run.
    Cancelled {
        job: String,
        at: DateTime<Utc>,
    },
    /// Anything else that a healthy cluster lacks. The text only serves to notice a change.
    Suspect(String),
}

/// Every method is safe to repeat.
impl Store {
    /// Returns the signs, sorted. Only the jobs in `replacing` are searched for cancelled runs.
    pub(crate) async fn problem_signs(&self, replacing: &[&str]) -> Result<Vec<Sign>, StoreError> {
        let mut signs = self.read("check the other hosts", SIGNS).bind(replacing).map(sign).await?;
        signs.sort();
        Ok(signs)
    }

    /// Like [`Store::latest_runs`], for some jobs.
    pub(crate) async fn latest_runs_of(&self, jobs: &[&str], streak: u32) -> Result<Vec<Attempt>, StoreError> {
        let query = self.read("read the latest job results", LATEST_RUNS_OF).unprepared();
        query.bind(streak).bind(jobs).map(rows::attempt).await
    }

    /// Returns when each problem began, by the name of its incident.
    pub(crate) async fn problem_timers(&self) -> Result<BTreeMap<String, DateTime<Utc>>, StoreError> {
        const SQL: Sql = Sql::Same("SELECT incident, since FROM problem_timers");
        let rows = self.read("read when the problems began", SQL).rows().await?;
        rows.iter().map(|row| Ok((column(row, "incident")?, column(row, "since")?))).collect()
    }

    /// Does nothing if the timer exists.
    pub(crate) async fn start_timer(&self, incident: &str, since: DateTime<Utc>) -> Result<(), StoreError> {
        const SQL: Sql =
            Sql::Same("INSERT INTO problem_timers (incident, since) VALUES ($1, $2) ON CONFLICT DO NOTHING");
        self.write("record a problem", SQL).bind(incident).bind(since).execute().await
    }

    pub(crate) async fn delete_timer(&self, incident: &str) -> Result<(), StoreError> {
        const SQL: Sql = Sql::Same("DELETE FROM problem_timers WHERE incident = $1");
        self.write("record the end of a problem", SQL).bind(incident).execute().await
    }

    /// Records the destinations to which a host has sent `config_invalid`, so that `hosts forget` can end the incident.
    /// The rows have no payload, because that host sends its own reminders.
    pub(crate) async fn share_incident(&self, incident: &str, destinations: &[Destination]) -> Result<(), StoreError> {
        const CLEAR: Sql = Sql::Same("DELETE FROM incidents WHERE name = $1");
        const ADD: Sql = Sql::Same(
            "INSERT INTO incidents (name, destination, event) VALUES ($1, $2, 'config_invalid') ON CONFLICT DO NOTHING",
        );
        self.write("record an incident", CLEAR).bind(incident).execute().await?;
        for destination in destinations {
            self.write("record an incident", ADD).bind(incident).bind(destination.to_column()).execute().await?;
        }
        Ok(())
    }
}

fn sign(row: &impl Row) -> Result<Sign, StoreError> {
    let name = column(row, "name")?;
    Ok(match row.text("what")? {
        "heartbeat" => Sign::Heartbeat(column(row, "at")?),
        "jobs" => Sign::Jobs(name),
        "incident" => Sign::Incident { name, is_dismissed: false },
        "dismissed" => Sign::Incident { name, is_dismissed: true },
        "cancelled" => Sign::Cancelled { job: name, at: column(row, "at")? },
        what => Sign::Suspect(format!("{what} {name}")),
    })
}

/// The repeated condition on `state` selects the index of unsuccessful runs.
const SIGNS: Sql = Sql::Composed(|dialect| {
    let (is_live, has_restarted) = (host_is_live!(dialect, "h"), host_has_restarted!("h"));
    let replacing = dialect.pick("unnest($1::text[]) AS j (value)", "json_each($1) j");
    let undelivered = undelivered_queues(dialect);
    let forgotten = dialect.plus("(SELECT cronlatch_now())", &format!("-{} hours", FORGOTTEN_PAUSE.num_hours()));
    format!(
        "WITH cancelled AS MATERIALIZED (
    SELECT j.value AS job, (
        SELECT scheduled_at FROM runs
        WHERE job = j.value AND state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND state = 'cancelled'
        ORDER BY created_at DESC LIMIT 1) AS at
    FROM {replacing}
), daemons AS MATERIALIZED (
    SELECT name, schedule_digest, seen_at, {is_live} AS is_live FROM hosts h WHERE NOT {has_restarted}
)
SELECT 'cancelled' AS what, job AS name, at FROM cancelled WHERE at IS NOT NULL
UNION ALL SELECT 'heartbeat', '', min(seen_at) FROM daemons HAVING count(*) > 0
UNION ALL SELECT 'jobs', schedule_digest, NULL FROM daemons WHERE is_live GROUP BY schedule_digest
UNION ALL SELECT CASE WHEN is_dismissed THEN 'dismissed' ELSE 'incident' END, name, NULL
          FROM incidents WHERE job = '(cluster)'
UNION ALL SELECT 'timer', incident, NULL FROM problem_timers
UNION ALL SELECT 'duplicate', name || ' ' || max(seen_at), NULL FROM daemons WHERE is_live GROUP BY name HAVING count(*) > 1
UNION ALL SELECT 'absent', host || ' ' || stopped_at, NULL FROM host_jobs WHERE {IS_ABSENT}
UNION ALL SELECT 'token', host, NULL FROM host_jobs
          WHERE token_error IS NOT NULL AND host IN (SELECT name FROM daemons WHERE is_live)
UNION ALL SELECT 'cleanup', job || ' ' || has_daemon, NULL FROM cronlatch_owed_cleanups
UNION ALL SELECT 'undelivered', '', NULL WHERE EXISTS ({undelivered})
UNION ALL SELECT 'pause', job, NULL FROM pause_windows WHERE NOT is_shared AND ends_at IS NULL AND starts_at <= {forgotten}
UNION ALL SELECT 'window', '', NULL FROM pause_windows WHERE job = '' AND ends_at IS NULL AND starts_at <= cronlatch_now()"
    )
});

const LATEST_RUNS_OF: Sql =
    Sql::Composed(|dialect| latest_runs(dialect, &format!("{IS_COVERED} AND p.job {}", dialect.in_list("$2"))));
