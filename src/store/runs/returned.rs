//! Records the times that a downstream job missed while no host had it.
//!
//! Catch-up accounts for the scheduled times of a job that returns within a week. A downstream job has none: its times are
//! the successes of its upstream jobs, which queued nothing while it was missing.

use chrono::{DateTime, Utc};

use crate::store::backend::{Backend, Sql};
use crate::store::rows::column;
use crate::store::watches::Subject;
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::RunId;

const OPERATION: &str = "record what a removed job has missed";

pub(super) async fn removals(store: &Store, jobs: &[&str]) -> Result<Vec<(Subject, DateTime<Utc>)>, StoreError> {
    let query = store.read(OPERATION, REMOVALS).unprepared().bind(jobs);
    query.map(|row| Ok((Subject::read(row)?, column(row, "removed_at")?))).await
}

pub(super) async fn record(store: &Store, job: &str, at: DateTime<Utc>, upstream: &RunRow) -> Result<bool, StoreError> {
    let query = store.write(OPERATION, RECORD).bind(RunId::generate()).bind(job).bind(at).bind(&upstream.target);
    let query = query.bind(upstream.run.to_string()).bind(upstream.finished_at);
    Ok(query.optional(|row| column(row, "is_problem")).await? == Some(true))
}

/// A reload records when it removes a job, but a restart does not. The job's last run, edit or new dependency then stands in.
const REMOVALS: Sql = Sql::Composed(|dialect| {
    let week_ago = dialect.plus("cronlatch_now()", "-168 hours");
    format!(
        "SELECT job, target, coalesce(removed_at, {}(since, coalesce(edited_at, since), coalesce(last_run, since), {week_ago})) AS removed_at
FROM (
    SELECT p.*, (SELECT max(u.since) FROM job_upstreams u WHERE u.job = p.job) AS since,
           (SELECT r.created_at FROM runs r WHERE r.job = p.job AND r.target = p.target ORDER BY r.scheduled_at DESC LIMIT 1) AS last_run
    FROM job_progress p WHERE p.job {} AND p.schedule IS NOT NULL) p
WHERE CASE WHEN {} THEN removed_at > {week_ago} ELSE since IS NOT NULL END",
        dialect.greatest(),
        dialect.in_list("$1"),
        watermark_is_retired!("p")
    )
});

/// The run has the key that the success would have given it, so only one host records it.
const RECORD: Sql = Sql::Composed(|dialect| {
    format!(
        "INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $1, $2, $3, $4, $5, 'after', 'missed',
       CASE WHEN EXISTS (SELECT 1 FROM pauses WHERE job = $2 AND paused_from <= $6 AND (paused_until IS NULL OR paused_until > $6))
            THEN 'paused' ELSE 'edited' END,
       c.now, c.now, 'job:' || $2, 0, c.now
FROM {} WHERE NOT EXISTS (SELECT 1 FROM jobs WHERE name = $2 AND pruned_through >= $3)
ON CONFLICT DO NOTHING RETURNING reason = 'edited' AS is_problem",
        dialect.clock()
    )
});
