//! Maintenance windows and planned pauses.
//!
//! A job's row holds one pause, which is all that catch-up reads. The table `pause_windows` holds its
//! parts: the job's own pause, and its copy of each *shared* window, which pauses all jobs. *Applying* a window that has
//! started or changed gives the row the end and reason of the part that ends last. Any daemon or command may do that, at
//! any later time, with the same result. Until then, claims and the view `cronlatch_job_pauses` allow for the window.
//!
//! A pause that begins as a window *holds* owed work until its end, whereas `pause JOB` closes it. The history in `pauses`
//! tells the two apart.
//!
//! Database triggers keep the parts in step with [`Store::pause`] and
//! [`Store::resume`], and copy the shared windows to new jobs.
//!
//! The types are `pub` only because [`Store::pause_windows`] mentions them. They are not
//! exported.

use std::collections::{BTreeMap, HashSet};

use chrono::{DateTime, Utc};

use super::backend::{Backend, Query, Sql};
use super::rows::{Row, column};
use super::{PauseRequest, Store, StoreError, waits};
use crate::job::JobName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};

/// A job's own pause or a shared window.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PauseWindow {
    /// `None` for a shared window.
    pub job: Option<String>,
    pub from: DateTime<Utc>,
    pub until: Option<DateTime<Utc>>,
    pub by: Option<String>,
    pub reason: Option<String>,
    pub has_started: bool,
}

impl PauseWindow {
    pub(crate) fn contains(&self, at: DateTime<Utc>) -> bool {
        self.from <= at && self.until.is_none_or(|until| at < until)
    }
}

/// A `job` of `None` stands for the shared windows. Every method is safe to repeat.
impl Store {
    /// Returns the database's time.
    pub async fn now(&self) -> Result<DateTime<Utc>, StoreError> {
        self.read("read the time", Sql::Same("SELECT cronlatch_now() AS now")).one(|row| row.time("now")).await
    }

    /// Returns the windows that have not ended, ordered by start.
    pub(crate) async fn pause_windows(&self) -> Result<Vec<PauseWindow>, StoreError> {
        self.read("list pauses", WINDOWS).map(window).await
    }

    /// Returns the job's own pauses that have not ended, ordered by start.
    pub(crate) async fn own_windows(&self, job: &JobName) -> Result<Vec<PauseWindow>, StoreError> {
        self.read("list a job's pauses", OWN).bind(job).map(window).await
    }

    /// Returns the shared windows in effect from which the job has not been resumed.
    pub(crate) async fn windows_holding(&self, job: &JobName) -> Result<Vec<PauseWindow>, StoreError> {
        self.read("list a job's maintenance windows", HOLDING).bind(job).map(window).await
    }

    /// Returns the job and start of each pause since this time that is only a window or a planned pause.
    pub(crate) async fn holding_pauses(
        &self,
        jobs: &[&str],
        since: DateTime<Utc>,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        let query = self.read("read the pauses of jobs", HOLDING_PAUSES).unprepared().bind(jobs).bind(since);
        query.map(|row| Ok((column(row, "job")?, column(row, "paused_from")?))).await
    }

    /// Returns the origins of the runs and requests that no pause stops, because of `--even-if-paused`.
    pub(crate) async fn pause_overrides(&self) -> Result<HashSet<String>, StoreError> {
        const SQL: Sql =
            Sql::Same("SELECT CAST(id AS text) AS origin FROM requests WHERE kind = 'start' AND even_if_paused");
        Ok(self.read("list overrides of pauses", SQL).map(|row| column(row, "origin")).await?.into_iter().collect())
    }

    /// Stores a window, in place of one with the same start. Also prunes the windows that have ended.
    pub(crate) async fn plan_window(
        &self,
        job: Option<&JobName>,
        from: DateTime<Utc>,
        pause: &PauseRequest,
    ) -> Result<(), StoreError> {
        self.write("prune pauses", PRUNE).execute().await?;
        let entry = NewEntry::of_pause(job.map(JobName::as_str), Some(from), pause);
        let query = || {
            let query = self.write_and_notify("plan a pause", PLAN).bind(job.map_or("", JobName::as_str)).bind(from);
            query.bind(pause.until).bind(&pause.by).bind(pause.reason.as_ref()).recorded_as(entry.clone())
        };
        around_registrations(self, query).await.map(drop)
    }

    /// Ends the shared windows in effect.
    pub(crate) async fn end_shared_windows(&self, by: &Attribution) -> Result<(), StoreError> {
        let entry = NewEntry::new(Action::Resume, Object::Window, by.clone());
        let query = || self.write_and_notify("end a maintenance window", END_SHARED).bind(None::<DateTime<Utc>>);
        around_registrations(self, || query().recorded_as(entry.clone())).await.map(drop)
    }

    /// Ends the shared windows in effect in favor of the one that starts at `keep`.
    pub(crate) async fn replace_shared_windows(&self, keep: DateTime<Utc>) -> Result<(), StoreError> {
        around_registrations(self, || self.write_and_notify("end a maintenance window", END_SHARED).bind(keep))
            .await
            .map(drop)
    }

    /// Deletes the windows that have not started.
    pub async fn withdraw_windows(&self, job: Option<&str>, by: &Attribution) -> Result<(), StoreError> {
        let entry = NewEntry::new(Action::Withdraw, Object::job_or_window(job), by.clone());
        let query = || self.write_and_notify("withdraw a planned pause", WITHDRAW).bind(job);
        around_registrations(self, || query().recorded_as(entry.clone())).await.map(drop)
    }

    /// Gives new jobs their copies of the shared windows that ended between their loading and their registration.
    pub(crate) async fn join_ended_windows(&self, jobs: &[&str]) -> Result<(), StoreError> {
        if !jobs.is_empty() {
            self.write("apply past maintenance windows", JOIN_ENDED).bind(jobs).execute().await?;
        }
        Ok(())
    }

    /// Applies the windows that have started or changed. Returns how many waiting runs that closed, for each job.
    pub(crate) async fn apply_due_windows(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let mut closed = BTreeMap::new();
        for job in self.read("list due pauses", DUE).map(|row| column::<String>(row, "job")).await? {
            let runs = on_database!(self.write_pause_window(&job))? + waits::apply_pause(self, &job).await?;
            *closed.entry(job).or_default() += runs;
        }
        Ok(closed)
    }
}

/// Sends a change of the windows twice, and returns whether it has a row. On PostgreSQL, a registration that runs beside
/// the first neither sees the change nor is seen by it. The second follows once those have ended.
async fn around_registrations<'a>(
    backend: &'a Store,
    change: impl Fn() -> Query<'a, Store>,
) -> Result<bool, StoreError> {
    const WAIT: Sql =
        Sql::Separate { postgres: "SELECT 1 FROM pg_advisory_xact_lock(1668246384, 0)", sqlite: "SELECT 1" };
    change().execute().await?;
    backend.read("wait for registrations", WAIT).execute().await?;
    change().has_row().await
}

fn window(row: &impl Row) -> Result<PauseWindow, StoreError> {
    let job: String = column(row, "job")?;
    Ok(PauseWindow {
        job: (!row.boolean("is_shared")?).then_some(job),
        from: column(row, "starts_at")?,
        until: column(row, "ends_at")?,
        by: column(row, "made_by")?,
        reason: column::<Option<String>>(row, "reason")?.filter(|reason| !reason.is_empty()),
        has_started: row.boolean("has_started")?,
    })
}

macro_rules! open_windows {
    ($condition:literal) => {
        Sql::Same(concat!(
            "SELECT job, is_shared, starts_at, ends_at, made_by, reason, starts_at <= cronlatch_now() AS has_started
FROM pause_windows WHERE (ends_at IS NULL OR ends_at > cronlatch_now()) AND ",
            $condition,
            " ORDER BY starts_at, job"
        ))
    };
}

const WINDOWS: Sql = open_windows!("(job = '' OR NOT is_shared)");

const OWN: Sql = open_windows!("job = $1 AND NOT is_shared");

const HOLDING: Sql = open_windows!("job = $1 AND is_shared AND starts_at <= cronlatch_now()");

const HOLDING_PAUSES: Sql = Sql::Composed(|dialect| {
    let jobs = dialect.in_list("$1");
    format!("SELECT job, paused_from FROM pauses WHERE job {jobs} AND paused_from >= $2 AND holds_from = paused_from")
});

/// The ended copy of a window that continues shows that its job was resumed. An original stays for a day, in which it
/// excuses the hosts that were down.
const PRUNE: Sql = Sql::Composed(|dialect| {
    format!(
        "DELETE FROM pause_windows
WHERE is_applied AND ends_at <= cronlatch_now() AND (job <> '' OR ends_at < {}) AND NOT EXISTS (
    SELECT 1 FROM pause_windows o
    WHERE o.job = '' AND o.starts_at = pause_windows.starts_at AND (o.ends_at IS NULL OR o.ends_at > cronlatch_now()))",
        dialect.plus("cronlatch_now()", "-1 day")
    )
});

#[rustfmt::skip]
const PLAN: Sql = Sql::Same(concat!("
INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
SELECT job, $1 = '', $2, $3, $4, $5, job = ''
FROM (SELECT $1 AS job UNION SELECT job FROM job_progress p WHERE $1 = '' AND ", watermark_is_active!("p"), ") AS paused
WHERE true ORDER BY job
ON CONFLICT (job, is_shared, starts_at) DO UPDATE
SET ends_at = excluded.ends_at, made_by = excluded.made_by, reason = excluded.reason, is_applied = excluded.is_applied
RETURNING job"));

/// A job that has been paused since the window began is left out. Either its copy has been applied and pruned, or a later
/// pause has, and pauses can only be applied in order.
const JOIN_ENDED: Sql = Sql::Composed(|dialect| {
    format!(
        "INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
SELECT DISTINCT p.job, true, w.starts_at, w.ends_at, w.made_by, w.reason, false FROM pause_windows w CROSS JOIN job_progress p
WHERE w.job = '' AND w.ends_at <= cronlatch_now() AND p.job {} AND {} AND p.caught_up_through < w.ends_at
  AND NOT EXISTS (SELECT 1 FROM pauses k WHERE k.job = p.job AND (k.paused_until IS NULL OR k.paused_until > w.starts_at))
ORDER BY p.job, w.starts_at
ON CONFLICT DO NOTHING",
        dialect.in_list("$1"),
        watermark_is_active!("p")
    )
});

const END_SHARED: Sql = Sql::Same(
    "UPDATE pause_windows SET ends_at = cronlatch_now(), is_applied = (job = '')
WHERE is_shared AND starts_at <= cronlatch_now() AND (ends_at IS NULL OR ends_at > cronlatch_now())
  AND (starts_at <> $1 OR $1 IS NULL)
RETURNING job",
);

const WITHDRAW: Sql = Sql::Same(
    "DELETE FROM pause_windows
WHERE starts_at > cronlatch_now() AND (job = $1 AND NOT is_shared OR $1 IS NULL AND is_shared)
RETURNING job",
);

/// A job is listed once for each step that it needs.
const DUE: Sql = Sql::Same(
    "SELECT DISTINCT starts_at, job FROM pause_windows WHERE NOT is_applied AND starts_at <= cronlatch_now()
ORDER BY starts_at, job",
);
