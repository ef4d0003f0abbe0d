//! What a stopped or crashed run leaves to do, and the notes that are added to a run.
//!
//! A *cleanup* is the `on_stop` of one run. It is recorded before the job starts and deleted once it is known to be
//! done or unnecessary, so no crash can lose it. It is *owed* while the run no longer has its lock. The view
//! `cronlatch_owed_cleanups` defines that, and every caller then finds the lock held.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use super::backend::{Backend, Sql};
use super::rows::{self, Row, between, column};
use super::{Holder, RunKey, Store, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::lock::{FencingToken, Owner, Resource, split_slot};
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::trigger::{ManualDetails, RunId, Target, Trigger};

/// The run whose `on_stop` may be needed.
#[derive(Clone, Debug)]
pub struct Cleanup {
    pub run: RunId,
    pub job: JobName,
    pub target: Target,
    pub host: HostName,
    /// The slot that the run was granted.
    pub resource: Resource,
    pub token: FencingToken,
    pub details: CleanupDetails,
}

/// The rest of the run's environment. It is stored as JSON, so the names must not change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CleanupDetails {
    pub scheduled_at: DateTime<Utc>,
    pub attempt: u32,
    #[serde(rename = "particulars")]
    pub manual: ManualDetails,
    /// Whether the job had `on_stop_local`, so that no other host can end the run's work.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_local: bool,
    /// How often another host has done the cleanup after a failure, and left it to the run's own host to repeat.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub repetition: u32,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[derive(Clone, Debug)]
pub struct OwedCleanup {
    pub cleanup: Cleanup,
    /// Whether the run's host has a live daemon. No other host runs the cleanup then.
    pub has_daemon: bool,
    /// The value of `CRONLATCH_STOP_REASON`.
    pub reason: String,
    /// The number of failures, and the latest one.
    pub tries: u32,
    pub error: Option<String>,
    pub due_in: Duration,
}

/// An active run of a daemon, with what is needed to end it.
#[derive(Clone, Debug)]
pub struct LeftRun {
    pub key: RunKey,
    pub trigger: Trigger,
    pub attempt: u32,
    pub host: String,
}

#[derive(Clone, Debug, Default)]
pub struct RunNotes {
    /// The end of the output of cleanups that ran after the run had ended.
    pub cleanup_output: Option<String>,
    /// Why the run's host was chosen.
    pub host_choice: Option<String>,
}

/// Every method is safe to repeat. A write that arrives late does not affect a later grant to the same run.
impl Store {
    /// Records a cleanup unless it exists. With `is_alone`, it keeps all slots of `lock` from being granted.
    pub(crate) async fn expect_cleanup(
        &self,
        cleanup: &Cleanup,
        lock: &Resource,
        is_alone: bool,
        is_for_own_host: bool,
    ) -> Result<(), StoreError> {
        let Cleanup { run, job, target, host, resource, token, details } = cleanup;
        let query = self.write("record a cleanup", EXPECT).bind(*run).bind(job).bind(target).bind(host);
        let query = query.bind(lock).bind(resource).bind(token.get()).bind(is_alone).bind(is_for_own_host);
        query.bind(serde_json::json!(details).to_string()).execute().await
    }

    /// Deletes a cleanup.
    pub(crate) async fn settle_cleanup(&self, run: RunId, token: FencingToken) -> Result<(), StoreError> {
        self.write("end a cleanup", SETTLE).bind(run).bind(token.get()).execute().await
    }

    /// Deletes a cleanup that an operator has given up.
    pub async fn clear_cleanup(&self, cleanup: &Cleanup, by: &Attribution) -> Result<(), StoreError> {
        let entry = NewEntry::new(Action::Clear, Object::Job(cleanup.job.as_str()), by.clone());
        let query = self.write("clear a cleanup", SETTLE).bind(cleanup.run).bind(cleanup.token.get());
        query.recorded_as(entry.on_host(Some(&cleanup.host))).execute().await
    }

    /// Records that another host has done a cleanup, so that it is left only to the run's own.
    pub(crate) async fn leave_cleanup_to_own_host(&self, cleanup: &Cleanup) -> Result<(), StoreError> {
        let details = CleanupDetails { repetition: cleanup.details.repetition + 1, ..cleanup.details.clone() };
        let query = self.write("end a cleanup", LEAVE_TO_OWN_HOST).bind(cleanup.run).bind(cleanup.token.get());
        query.bind(serde_json::json!(details).to_string()).execute().await
    }

    /// Records a failure, after which the cleanup is owed whether or not its host has a daemon. The next try is due after `delay`.
    pub(crate) async fn fail_cleanup(
        &self,
        of: &Cleanup,
        reason: &str,
        error: &str,
        delay: Duration,
    ) -> Result<(), StoreError> {
        let query = self.write("record a failed cleanup", FAIL).bind(of.run).bind(of.token.get());
        query.bind(reason).bind(error).bind(delay).execute().await
    }

    /// Sets [`CleanupDetails::is_local`], for a job that got `on_stop_local` after the run had begun.
    pub(crate) async fn make_cleanup_local(&self, cleanup: &Cleanup) -> Result<(), StoreError> {
        let details = CleanupDetails { is_local: true, ..cleanup.details.clone() };
        let query =
            self.write("record a cleanup", SET_DETAILS).unprepared().bind(cleanup.run).bind(cleanup.token.get());
        query.bind(serde_json::json!(details).to_string()).execute().await
    }

    /// Returns the owed cleanups, oldest first.
    pub async fn owed_cleanups(&self) -> Result<Vec<OwedCleanup>, StoreError> {
        self.read("list owed cleanups", OWED).map(owed_cleanup).await
    }

    /// Returns the owed cleanup that holds a lock or slot, in the form of a holder without a lease.
    pub(crate) async fn cleanup_holder(&self, resource: &Resource) -> Result<Option<Holder>, StoreError> {
        let query = self.read("read a lock", HOLDER).bind(resource).bind(split_slot(resource.as_str()).0);
        query.optional(rows::holder).await
    }

    /// Returns the active runs of a daemon.
    pub(crate) async fn runs_of_daemon(&self, instance: InstanceId) -> Result<Vec<LeftRun>, StoreError> {
        self.read("list the runs of an earlier daemon", LEFT_BY).unprepared().bind(instance).map(left_run).await
    }

    /// Returns the number of active runs on each host, except those of the given jobs.
    pub(crate) async fn host_loads(&self, except: Vec<&str>) -> Result<Vec<(String, usize)>, StoreError> {
        let query = self.read("count active runs", LOADS).unprepared().bind(except);
        query.map(|row| Ok((column(row, "name")?, usize::try_from(row.bigint("running")?).unwrap_or_default()))).await
    }

    /// Appends to the run's `cleanup_output`, and replaces its `host_choice`.
    pub(crate) async fn add_run_notes(&self, run: RunId, notes: &RunNotes) -> Result<(), StoreError> {
        let query = self.write("add a note to a run", ADD_NOTES).unprepared().bind(run);
        query.bind(notes.cleanup_output.as_ref()).bind(notes.host_choice.as_ref()).execute().await
    }

    pub(crate) async fn run_notes(&self, run: RunId) -> Result<RunNotes, StoreError> {
        let query = self.read("read the notes of a run", NOTES).unprepared().bind(run);
        let notes = query.optional(|row| {
            Ok(RunNotes { cleanup_output: column(row, "cleanup_output")?, host_choice: column(row, "host_choice")? })
        });
        Ok(notes.await?.unwrap_or_default())
    }
}

fn owed_cleanup(row: &impl Row) -> Result<OwedCleanup, StoreError> {
    let cleanup = Cleanup {
        run: column(row, "run")?,
        job: column(row, "job")?,
        target: column(row, "target")?,
        host: HostName::new(row.text("host")?).map_err(rows::malformed)?,
        resource: column(row, "resource")?,
        token: column(row, "token")?,
        details: serde_json::from_str(row.text("details")?).map_err(rows::malformed)?,
    };
    Ok(OwedCleanup {
        cleanup,
        has_daemon: column(row, "has_daemon")?,
        reason: column(row, "reason")?,
        tries: u32::try_from(row.bigint("tries")?).unwrap_or(u32::MAX),
        error: column(row, "error")?,
        due_in: between(column(row, "now")?, column(row, "due_at")?),
    })
}

fn left_run(row: &impl Row) -> Result<LeftRun, StoreError> {
    let owner = Owner::new(row.text("owner")?).map_err(rows::malformed)?;
    let key =
        RunKey { run: column(row, "id")?, owner, resource: column(row, "resource")?, token: column(row, "token")? };
    Ok(LeftRun { key, trigger: rows::trigger(row)?, attempt: rows::attempt_number(row)?, host: column(row, "host")? })
}

/// A run that was requeued before it started keeps its ID, so the row of an earlier grant is replaced.
const EXPECT: Sql = Sql::Same(
    "INSERT INTO cleanups (run, job, target, host, lock, resource, token, is_alone, is_for_own_host, details, created_at,
                      due_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, cronlatch_now(), cronlatch_now())
ON CONFLICT (run) DO UPDATE
SET host = $4, lock = $5, resource = $6, token = $7, is_alone = $8, is_for_own_host = $9, tries = 0, error = NULL
WHERE cleanups.token < $7",
);

const SETTLE: Sql = Sql::Same("DELETE FROM cleanups WHERE run = $1 AND token = $2 RETURNING run");

/// The repetition counts only after a failure, which another host may have recorded while the command ran.
const LEAVE_TO_OWN_HOST: Sql = Sql::Same(
    "UPDATE cleanups
SET is_for_own_host = true, tries = 0, error = NULL, details = CASE WHEN error IS NULL THEN details ELSE $3 END
WHERE run = $1 AND token = $2",
);

const SET_DETAILS: Sql = Sql::Same("UPDATE cleanups SET details = $3 WHERE run = $1 AND token = $2");

const FAIL: Sql = Sql::Composed(|dialect| {
    let due_at = dialect.plus_millis("cronlatch_now()", "$5");
    format!(
        "UPDATE cleanups SET reason = $3, error = $4, tries = tries + 1, due_at = {due_at},
    is_for_own_host = false
WHERE run = $1 AND token = $2"
    )
});

const OWED: Sql = Sql::Same(
    "SELECT run, job, target, host, resource, token, details, has_daemon, reason, tries, error, due_at,
       cronlatch_now() AS now
FROM cronlatch_owed_cleanups ORDER BY run",
);

const HOLDER: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT c.now, $1 AS resource, o.owner, o.token, o.created_at AS acquired_at, c.now AS expires_at, o.run AS lock_run
FROM {} CROSS JOIN cronlatch_owed_cleanups o WHERE o.lock IN ($1, $2) AND (o.is_alone OR o.resource = $1)
ORDER BY o.created_at LIMIT 1",
        dialect.clock()
    )
});

/// The lock has the owner with its secret. If the run has lost the lock, the public owner is enough to end the run.
const LEFT_BY: Sql = Sql::Same(
    "SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.host, r.resource, r.token,
       coalesce(l.owner, r.owner) AS owner
FROM runs r LEFT JOIN distributed_locks l ON l.resource = r.resource AND l.token = r.token
WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' AND r.instance = $1",
);

const LOADS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('waiting', 'claimed', 'running') AND state <> 'waiting' AND NOT (job {}) GROUP BY host",
        dialect.in_list("$1")
    )
});

const ADD_NOTES: Sql = Sql::Composed(|dialect| {
    let output = dialect
        .pick("right(coalesce(cleanup_output, '') || $2, 16384)", "substr(coalesce(cleanup_output, '') || $2, -16384)");
    format!(
        "UPDATE runs SET cleanup_output = coalesce({output}, cleanup_output), host_choice = coalesce($3, host_choice)
WHERE id = $1"
    )
});

const NOTES: Sql = Sql::Same("SELECT cleanup_output, host_choice FROM runs WHERE id = $1");

#[cfg(test)]
mod tests;
