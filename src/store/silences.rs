//! The shared state for `alert_if_no_success`.
//!
//! A *silence* is the time that a job has gone without a success. It begins with the last success, or when the job was
//! first registered with the setting. Time during which the job is not meant to run does not count.

use std::collections::HashSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::backend::{Backend, List, Sql};
use super::notices::is_available;
use super::rows::{self, column, millis};
use super::watches::{DrainedTimes, Subject};
use super::{NotificationLease, Store, StoreError};
use crate::job::JobName;
use crate::trigger::Target;

/// A job's `alert_if_no_success` setting, as passed to [`Store::watch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchedJob {
    /// The job's name.
    pub job: JobName,
    /// The target whose runs this host accounts for.
    pub target: Target,
    /// The time without a success after which to alert. `None` disables the alert.
    pub alert_after: Option<Duration>,
}

/// How long a watched job has gone without a success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silence {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// The target whose runs are watched.
    pub target: Target,
    /// The time without a success after which to alert.
    pub alert_after: Duration,
    /// The start of the silence: the last success, or when watching began.
    pub since: DateTime<Utc>,
    /// The last success since watching began, if any.
    pub last_success: Option<DateTime<Utc>>,
    /// The length of the silence by the database's clock. It excludes pauses, blackouts and time outside the active
    /// period, including those of upstream jobs. Expected drains are excluded where they decide whether the job is overdue.
    pub quiet: Duration,
    /// Whether the job is paused now.
    pub is_paused: bool,
    /// The start of the silence for which an alert was sent. Cleared once its end has been notified.
    pub told_for: Option<DateTime<Utc>>,
    /// Whether a host currently holds the lease for this alert.
    pub is_being_told: bool,
    /// Whether a series of failures has its own recovery notification, sent during the silence or still due, which
    /// makes one for the silence's end redundant.
    pub recovery_was_told: bool,
}

/// A notification about a [`Silence`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SilenceAlert {
    /// The job has gone too long without a success.
    Alert,
    /// The job has succeeded since the alert.
    End,
}

impl Silence {
    /// Returns whether the silence has reached its limit. A paused job is never overdue.
    pub fn is_overdue(&self) -> bool {
        self.quiet >= self.alert_after && !self.is_paused
    }

    /// Returns the notification that is due and has not been sent, if any.
    pub fn due(&self) -> Option<SilenceAlert> {
        match self.told_for {
            None if self.is_overdue() => Some(SilenceAlert::Alert),
            Some(told) if self.last_success > Some(told) => Some(SilenceAlert::End),
            _ => None,
        }
    }
}

/// Tracking of jobs that have not succeeded, and coordination of the alerts between hosts.
impl Store {
    /// Starts watching the given [registered](crate::store::Store::register) jobs, or stops for those without `alert_after`. A
    /// job that no host has any more is removed together with its watermark. Idempotent.
    pub async fn watch(&self, watched: &[WatchedJob]) -> Result<(), StoreError> {
        const OPERATION: &str = "register overdue-job alerts";
        // Most schedules have no overdue-job alerts. Avoid sending thousands of job names in that case.
        if watched.iter().all(|it| it.alert_after.is_none()) && !self.read(OPERATION, ANY_ALERT).has_row().await? {
            return Ok(());
        }
        let table = [
            ("job", List::Texts(watched.iter().map(|it| it.job.as_str()).collect())),
            ("target", List::Texts(watched.iter().map(|it| it.target.as_str()).collect())),
            ("after_ms", List::Bigints(watched.iter().map(|it| it.alert_after.map(millis)).collect())),
        ];
        self.write(OPERATION, WATCH).bind(table).execute().await
    }

    /// Returns the watched jobs that the latest daemon of a known host has registered, ordered by name and target. A
    /// success in the database's future came from a wrong clock and is ignored.
    pub async fn silences(&self) -> Result<Vec<Silence>, StoreError> {
        read(self, None).await
    }

    /// Acquires the alert's notification lease for `ttl`. Returns `false` if another host holds it or has sent a
    /// notification since `seen` was read. Idempotent for the same lease ID.
    pub async fn start_alert(
        &self,
        lease: &NotificationLease,
        seen: &Silence,
        ttl: Duration,
    ) -> Result<bool, StoreError> {
        let query = lease.bind(self.write("claim an overdue-job alert", CLAIM));
        query.bind(ttl).bind(seen.since).bind(seen.told_for).has_row().await
    }

    /// Releases the lease after a notification was sent, and stores [`Silence::told_for`]: the silence's start after an
    /// alert, or `None` after its end. A host that failed to send lets the lease expire instead.
    ///
    /// Returns `false` if the lease expired and another host has acquired it. Safe to repeat.
    pub async fn stop_alert(
        &self,
        lease: &NotificationLease,
        told_for: Option<DateTime<Utc>>,
    ) -> Result<bool, StoreError> {
        lease.bind(self.write("record an overdue-job alert", RELEASE)).bind(told_for).has_row().await
    }
}

/// Returns the silences of one job, or of all.
pub(super) async fn read(store: &Store, job: Option<&JobName>) -> Result<Vec<Silence>, StoreError> {
    let query = store.read("check for overdue jobs", SILENCES).bind(job);
    let silences: Vec<(Silence, DateTime<Utc>)> =
        query.map(|row| Ok((rows::alert_state(row)?, column(row, "now")?))).await?;
    let subject = |silence: &Silence| Subject::new(&silence.job, &silence.target);
    let since: Vec<_> = silences.iter().map(|(silence, _)| (subject(silence), silence.since)).collect();
    let excuses = store.excuses(&since).await?;
    let chain = |silence: &Silence| excuses.of(&subject(silence)).chain(&subject(silence));
    let measure = |drains: &DrainedTimes| {
        Vec::from_iter(silences.iter().map(|(silence, now)| {
            let bounds = silence.since..*now;
            let mut excused = excuses.of(&subject(silence)).periods(&bounds);
            for drained in chain(silence).iter().filter_map(|member| drains.get(member)) {
                excused = excused.union(drained);
            }
            Silence { quiet: excused.time_outside(&bounds), ..silence.clone() }
        }))
    };
    // The drains are read only if they can change a verdict.
    let measured = measure(&DrainedTimes::new());
    let unconfirmed = measured.iter().filter(|silence| silence.is_overdue() && silence.told_for != Some(silence.since));
    let Some(since) = unconfirmed.clone().map(|silence| silence.since).min() else { return Ok(measured) };
    let members: HashSet<Subject> = unconfirmed.flat_map(chain).collect();
    Ok(measure(&store.drained_times(&Vec::from_iter(members), since).await?))
}

const ANY_ALERT: Sql = Sql::Same("SELECT job FROM silences LIMIT 1");

/// Whether the latest registration of the job `i` has the other `run_on`.
macro_rules! has_moved {
    () => {
        concat!(
            "EXISTS (SELECT 1 FROM job_progress p WHERE p.job = i.job AND (p.target = '') <> (i.target = '') AND ",
            watermark_is_active!("p"),
            ")"
        )
    };
}

/// Takes a table of job, target and alert delay. The advisory lock excludes a registration that retires watermarks,
/// which also deletes their `silences` rows. Nothing would delete a row that a slower host added after that.
#[rustfmt::skip]
const WATCH: Sql = Sql::Separate {
    postgres: concat!("
WITH turn AS MATERIALIZED (
    SELECT pg_advisory_xact_lock_shared(1668246384, 0)
), i AS MATERIALIZED (
    SELECT i.* FROM turn CROSS JOIN unnest($1::text[], $2::text[], $3::bigint[]) AS i (job, target, after_ms)
), gone AS (
    DELETE FROM silences s USING i WHERE s.job = i.job AND s.target = i.target AND i.after_ms IS NULL
)
INSERT INTO silences AS s (job, target, alert_after_ms, watched_since)
SELECT i.job, i.target, i.after_ms, cronlatch_now()
FROM i LEFT JOIN silences k ON k.job = i.job AND k.target = i.target
WHERE i.after_ms IS NOT NULL AND k.alert_after_ms IS DISTINCT FROM i.after_ms AND NOT ", has_moved!(), "
ORDER BY i.job, i.target
ON CONFLICT (job, target) DO UPDATE SET alert_after_ms = excluded.alert_after_ms
WHERE s.alert_after_ms <> excluded.alert_after_ms"),
    sqlite: concat!("
INSERT INTO silences AS s (job, target, alert_after_ms, watched_since)
SELECT i.job, i.target, i.after_ms, c.now
FROM cronlatch_now c CROSS JOIN ", json_table!("$1", [job, target, after_ms]), "
WHERE i.after_ms IS NOT NULL AND NOT ", has_moved!(), "
ON CONFLICT (job, target) DO UPDATE SET alert_after_ms = excluded.alert_after_ms
WHERE s.alert_after_ms <> excluded.alert_after_ms;
DELETE FROM silences WHERE (job, target) IN (
    SELECT i.job, i.target FROM ", json_table!("$1", [job, target, after_ms]), " WHERE i.after_ms IS NULL)"),
};

/// The success with which a silence began may have had a recovery too. Its end time is by a host's estimate of the clock,
/// so a recovery counts only if it is later by more than that estimate can be wrong.
const SILENCES: Sql = Sql::Composed(|dialect| {
    let during_silence = dialect.plus("v.told_for", "1 second");
    format!(
        "SELECT job, target, alert_after_ms, since, last_success, is_paused, told_for, cronlatch_now() AS now,
       is_being_told OR recovery_is_told AS is_being_told,
       recovery_was_told OR EXISTS (
           SELECT 1 FROM notices n
           WHERE n.job = v.job AND n.target = v.target AND n.told_through <= cronlatch_now()
             AND (n.recovery_due OR n.told_through > {during_silence})) AS recovery_was_told
FROM cronlatch_silences v WHERE job = $1 OR $1 IS NULL ORDER BY job, target"
    )
});

/// `told_for` is checked under the row lock, so only one concurrent caller succeeds. A success since the silence was
/// read prevents the alert, but not its end.
const CLAIM: Sql = Sql::Composed(|dialect| {
    let (until, is_available) = (dialect.plus_millis("cronlatch_now()", "$4"), is_available(dialect, "s"));
    format!(
        "UPDATE silences AS s SET teller = $3, telling_until = {until}
FROM cronlatch_silences v
WHERE s.job = $1 AND s.target = $2 AND v.job = s.job AND v.target = s.target
  AND s.told_for IS NOT DISTINCT FROM $6 AND (v.since = $5 OR $6 IS NOT NULL) AND {is_available}
RETURNING 1"
    )
});

const RELEASE: Sql = Sql::Same(
    "UPDATE silences SET teller = NULL, telling_until = NULL, told_for = $4
WHERE job = $1 AND target = $2 AND teller = $3
RETURNING job",
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_is_sent_once_and_its_end_only_after_an_alert() {
        let begun = DateTime::UNIX_EPOCH;
        let due = |quiet: u64, is_paused, told_for: Option<DateTime<Utc>>| {
            let silence = Silence {
                job: "job".to_owned(),
                target: Target::fleet(),
                alert_after: Duration::from_secs(10),
                since: begun,
                last_success: told_for.map(|_| begun),
                quiet: Duration::from_secs(quiet),
                is_paused,
                told_for,
                is_being_told: false,
                recovery_was_told: false,
            };
            silence.due()
        };
        let earlier = begun - chrono::TimeDelta::seconds(60);
        assert_eq!(due(9, false, None), None);
        assert_eq!(due(10, false, None), Some(SilenceAlert::Alert));
        assert_eq!(due(10, true, None), None, "paused");
        assert_eq!(due(10, false, Some(begun)), None, "already notified");
        assert_eq!(due(1, false, Some(earlier)), Some(SilenceAlert::End));
        assert_eq!(due(10, false, Some(earlier)), Some(SilenceAlert::End), "the previous silence ends first");
    }
}
