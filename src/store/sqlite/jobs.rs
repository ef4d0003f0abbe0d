//! Job definitions, pauses and catch-up.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::json;

use super::encoding::timestamp;
use super::transaction::Transaction;
use super::{SqliteStore, run_last, sql};
use crate::fleet::{InstanceId, NO_JOBS_DIGEST};
use crate::job::JobName;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::rows::{self, Row, column, millis};
use crate::store::{
    CatchUpPlan, Disagreement, JobProgress, JobRegistration, JobRow, PauseRequest, Paused, PausedJob, ProgressQuery,
    Resumed, StoreError, json_table, waits,
};

impl SqliteStore {
    pub async fn register(
        &self,
        instance: InstanceId,
        jobs: &[JobRegistration],
        known_for: Duration,
    ) -> Result<(), StoreError> {
        let listed = json_table::encode(jobs.iter().map(|seen| {
            json!({
                "job": seen.job.as_str(),
                "digest": seen.digest,
                "target": seen.target.as_str(),
                "start_delay_ms": millis(seen.start_delay),
                "has_watermark": seen.has_watermark(),
                "schedule": seen.schedule,
            })
        }));
        let instance = instance.to_string();
        let mut transaction = self.begin("register jobs").await?;
        transaction.all(sqlx::query(sql::REGISTER).bind(listed.clone())).await?;
        transaction.all(sqlx::query(sql::REGISTER_PROGRESS).bind(listed.clone()).bind(millis(known_for))).await?;
        transaction.all(sqlx::query(sql::REGISTER_KIND).bind(listed.clone())).await?;
        let query = sqlx::query(sql::REGISTER_DEFINITION).bind(listed.clone()).bind(instance.clone());
        transaction.all(query).await?;
        let query = sqlx::query(sql::UNREGISTER).bind(listed).bind(instance.clone());
        for row in transaction.all(query).await? {
            let query = sqlx::query(sql::RETIRE_PROGRESS).bind(column::<String>(&row, "job")?).bind(instance.clone());
            transaction.all(query).await?;
        }
        transaction.commit().await
    }

    pub async fn disagreements(&self) -> Result<Vec<Disagreement>, StoreError> {
        let query = sqlx::query(sql::DISAGREEMENTS).bind(NO_JOBS_DIGEST);
        rows::disagreements(&self.fetch_all("compare jobs across hosts", query).await?)
    }

    pub async fn pause(&self, job: &JobName, pausing: &PauseRequest) -> Result<Paused, StoreError> {
        let mut transaction = self.begin("pause a job").await?;
        let row = transaction.one(sqlx::query(sql::PAUSE_STATE).bind(job.as_str())).await?;
        let now = row.time("now")?;
        let outcome = if pausing.until.is_some_and(|until| until <= now) {
            Paused::Over
        } else if column(&row, "known")? {
            // Changing an active pause keeps its start time.
            let is_paused: bool = column(&row, "paused")?;
            let from = column::<Option<DateTime<Utc>>>(&row, "paused_at")?.filter(|_| is_paused).unwrap_or(now);
            let query = sqlx::query(sql::PAUSE)
                .bind(job.as_str())
                .bind(&pausing.by)
                .bind(&pausing.reason)
                .bind(pausing.until.map(timestamp))
                .bind(timestamp(from));
            transaction.all(query).await?;
            transaction.record(&NewEntry::of_pause(Some(job.as_str()), None, pausing)).await?;
            Paused::Paused { from, closed: transaction.close_requests(job.as_str(), now).await? }
        } else {
            Paused::Unknown
        };
        transaction.commit().await?;
        let Paused::Paused { from, closed } = outcome else { return Ok(outcome) };
        Ok(Paused::Paused { from, closed: closed + waits::apply_pause(self, job.as_str()).await? })
    }

    pub async fn resume(&self, job: &JobName, by: &Attribution) -> Result<Resumed, StoreError> {
        let runs = waits::apply_pause(self, job.as_str()).await?;
        let mut transaction = self.begin("resume a job").await?;
        let row = transaction.one(sqlx::query(sql::PAUSE_STATE).bind(job.as_str())).await?;
        let now = row.time("now")?;
        let outcome = if !column::<bool>(&row, "known")? {
            Resumed::Unknown
        } else if column(&row, "paused")? {
            let closed = runs + transaction.close_requests(job.as_str(), now).await?;
            transaction.all(sqlx::query(sql::RESUME).bind(job.as_str()).bind(timestamp(now))).await?;
            transaction.record(&NewEntry::new(Action::Resume, Object::Job(job.as_str()), by.clone())).await?;
            Resumed::Resumed { from: column::<Option<DateTime<Utc>>>(&row, "paused_at")?.unwrap_or(now), closed }
        } else {
            Resumed::NotPaused
        };
        transaction.commit_and_return(outcome).await
    }

    pub async fn job(&self, job: &JobName) -> Result<Option<JobRow>, StoreError> {
        let mut call = self.work.call("read a job").await?;
        let query = sqlx::query(sql::JOB).bind(job.as_str());
        let found = call.run(|connection| query.fetch_optional(connection)).await?;
        let query = sqlx::query(sql::JOB_ACTIVE_RUNS).bind(job.as_str());
        let active_runs = call.run(|connection| query.fetch_one(connection)).await?;
        let hosts = run_last(call, sqlx::query(sql::JOB_HOSTS).bind(job.as_str())).await?;
        found.map(|row| rows::job_row(&row, &active_runs, &hosts)).transpose()
    }

    pub async fn all_hosts_have(&self, job: &JobName, digest: &str) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::OTHER_DEFINITION).bind(job.as_str()).bind(digest);
        Ok(self.fetch_all("compare a job's definitions", query).await?.is_empty())
    }

    pub async fn job_names(&self) -> Result<Vec<JobName>, StoreError> {
        self.fetch_map("list jobs", sqlx::query(sql::JOB_NAMES), |row| column(row, "job")).await
    }

    pub async fn former_jobs(&self) -> Result<Vec<JobName>, StoreError> {
        let query = sqlx::query(sql::FORMER_JOBS).bind(NO_JOBS_DIGEST);
        self.fetch_map("list removed jobs", query, |row| column(row, "job")).await
    }

    pub async fn paused_jobs(&self) -> Result<Vec<PausedJob>, StoreError> {
        self.fetch_map("list paused jobs", sqlx::query(sql::PAUSED_JOBS), rows::paused_job).await
    }

    pub async fn progress(&self, queries: &[ProgressQuery]) -> Result<Vec<JobProgress>, StoreError> {
        let keys = queries.iter().map(|query| json!({"job": query.job.as_str(), "target": query.target.as_str()}));
        let keys = json_table::encode(keys);
        let mut call = self.work.call("read catch-up progress").await?;
        let query = |sql: &'static str| sqlx::query(sql).bind(keys.clone());
        let watermarks = call.run(|connection| query(sql::PROGRESS_JOBS).fetch_all(connection)).await?;
        let runs = call.run(|connection| query(sql::PROGRESS_ROWS).fetch_all(connection)).await?;
        let pauses = run_last(call, query(sql::PROGRESS_PAUSES)).await?;
        rows::progress(&watermarks, &runs, &pauses)
    }

    pub async fn catch_up(&self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        let mut transaction = self.begin("record catch-up progress").await?;
        let applied = transaction.catch_up(plan).await?;
        transaction.commit_and_return(applied).await
    }
}

impl SqliteStore {
    pub async fn write_pause_window(&self, job: &str) -> Result<u64, StoreError> {
        let mut transaction = self.begin("apply a pause").await?;
        let (now, mut closed) = (transaction.now().await?, 0);
        if let Some(row) = transaction.all(sqlx::query(sql::APPLY_PAUSE_WINDOW).bind(job)).await?.pop() {
            transaction.all(sqlx::query(sql::MARK_WINDOW_APPLIED).bind(job)).await?;
            if column::<Option<DateTime<Utc>>>(&row, "paused_until")?.is_none_or(|until| until >= now) {
                closed = transaction.close_requests(job, now).await?;
            }
        }
        transaction.commit_and_return(closed).await
    }
}

impl Transaction {
    /// Closes the due requests of a paused job and returns their number.
    async fn close_requests(&mut self, job: &str, now: DateTime<Utc>) -> Result<u64, StoreError> {
        let rows = self.all(sqlx::query(sql::CLOSE_PAUSED_REQUESTS).bind(job).bind(timestamp(now))).await?;
        Ok(u64::try_from(rows.len()).unwrap_or(u64::MAX))
    }

    /// Checks that the runs on which the plan is based are unchanged and that its catch-up runs are still allowed.
    async fn plan_is_current(&mut self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        let (job, target) = (plan.job.as_str(), plan.target.as_str());
        let seen = sqlx::query(sql::ROWS_SEEN)
            .bind(job)
            .bind(target)
            .bind(timestamp(plan.rows_since))
            .bind(timestamp(plan.through));
        let rows: i64 = column(&self.one(seen).await?, "rows")?;
        if u64::try_from(rows).ok() != Some(plan.rows_seen) {
            return Ok(false);
        }
        if !plan.late.is_empty() && self.optional(sqlx::query(sql::CATCH_UP_PAUSED).bind(job)).await?.is_some() {
            return Ok(false);
        }
        let newest = plan.late.iter().map(|late| late.scheduled_at).max().filter(|_| plan.only_newest);
        let Some(newest) = newest else { return Ok(true) };
        let newer = sqlx::query(sql::NEWER_ROW).bind(job).bind(target).bind(timestamp(newest));
        Ok(self.optional(newer).await?.is_none())
    }

    async fn catch_up(&mut self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        if !self.plan_is_current(plan).await? {
            return Ok(false);
        }
        let (job, target) = (plan.job.as_str(), plan.target.as_str());
        let query = sqlx::query(sql::MOVE_WATERMARK)
            .bind(job)
            .bind(target)
            .bind(timestamp(plan.from))
            .bind(timestamp(plan.through));
        if self.optional(query).await?.is_none() {
            return Ok(false);
        }
        for range in &plan.ranges {
            let query = sqlx::query(sql::TRIGGER_RANGE)
                .bind(job)
                .bind(target)
                .bind(range.kind.as_str())
                .bind(range.reason.as_str())
                .bind(timestamp(range.from))
                .bind(timestamp(range.to))
                .bind(i64::try_from(range.count).unwrap_or(i64::MAX));
            self.all(query).await?;
        }
        for late in &plan.late {
            let query = sqlx::query(sql::INSERT_CATCH_UP_RUN)
                .bind(late.run.to_string())
                .bind(job)
                .bind(target)
                .bind(timestamp(late.scheduled_at))
                .bind(late.resource.as_str())
                .bind(late.not_before.map(millis))
                .bind(millis(late.waits))
                .bind(millis(late.start_deadline))
                .bind(i64::from(late.reruns_left))
                .bind(!plan.only_newest);
            self.all(query).await?;
            if plan.only_newest {
                self.apply_policy(late.run, false, None).await?;
            }
        }
        Ok(true)
    }
}
