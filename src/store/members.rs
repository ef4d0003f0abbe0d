//! The hosts that belong to the cluster, whether or not they have a daemon, and the periods that excuse their absence.
//!
//! A host is *absent* if it has no row in `hosts`, `host_jobs.stopped_at` is set and it was not forgotten. Earlier
//! releases neither read nor set that column. They therefore do not take an absent host for a dead one, and the hosts
//! that stopped under them are not absent.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::backend::{Backend, Dialect, Sql};
use super::fleet::labels;
use super::pruning::OPERATION;
use super::rows::{Row, column, millis};
use super::{Retention, Store, StoreError};
use crate::clock::{Period, Periods};
use crate::fleet::{HostName, InstanceId, Label};
use crate::job::outline::{AMENDED, HostJobs, JobOutlines, amended_digest};

/// The shortest time for which pruning keeps a per-host watermark.
const MIN_KEEP: Duration = Duration::from_secs(7 * 86_400);

#[derive(Clone, Debug)]
pub struct AbsentHost {
    pub(crate) name: HostName,
    pub(crate) since: DateTime<Utc>,
    pub(crate) labels: BTreeSet<Label>,
    /// Whether its last daemon was pruned as dead. Otherwise it stopped cleanly.
    pub(crate) has_died: bool,
}

impl AbsentHost {
    pub(crate) fn state(&self) -> &'static str {
        if self.has_died { "dead" } else { "stopped" }
    }
}

/// A member with `[daemon] ephemeral`.
#[derive(Clone, Debug)]
pub struct EphemeralHost {
    pub(crate) name: HostName,
    /// Whether one of its runs has an `on_stop` that no host has completed.
    pub(crate) owes_cleanup: bool,
    /// Whether its last daemon was pruned as dead.
    pub(crate) is_pruned: bool,
}

/// The author of the drain that stands for a daemon's shutdown. That of an operator has the form `USER@HOST`.
pub(crate) const SHUTDOWN: &str = "a shutdown of its daemon";

/// The expected part of a host's drain, or a maintenance window with an end, which covers all hosts.
#[derive(Clone, Debug)]
pub struct HostExcuse {
    pub(crate) host: Option<HostName>,
    pub(crate) period: Period,
}

impl HostExcuse {
    pub(crate) fn periods(all: &[Self], host: &HostName) -> Periods {
        let own = all.iter().filter(|excuse| excuse.host.as_ref().is_none_or(|own| own == host));
        own.map(|excuse| excuse.period.clone()).collect()
    }
}

/// The problems that a daemon alerts on by itself, and that no other table shows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DaemonTrouble {
    /// Why its claims keep failing although its heartbeats succeed.
    pub claim_error: Option<String>,
    pub has_invalid_config: bool,
}

/// Every method is safe to repeat.
impl Store {
    /// Resets what is recorded about a daemon's host. Call it after the first heartbeat, so that the host is a member
    /// throughout.
    pub async fn join(&self, instance: InstanceId) -> Result<(), StoreError> {
        self.write("record this host's start", JOIN).bind(instance).execute().await
    }

    /// Retires the watermarks of a host that is forgotten and has been away for longer than `away`, so that its own copies
    /// of jobs count as new when it registers them.
    pub(crate) async fn retire_if_forgotten(&self, host: &HostName, away: Duration) -> Result<(), StoreError> {
        self.write("record this host's start", RETIRE_IF_FORGOTTEN).bind(host).bind(-millis(away)).execute().await
    }

    /// Returns the absent hosts, ordered by name.
    pub async fn absent_hosts(&self) -> Result<Vec<AbsentHost>, StoreError> {
        self.read("list the stopped hosts", ABSENT_HOSTS).map(absent_host).await
    }

    /// Replaces the recorded jobs of a stopped or dead host. Returns `false` if it has returned or its record has changed.
    pub(crate) async fn edit_absent_host(&self, record: &HostJobs, jobs: &JobOutlines) -> Result<bool, StoreError> {
        let digest = amended_digest(jobs);
        let jobs = serde_json::to_string(jobs).expect("outlines serialize to JSON");
        let query = self.write("edit the jobs of a stopped host", EDIT_ABSENT_HOST).bind(&record.host);
        query.bind(&record.schedule_digest).bind(digest).bind(jobs).has_row().await
    }

    /// Lets the host's current drain excuse it for `time` from now.
    pub async fn expect_drain(&self, host: &HostName, time: Duration) -> Result<(), StoreError> {
        self.write("record the length of a drain", EXPECT_DRAIN).bind(host).bind(time).execute().await
    }

    /// Records that the host's daemon is stopping and waits for its runs, as a drain that ends `time` from now. A drain
    /// with an end refuses no claims, so it only excuses. Zero ends it.
    pub(crate) async fn expect_shutdown(&self, host: &HostName, time: Duration) -> Result<(), StoreError> {
        let write = |sql| self.write("record this host's shutdown", sql).bind(host).bind(SHUTDOWN).bind(time);
        if write(EXTEND_SHUTDOWN).has_row().await? || time.is_zero() {
            return Ok(());
        }
        write(BEGIN_SHUTDOWN).execute().await?;
        self.write(OPERATION, PRUNE_DRAINS).execute().await
    }

    pub(crate) async fn set_host_settings(
        &self,
        host: &HostName,
        is_ephemeral: bool,
        max_running_jobs: u32,
    ) -> Result<(), StoreError> {
        self.write("record this host's jobs", SET_SETTINGS)
            .bind(host)
            .bind(is_ephemeral)
            .bind(max_running_jobs)
            .execute()
            .await
    }

    /// Returns the `max_running_jobs` of the hosts that have recorded it.
    pub(crate) async fn run_limits(&self) -> Result<Vec<(HostName, i64)>, StoreError> {
        let query = self.read("read the run limits of the hosts", RUN_LIMITS);
        query.map(|row| Ok((column(row, "host")?, column(row, "max_running_jobs")?))).await
    }

    pub(crate) async fn ephemeral_hosts(&self) -> Result<Vec<EphemeralHost>, StoreError> {
        self.read("list the ephemeral hosts", EPHEMERAL_HOSTS).map(ephemeral_host).await
    }

    /// Whether no host could start a run at this time, because of lost commits or the wait after their repair.
    pub(crate) async fn were_starts_held(&self, at: DateTime<Utc>) -> Result<bool, StoreError> {
        self.read("read the restores", WERE_STARTS_HELD).bind(at).has_row().await
    }

    /// Returns the excuses that are planned or in effect, or that ended in the last day.
    pub(crate) async fn host_excuses(&self) -> Result<Vec<HostExcuse>, StoreError> {
        self.read("list drains and maintenance windows", EXCUSES).map(excuse).await
    }

    /// Records why the host's daemon refuses its token file, or that it no longer does.
    pub(crate) async fn set_token_error(&self, host: &HostName, error: Option<&str>) -> Result<(), StoreError> {
        self.write("record the state of the token file", SET_TOKEN_ERROR).bind(host).bind(error).execute().await
    }

    pub(crate) async fn token_errors(&self) -> Result<Vec<(HostName, String)>, StoreError> {
        let query = self.read("list the refused token files", TOKEN_ERRORS);
        query.map(|row| Ok((column(row, "host")?, column(row, "token_error")?))).await
    }

    /// This changes the daemon's row in `hosts`, which has room for it even if the disk is full.
    pub(crate) async fn set_trouble(&self, instance: InstanceId, trouble: &DaemonTrouble) -> Result<(), StoreError> {
        let query = self.write("record the daemon's problems", SET_TROUBLE).bind(instance);
        query.bind(trouble.claim_error.as_deref()).bind(trouble.has_invalid_config).execute().await
    }

    /// Returns the daemons that have recorded any, whether they are alive or not.
    pub(crate) async fn troubles(&self) -> Result<Vec<(InstanceId, DaemonTrouble)>, StoreError> {
        let query = self.read("list the daemons' problems", TROUBLES);
        query
            .map(|row| {
                let claim_error = column(row, "claim_error")?;
                let has_invalid_config = column(row, "has_invalid_config")?;
                Ok((column(row, "instance")?, DaemonTrouble { claim_error, has_invalid_config }))
            })
            .await
    }
}

/// Must precede the pruning of hosts and watermarks. It marks the records of absent hosts as recent, which every release
/// then keeps.
pub(super) async fn keep_absent_hosts(store: &Store, retention: &Retention) -> Result<(), StoreError> {
    for sql in [MARK_DEAD, UNMARK_LIVE, REFRESH_HOST_JOBS] {
        store.write(OPERATION, sql).execute().await?;
    }
    let keep = retention.keep.max(retention.horizon).max(MIN_KEEP);
    store.write(OPERATION, REFRESH_WATERMARKS).bind(-millis(keep)).execute().await
}

fn absent_host(row: &impl Row) -> Result<AbsentHost, StoreError> {
    Ok(AbsentHost {
        name: column(row, "host")?,
        since: column(row, "stopped_at")?,
        labels: labels(row.text("labels")?),
        has_died: column(row, "has_died")?,
    })
}

fn ephemeral_host(row: &impl Row) -> Result<EphemeralHost, StoreError> {
    Ok(EphemeralHost {
        name: column(row, "host")?,
        owes_cleanup: column(row, "owes_cleanup")?,
        is_pruned: column(row, "is_pruned")?,
    })
}

fn excuse(row: &impl Row) -> Result<HostExcuse, StoreError> {
    let period = row.time("starts_at")?..row.time("ends_at")?;
    Ok(HostExcuse { host: column(row, "host")?, period })
}

/// Selects the absent hosts in `host_jobs`.
pub(super) const IS_ABSENT: &str = "stopped_at IS NOT NULL AND NOT forgotten AND host NOT IN (SELECT name FROM hosts)";

/// Part of the repair after a restore at `$1`, which deletes the daemons that are not live. Pruning unmarks the others.
pub(super) const MARK_RESTORED: &str =
    "UPDATE host_jobs SET stopped_at = $1, has_died = false WHERE host IN (SELECT name FROM hosts)";

const JOIN: Sql = Sql::Same(
    "UPDATE host_jobs SET stopped_at = NULL, has_died = false, token_error = NULL, labels = h.labels
FROM hosts h WHERE h.instance = $1 AND h.name = host_jobs.host",
);

/// The record of a forgotten host can be pruned before its watermarks.
const RETIRE_IF_FORGOTTEN: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE job_progress SET digest = {}, removed_at = NULL
WHERE target = $1 AND target <> '' AND $1 NOT IN (SELECT name FROM hosts)
  AND NOT EXISTS (SELECT 1 FROM host_jobs WHERE host = $1 AND (NOT forgotten OR seen_at > {}))",
        retired_digest!(),
        dialect.plus_millis("cronlatch_now()", "$2")
    )
});

const ABSENT_HOSTS: Sql = Sql::Composed(|_| {
    format!("SELECT host, stopped_at, labels, has_died FROM host_jobs WHERE {IS_ABSENT} ORDER BY host")
});

/// A host that has just registered is about to send its first heartbeat.
const EDIT_ABSENT_HOST: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE host_jobs SET schedule_digest = $3, jobs = $4, complete_digest = CASE WHEN complete_digest = $2 THEN $3 END
WHERE host = $1 AND schedule_digest = $2 AND NOT forgotten
  AND NOT EXISTS (SELECT 1 FROM hosts h WHERE h.name = $1 AND {})
  AND (seen_at <= stopped_at OR seen_at <= (SELECT max(h.seen_at) FROM hosts h WHERE h.name = $1) OR seen_at < {})
RETURNING host",
        host_is_live!(dialect, "h"),
        dialect.plus("cronlatch_now()", "-1 minute")
    )
});

/// The end of the time that a row of `host_drains` excuses.
pub(super) fn drain_excuses_until(dialect: Dialect) -> String {
    let expected = format!("coalesce(expected_until, {})", dialect.plus("drained_from", "1 hour"));
    format!("{}({expected}, coalesce(drained_to, {expected}))", dialect.least())
}

const EXPECT_DRAIN: Sql = Sql::Composed(|dialect| {
    let until = dialect.plus_millis("cronlatch_now()", "$2");
    format!("UPDATE host_drains SET expected_until = {until} WHERE host = $1 AND drained_to IS NULL")
});

const BEGIN_SHUTDOWN: Sql = Sql::Composed(|dialect| {
    let until = dialect.plus_millis("c.now", "$3");
    format!(
        "INSERT INTO host_drains (host, made_by, drained_from, drained_to, expected_until)
SELECT $1, $2, c.now, {until}, {until} FROM {}",
        dialect.clock()
    )
});

const EXTEND_SHUTDOWN: Sql = Sql::Composed(|dialect| {
    let until = dialect.plus_millis("cronlatch_now()", "$3");
    format!(
        "UPDATE host_drains SET drained_to = {until}, expected_until = {until}
WHERE host = $1 AND made_by = $2 AND drained_to > (SELECT cronlatch_now()) RETURNING host"
    )
});

const PRUNE_DRAINS: Sql = Sql::Composed(|dialect| {
    format!("DELETE FROM host_drains WHERE drained_to < {}", dialect.plus("(SELECT cronlatch_now())", "-90 days"))
});

const SET_SETTINGS: Sql = Sql::Same(
    "UPDATE host_jobs SET is_ephemeral = $2, max_running_jobs = $3
WHERE host = $1 AND (is_ephemeral <> $2 OR max_running_jobs IS DISTINCT FROM $3)",
);

const RUN_LIMITS: Sql = Sql::Same("SELECT host, max_running_jobs FROM host_jobs WHERE max_running_jobs IS NOT NULL");

const EPHEMERAL_HOSTS: Sql = Sql::Composed(|_| {
    format!(
        "SELECT host, host IN (SELECT host FROM cleanups WHERE NOT is_for_own_host) AS owes_cleanup,
       has_died AND {IS_ABSENT} AS is_pruned
FROM host_jobs WHERE NOT forgotten AND is_ephemeral"
    )
});

const WERE_STARTS_HELD: Sql = Sql::Same(
    "SELECT id FROM restores WHERE coalesce(noticed_at, restored_at) <= $1 AND (restored_at IS NULL OR held_until > $1)",
);

const EXCUSES: Sql = Sql::Composed(|dialect| {
    let (ends_at, day_ago) = (drain_excuses_until(dialect), dialect.plus("(SELECT cronlatch_now())", "-1 day"));
    format!(
        "SELECT host, drained_from AS starts_at, {ends_at} AS ends_at
FROM host_drains WHERE drained_to IS NULL OR drained_to > {day_ago}
UNION ALL SELECT NULL, starts_at, ends_at FROM pause_windows WHERE job = '' AND ends_at > {day_ago}"
    )
});

const SET_TOKEN_ERROR: Sql =
    Sql::Same("UPDATE host_jobs SET token_error = $2 WHERE host = $1 AND token_error IS DISTINCT FROM $2");

const SET_TROUBLE: Sql = Sql::Same(
    "UPDATE hosts SET claim_error = $2, has_invalid_config = $3
     WHERE instance = $1 AND (claim_error IS DISTINCT FROM $2 OR has_invalid_config <> $3)",
);

const TROUBLES: Sql = Sql::Same(
    "SELECT instance, claim_error, has_invalid_config FROM hosts WHERE claim_error IS NOT NULL OR has_invalid_config",
);

const TOKEN_ERRORS: Sql =
    Sql::Same("SELECT host, token_error FROM host_jobs WHERE token_error IS NOT NULL ORDER BY host");

/// Pruning deletes a dead daemon after a day. This comes much earlier, so that no row expires unmarked during a round.
const MARK_DEAD: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE host_jobs SET stopped_at = h.seen_at, has_died = true, labels = h.labels FROM hosts h
WHERE h.name = host_jobs.host AND h.seen_at < {} AND (stopped_at IS NULL OR stopped_at < h.seen_at)
  AND (h.name, h.seen_at) IN (SELECT name, max(seen_at) FROM hosts GROUP BY name)",
        dialect.plus("cronlatch_now()", "-12 hours")
    )
});

/// A daemon that was only frozen does not join again.
const UNMARK_LIVE: Sql = Sql::Same(
    "UPDATE host_jobs SET stopped_at = NULL, has_died = false
WHERE stopped_at < (SELECT max(h.seen_at) FROM hosts h WHERE h.name = host_jobs.host)",
);

const REFRESH_HOST_JOBS: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE host_jobs SET seen_at = cronlatch_now() WHERE stopped_at IS NOT NULL AND NOT forgotten AND seen_at < {}",
        dialect.plus("cronlatch_now()", "-1 day")
    )
});

/// No run of a job is pruned until all of its watermarks have passed it, so these follow the start of the history, `$1`
/// milliseconds from now.
const REFRESH_WATERMARKS: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE job_progress SET seen_at = cronlatch_now(), caught_up_through = {}(caught_up_through, {})
WHERE (job, target) IN (
    SELECT job, target FROM job_progress p
    WHERE p.target <> '' AND p.seen_at < {} AND {}
      AND p.target IN (
          SELECT host FROM host_jobs WHERE (stopped_at IS NOT NULL OR schedule_digest LIKE '{AMENDED}%') AND NOT forgotten)
    {})",
        dialect.greatest(),
        dialect.plus_millis("cronlatch_now()", "$1"),
        dialect.plus("(SELECT cronlatch_now())", "-1 day"),
        watermark_is_active!("p"),
        dialect.pick("FOR UPDATE OF p SKIP LOCKED", "")
    )
});
