use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;

use super::decode::{column, host_name, job_name, malformed};
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::fleet::InstanceId;
use crate::job::JobName;
use crate::store::catch_up::{add_pause, add_row, sort};
use crate::store::jobs::gather;
use crate::store::{
    CatchUpPlan, Disagreement, FormerSchedule, JobHost, JobProgress, JobRow, JobSeen, Jobs, Pause, Paused, PausedJob,
    Pausing, ProgressQuery, Resumed, StoreError,
};
use crate::trigger::Target;

#[async_trait]
impl Jobs for PostgresStore {
    async fn register(&self, instance: InstanceId, jobs: &[JobSeen], known_for: Duration) -> Result<(), StoreError> {
        let call = self.work.call("register jobs").await?;
        let query = self
            .query(sql::REGISTER)
            .bind(instance.as_uuid())
            .bind(jobs.iter().map(|seen| seen.job.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.digest.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.target.as_str()).collect::<Vec<_>>())
            .bind(jobs.iter().map(JobSeen::has_watermark).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| millis(seen.start_delay)).collect::<Vec<_>>())
            .bind(jobs.iter().map(|seen| seen.schedule.as_deref()).collect::<Vec<_>>())
            .bind(millis(known_for));
        self.one(call, query).await?;
        Ok(())
    }

    async fn disagreements(&self) -> Result<Vec<Disagreement>, StoreError> {
        let call = self.work.call("compare jobs across hosts").await?;
        let rows = self.all(call, self.query(sql::DISAGREEMENTS)).await?;
        let found = rows.iter().map(|row| Ok((column(row, "job")?, column(row, "digest")?, host_name(row)?)));
        Ok(gather(found.collect::<Result<Vec<_>, StoreError>>()?))
    }

    async fn pause(&self, job: &JobName, pausing: &Pausing) -> Result<Paused, StoreError> {
        let call = self.work.call("pause a job").await?;
        let query =
            self.query(sql::PAUSE).bind(job.as_str()).bind(&pausing.by).bind(&pausing.reason).bind(pausing.until);
        let row = self.one(call, query).await?;
        Ok(match column::<String>(&row, "outcome")?.as_str() {
            "paused" => Paused::Paused { from: column(&row, "paused_from")?, closed: closed(&row)? },
            "over" => Paused::Over,
            _ => Paused::Unknown,
        })
    }

    async fn resume(&self, job: &JobName) -> Result<Resumed, StoreError> {
        let call = self.work.call("resume a job").await?;
        let row = self.one(call, self.query(sql::RESUME).bind(job.as_str())).await?;
        Ok(match column::<String>(&row, "outcome")?.as_str() {
            "resumed" => Resumed::Resumed { from: column(&row, "paused_from")?, closed: closed(&row)? },
            "not_paused" => Resumed::NotPaused,
            _ => Resumed::Unknown,
        })
    }

    async fn job(&self, job: &JobName) -> Result<Option<JobRow>, StoreError> {
        let mut call = self.work.call("read a job").await?;
        let query = self.query(sql::JOB).bind(job.as_str());
        let found = self.run(&mut call, query).await?;
        let under_way = self.run(&mut call, self.query(sql::JOB_UNDER_WAY).bind(job.as_str())).await?;
        let hosts = self.all(call, self.query(sql::JOB_HOSTS).bind(job.as_str())).await?;
        let (Some(row), Some(under_way)) = (found.first(), under_way.first()) else { return Ok(None) };
        let is_paused = column::<bool>(row, "paused")?;
        Ok(Some(JobRow {
            now: column(row, "now")?,
            pause: is_paused.then(|| paused_job(row)).transpose()?,
            under_way: u64::try_from(column::<i64>(under_way, "under_way")?).unwrap_or_default(),
            hosts: hosts.iter().map(job_host).collect::<Result<_, _>>()?,
        }))
    }

    async fn all_hosts_have(&self, job: &JobName, digest: &str) -> Result<bool, StoreError> {
        let call = self.work.call("compare a job's definitions").await?;
        Ok(self.all(call, self.query(sql::OTHER_DEFINITION).bind(job.as_str()).bind(digest)).await?.is_empty())
    }

    async fn job_names(&self) -> Result<Vec<JobName>, StoreError> {
        let call = self.work.call("list jobs").await?;
        self.all(call, self.query(sql::JOB_NAMES)).await?.iter().map(job_name).collect()
    }

    async fn former_jobs(&self) -> Result<Vec<JobName>, StoreError> {
        let call = self.work.call("list removed jobs").await?;
        self.all(call, self.query(sql::FORMER_JOBS)).await?.iter().map(job_name).collect()
    }

    async fn paused_jobs(&self) -> Result<Vec<PausedJob>, StoreError> {
        let call = self.work.call("list paused jobs").await?;
        self.all(call, self.query(sql::PAUSED_JOBS)).await?.iter().map(paused_job).collect()
    }

    async fn progress(&self, queries: &[ProgressQuery]) -> Result<Vec<JobProgress>, StoreError> {
        let jobs: Vec<_> = queries.iter().map(|query| query.job.as_str()).collect();
        let targets: Vec<_> = queries.iter().map(|query| query.target.as_str()).collect();
        let mut call = self.work.call("read catch-up progress").await?;
        let query = self.query(sql::PROGRESS_JOBS).bind(&jobs).bind(&targets);
        let rows = self.run(&mut call, query).await?;
        let mut progress = rows.iter().map(job_progress).collect::<Result<Vec<_>, _>>()?;
        sort(&mut progress);
        let query = self.query(sql::PROGRESS_ROWS).bind(&jobs).bind(&targets);
        for row in self.run(&mut call, query).await? {
            let (job, target): (String, String) = (column(&row, "job")?, column(&row, "target")?);
            add_row(&mut progress, &job, &target, column(&row, "scheduled_at")?);
        }
        let query = self.query(sql::PROGRESS_PAUSES).bind(&jobs).bind(&targets);
        for row in self.all(call, query).await? {
            let (job, target): (String, String) = (column(&row, "job")?, column(&row, "target")?);
            let pause = Pause { from: column(&row, "paused_from")?, until: column(&row, "paused_until")? };
            add_pause(&mut progress, &job, &target, pause);
        }
        Ok(progress)
    }

    async fn catch_up(&self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        let _stirs = self.stirs();
        let call = self.work.call("record catch-up progress").await?;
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
        column(&self.one(call, query).await?, "carried_out")
    }
}

/// Reads the number of waiting runs that were closed.
fn closed(row: &PgRow) -> Result<u64, StoreError> {
    u64::try_from(column::<i64>(row, "closed")?).map_err(|error| malformed(format!("column closed: {error}")))
}

fn paused_job(row: &PgRow) -> Result<PausedJob, StoreError> {
    Ok(PausedJob {
        job: column(row, "job")?,
        from: column::<Option<DateTime<Utc>>>(row, "paused_at")?.unwrap_or_default(),
        until: column(row, "paused_until")?,
        by: column(row, "paused_by")?,
        // Earlier versions stored a missing reason as an empty string.
        reason: column::<Option<String>>(row, "paused_reason")?.filter(|reason| !reason.is_empty()),
    })
}

fn job_host(row: &PgRow) -> Result<JobHost, StoreError> {
    Ok(JobHost {
        host: host_name(row)?,
        draining: column(row, "draining")?,
        own_triggers: column(row, "own_triggers")?,
    })
}

fn job_progress(row: &PgRow) -> Result<JobProgress, StoreError> {
    Ok(JobProgress {
        job: job_name(row)?,
        target: Target::from_column(column::<String>(row, "target")?),
        caught_up_through: column(row, "caught_up_through")?,
        settled_through: column(row, "settled_through")?,
        with_row: Vec::new(),
        pauses: Vec::new(),
        edited_at: column(row, "edited_at")?,
        former: match column(row, "former_schedule")? {
            Some(schedule) => Some(FormerSchedule { schedule, since: column(row, "former_since")? }),
            None => None,
        },
    })
}
