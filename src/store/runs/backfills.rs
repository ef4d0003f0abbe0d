//! Backfills: reruns of many scheduled times of one job, which are queued at once.
//!
//! Each is an owed waiting run with a closed request, as if a host had claimed the rerun and found the lock held. The
//! waiting policy therefore starts them one by one, oldest first. The runs belong to the
//! job's backlog, and a scheduled or downstream run that they hold up joins it instead of being skipped.

use std::ops::Range;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::backend::{Backend, Dialect, List, Sql};
use crate::store::rows::column;
use crate::store::{Cancel, ManualRequest, Store, StoreError};
use crate::trigger::{RerunOf, RunId, Target};

/// One rerun of a backfill.
#[derive(Clone, Debug)]
pub struct BackfillRun {
    /// The run and the scheduled time that it repeats.
    pub of: RerunOf,
    /// The trigger's target.
    pub target: Target,
    /// The only host that may take it. It must be set if the target is a host.
    pub host: Option<HostName>,
}

impl Store {
    /// Returns each target of a job with the scheduled times that have fallen due during one of its pauses. Those never
    /// start by themselves, but get their record only minutes later.
    pub(crate) async fn paused_times(&self, job: &JobName) -> Result<Vec<(Target, Range<DateTime<Utc>>)>, StoreError> {
        let query = self.read("list recent pauses", PAUSED_TIMES).bind(job);
        query.map(|row| Ok((column(row, "target")?, column(row, "paused_from")?..column(row, "paused_until")?))).await
    }

    /// Returns up to `limit` times within `period` for which the schedule of one of `jobs` has made a run.
    pub(crate) async fn scheduled_runs(
        &self,
        jobs: &[&str],
        period: &Range<DateTime<Utc>>,
        limit: u32,
    ) -> Result<Vec<DateTime<Utc>>, StoreError> {
        let query = self.read("list scheduled times", SCHEDULED_RUNS).unprepared().bind(jobs);
        query.bind(period.start).bind(period.end).bind(limit).map(|row| column(row, "scheduled_at")).await
    }

    /// Queues `reruns` in their order and in one transaction, with the job, user, reason and `even_if_paused` of
    /// `request`. Returns their times and hosts. It leaves out those that have an open run or request or, unless
    /// `repeats_successes`, a success, so concurrent calls queue nothing twice.
    pub async fn queue_backfill(
        &self,
        request: &ManualRequest,
        reruns: &[BackfillRun],
        repeats_successes: bool,
    ) -> Result<Vec<(DateTime<Utc>, Option<HostName>)>, StoreError> {
        let ManualRequest { job, by, reason, even_if_paused, .. } = request;
        let columns = [
            ("request", List::Uuids(reruns.iter().map(|_| Uuid::now_v7()).collect())),
            ("run", List::Uuids(reruns.iter().map(|_| *RunId::generate().as_uuid()).collect())),
            ("rerun_at", List::Times(reruns.iter().map(|run| run.of.scheduled_at).collect())),
            ("target", List::Texts(reruns.iter().map(|run| run.target.as_str()).collect())),
            ("rerun_of", List::Uuids(reruns.iter().map(|run| *run.of.run.as_uuid()).collect())),
            ("host", List::Texts(reruns.iter().map(|run| run.host.as_ref().map_or("", HostName::as_str)).collect())),
        ];
        let query = self.write_and_notify("queue a backfill", QUEUE).bind(job).bind(by).bind(reason.as_ref());
        let times = || reruns.iter().map(|run| run.of.scheduled_at);
        let entry = NewEntry::new(Action::Backfill, Object::Job(job.as_str()), Attribution::new(by, reason.as_deref()));
        let entry = entry.during(times().min(), times().max());
        let query = query.bind(*even_if_paused).bind(repeats_successes).bind(columns).recorded_as(entry);
        query.map(|row| Ok((column(row, "rerun_at")?, column(row, "host")?))).await
    }

    /// Cancels the runs that have not started of a job's backfills, and those that any backfill has caused for the job
    /// or its `downstream` jobs. Returns their number.
    pub async fn cancel_backfill(
        &self,
        job: &JobName,
        downstream: &[&str],
        cancel: &Cancel,
    ) -> Result<usize, StoreError> {
        let query = self.write("cancel a backfill", CANCEL).bind(job).bind(downstream).bind(cancel.describe());
        let entry = NewEntry::new(Action::CancelBackfill, Object::Job(job.as_str()), cancel.into());
        let runs = query.recorded_as(entry).map(|row| column(row, "id")).await?;
        self.excuse_runs(&runs, cancel).await?;
        Ok(runs.len())
    }

    /// Counts the job's runs that [`Self::cancel_backfill`] would cancel.
    pub async fn backfill_left(&self, job: &JobName) -> Result<usize, StoreError> {
        Ok(self.read("count the rest of a backfill", LEFT).bind(job).bind(Vec::<&str>::new()).rows().await?.len())
    }
}

/// With `splay`, a time near the end of a pause is due only after it, and runs.
const PAUSED_TIMES: Sql = Sql::Composed(|dialect| {
    let end = format!("{}(coalesce(u.paused_until, c.now), c.now)", dialect.least());
    let is_active = watermark_is_active!("p");
    let delay = "(-coalesce(p.start_delay_ms, (SELECT max(y.start_delay_ms) FROM job_policies y
                                               WHERE y.job = p.job AND y.digest = p.digest), 0))";
    format!(
        "SELECT p.target, u.paused_from, {} AS paused_until
         FROM {} CROSS JOIN job_progress p JOIN pauses u ON u.job = p.job
         WHERE p.job = $1 AND {is_active} AND {end} > p.caught_up_through",
        dialect.plus_millis(&end, delay),
        dialect.clock()
    )
});

const SCHEDULED_RUNS: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT DISTINCT scheduled_at FROM runs
         WHERE job {} AND scheduled_at >= $2 AND scheduled_at < $3 AND origin = 'schedule' LIMIT $4",
        dialect.in_list("$1")
    )
});

/// See `cronlatch_backfill` in `postgres/functions`.
const QUEUE: Sql = Sql::Composed(|dialect| {
    match dialect {
    Dialect::Postgres => "SELECT * FROM cronlatch_backfill($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)".to_owned(),
    Dialect::Sqlite => format!(
        "INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, rerun_of, rerun_at, done_at,
                               outcome, is_backfill)
         SELECT i.request, 'start', $1, nullif(i.host, ''), $2, {made_at}, $3, $4, i.rerun_of, i.rerun_at,
                c.now, 'claimed', true
         FROM cronlatch_now c CROSS JOIN {reruns}
         WHERE NOT EXISTS ({blocking_runs}) AND NOT EXISTS (
             SELECT 1 FROM requests q
             WHERE q.rerun_at = i.rerun_at AND q.job = $1 AND q.done_at IS NULL AND i.target IN ('', q.host))
         RETURNING rerun_at, host;
         INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, resource,
                           start_deadline_ms, start_by, reruns_left, owed, backlog)
         SELECT i.run, $1, q.made_at, i.target, q.id, 'manual', 'waiting', 'rerun', q.done_at, {until},
                coalesce(p.resource, 'job:' || $1) || iif(i.target = '' OR p.cluster_lock, '', '@' || i.target),
                coalesce(p.start_deadline_ms, 300000), {until}, coalesce(p.reruns_left, 0), true, true
         FROM {reruns} CROSS JOIN requests q ON q.id = i.request
         LEFT JOIN (SELECT y.* FROM jobs j JOIN job_policies y ON y.job = j.name AND y.digest = j.digest
                    WHERE j.name = $1 LIMIT 1) p",
        reruns = json_table!("$6", [request, run, rerun_at, target, rerun_of, host]),
        made_at = dialect.plus_millis("c.now", "(i.row_index + 1 - json_array_length($6))"),
        until = dialect.plus_millis("q.done_at", "coalesce(p.owed_wait_ms, 604800000)"),
        blocking_runs = sqlite_runs_for!(
            "1",
            "",
            "$1",
            "i.rerun_at",
            "r.target = i.target AND (+r.state IN ('waiting', 'claimed', 'running') OR r.state = 'succeeded' AND NOT $5)"
        ),
    ),
}
});

/// Selects the backfill runs of job `$1` and its downstream jobs `$2` that have not started. A retry is part of a run in
/// progress.
fn not_started(dialect: Dialect) -> String {
    format!(
        "(job = $1 OR job {downstream}) AND state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND attempt = 1
         AND (job = $1 AND EXISTS (SELECT 1 FROM requests q WHERE q.id = {request} AND q.is_backfill)
              OR trigger = 'after' AND backlog
                 AND EXISTS (SELECT 1 FROM requests q WHERE q.rerun_at = runs.scheduled_at AND q.is_backfill))",
        downstream = dialect.in_list("$2"),
        request = dialect.pick("cronlatch_request_of(runs.origin)", "runs.origin")
    )
}

const CANCEL: Sql = Sql::Composed(|dialect| {
    format!(
        "UPDATE runs SET state = 'cancelled', reason = $3, finished_at = cronlatch_now() WHERE {} RETURNING id",
        not_started(dialect)
    )
});

const LEFT: Sql = Sql::Composed(|dialect| format!("SELECT id FROM runs WHERE {}", not_started(dialect)));
