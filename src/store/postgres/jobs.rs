//! Job definitions, pauses and catch-up.

use std::time::Duration;

use sqlx::postgres::PgRow;

use super::activity::if_outcome;
use super::{PostgresStore, sql};
use crate::fleet::{InstanceId, NO_JOBS_DIGEST};
use crate::job::JobName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::backend::Access;
use crate::store::rows::{self, column, millis};
use crate::store::{
    CatchUpPlan, Disagreement, JobProgress, JobRegistration, JobRow, PauseRequest, Paused, PausedJob, ProgressQuery,
    Resumed, StoreError, waits,
};

impl PostgresStore {
    pub async fn write_pause_window(&self, job: &str) -> Result<u64, StoreError> {
        closed(&self.fetch_one("apply a pause", self.query(sql::APPLY_PAUSE_WINDOW).bind(job)).await?)
    }

    pub async fn register(
        &self,
        instance: InstanceId,
        jobs: &[JobRegistration],
        known_for: Duration,
    ) -> Result<(), StoreError> {
        let query = self
            .query(sql::REGISTER)
            .bind(instance.as_uuid())
            .bind(jobs.iter().map(|seen| seen.job.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.digest.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.target.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(JobRegistration::has_watermark).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| millis(seen.start_delay)).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.schedule.as_deref()).collect::<Vec<_>>())
            .bind(millis(known_for));
        self.fetch_one("register jobs", query).await.map(drop)
    }

    pub async fn disagreements(&self) -> Result<Vec<Disagreement>, StoreError> {
        let query = self.query(sql::DISAGREEMENTS).bind(NO_JOBS_DIGEST);
        rows::disagreements(&self.fetch_all("compare jobs across hosts", query).await?)
    }

    pub async fn pause(&self, job: &JobName, pausing: &PauseRequest) -> Result<Paused, StoreError> {
        let query =
            self.query(sql::PAUSE).bind(job.as_str()).bind(&pausing.by).bind(&pausing.reason).bind(pausing.until);
        let entry_for =
            |rows: &[_]| if_outcome(rows, &["paused"], NewEntry::of_pause(Some(job.as_str()), None, pausing));
        let rows = self.fetch_and_record("pause a job", Access::Write, query, entry_for).await?;
        let row = rows::first(&rows)?;
        Ok(match column(row, "outcome")? {
            "paused" => {
                let closed = closed(row)? + waits::apply_pause(self, job.as_str()).await?;
                Paused::Paused { from: column(row, "paused_from")?, closed }
            }
            "over" => Paused::Over,
            _ => Paused::Unknown,
        })
    }

    pub async fn resume(&self, job: &JobName, by: &Attribution) -> Result<Resumed, StoreError> {
        let runs = waits::apply_pause(self, job.as_str()).await?;
        let query = self.query(sql::RESUME).bind(job.as_str());
        let entry = NewEntry::new(Action::Resume, Object::Job(job.as_str()), by.clone());
        let entry_for = |rows: &[_]| if_outcome(rows, &["resumed"], entry);
        let rows = self.fetch_and_record("resume a job", Access::Write, query, entry_for).await?;
        let row = rows::first(&rows)?;
        Ok(match column(row, "outcome")? {
            "resumed" => Resumed::Resumed { from: column(row, "paused_from")?, closed: runs + closed(row)? },
            "not_paused" => Resumed::NotPaused,
            _ => Resumed::Unknown,
        })
    }

    pub async fn job(&self, job: &JobName) -> Result<Option<JobRow>, StoreError> {
        let mut call = self.work.call("read a job").await?;
        let query = self.query(sql::JOB).bind(job.as_str());
        let found = self.run(&mut call, query).await?;
        let active_runs = self.run(&mut call, self.query(sql::JOB_ACTIVE_RUNS).bind(job.as_str())).await?;
        let hosts = self.run_last(call, self.query(sql::JOB_HOSTS).bind(job.as_str())).await?;
        let (Some(row), Some(active_runs)) = (found.first(), active_runs.first()) else { return Ok(None) };
        rows::job_row(row, active_runs, &hosts).map(Some)
    }

    pub async fn all_hosts_have(&self, job: &JobName, digest: &str) -> Result<bool, StoreError> {
        let query = self.query(sql::OTHER_DEFINITION).bind(job.as_str()).bind(digest);
        Ok(self.fetch_all("compare a job's definitions", query).await?.is_empty())
    }

    pub async fn job_names(&self) -> Result<Vec<JobName>, StoreError> {
        self.fetch_map("list jobs", self.query(sql::JOB_NAMES), |row| column(row, "job")).await
    }

    pub async fn former_jobs(&self) -> Result<Vec<JobName>, StoreError> {
        let query = self.query(sql::FORMER_JOBS).bind(NO_JOBS_DIGEST);
        self.fetch_map("list removed jobs", query, |row| column(row, "job")).await
    }

    pub async fn paused_jobs(&self) -> Result<Vec<PausedJob>, StoreError> {
        self.fetch_map("list paused jobs", self.query(sql::PAUSED_JOBS), rows::paused_job).await
    }

    pub async fn progress(&self, queries: &[ProgressQuery]) -> Result<Vec<JobProgress>, StoreError> {
        let jobs: Vec<_> = queries.iter().map(|query| query.job.as_str()).collect();
        let targets: Vec<_> = queries.iter().map(|query| query.target.as_str()).collect();
        let mut call = self.work.call("read catch-up progress").await?;
        let query = |sql| self.query(sql).bind(&jobs).bind(&targets);
        let watermarks = self.run(&mut call, query(sql::PROGRESS_JOBS)).await?;
        let runs = self.run(&mut call, query(sql::PROGRESS_ROWS)).await?;
        let pauses = self.run_last(call, query(sql::PROGRESS_PAUSES)).await?;
        rows::progress(&watermarks, &runs, &pauses)
    }

    pub async fn catch_up(&self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        let _wake = self.wake_on_drop();
        let (ranges, late) = (&plan.ranges, &plan.late);
        let query = self
            .query(sql::CATCH_UP)
            .bind(plan.job.as_str())
            .bind(plan.target.as_str())
            .bind(plan.from)
            .bind(plan.through)
            .bind(plan.rows_since)
            .bind(i64::try_from(plan.rows_seen).unwrap_or(i64::MAX))
            .bind(plan.only_newest)
            .bind(ranges.iter().map(|range| range.kind.as_str()).collect::<Vec<_>>())
            .bind(ranges.iter().map(|range| range.reason.as_str()).collect::<Vec<_>>())
            .bind(ranges.iter().map(|range| range.from).collect::<Vec<_>>())
            .bind(ranges.iter().map(|range| range.to).collect::<Vec<_>>())
            .bind(ranges.iter().map(|range| i64::try_from(range.count).unwrap_or(i64::MAX)).collect::<Vec<_>>())
            .bind(late.iter().map(|late| *late.run.as_uuid()).collect::<Vec<_>>())
            .bind(late.iter().map(|late| late.scheduled_at).collect::<Vec<_>>())
            .bind(late.iter().map(|late| late.resource.as_str()).collect::<Vec<_>>())
            .bind(late.iter().map(|late| late.not_before.map(millis)).collect::<Vec<_>>())
            .bind(late.iter().map(|late| millis(late.waits)).collect::<Vec<_>>())
            .bind(late.iter().map(|late| millis(late.start_deadline)).collect::<Vec<_>>())
            .bind(late.iter().map(|late| i32::try_from(late.reruns_left).unwrap_or(i32::MAX)).collect::<Vec<_>>());
        column(&self.fetch_one("record catch-up progress", query).await?, "carried_out")
    }
}

/// Reads the number of requests that were closed.
pub(super) fn closed(row: &PgRow) -> Result<u64, StoreError> {
    u64::try_from(column::<i64>(row, "closed")?).map_err(|error| rows::invalid("closed", error))
}
