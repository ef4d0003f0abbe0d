//! Decodes the state of jobs: pauses, catch-up progress and notifications.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Row, column};
use crate::store::catch_up::{add_pause, add_row, sort};
use crate::store::jobs::group_disagreements;
use crate::store::{
    Disagreement, FormerSchedule, JobHost, JobProgress, JobRow, LastSuccess, Pause, PauseDetails, PausedJob, Silence,
    StoreError, StoredJobState,
};

pub fn job_row<R: Row>(job: &R, active_runs: &R, hosts: &[R]) -> Result<JobRow, StoreError> {
    Ok(JobRow {
        now: column(job, "now")?,
        pause: job.boolean("paused")?.then(|| paused_job(job)).transpose()?,
        active_runs: column(active_runs, "under_way")?,
        hosts: hosts.iter().map(job_host).collect::<Result<_, _>>()?,
    })
}

pub fn paused_job(row: &impl Row) -> Result<PausedJob, StoreError> {
    Ok(PausedJob {
        job: column(row, "job")?,
        from: column::<Option<DateTime<Utc>>>(row, "paused_at")?.unwrap_or_default(),
        until: column(row, "paused_until")?,
        by: column(row, "paused_by")?,
        // Earlier versions stored a missing reason as an empty string.
        reason: column::<Option<String>>(row, "paused_reason")?.filter(|reason| !reason.is_empty()),
    })
}

fn job_host(row: &impl Row) -> Result<JobHost, StoreError> {
    Ok(JobHost {
        host: column(row, "name")?,
        draining: column(row, "draining")?,
        own_triggers: column(row, "own_triggers")?,
    })
}

pub fn disagreements(rows: &[impl Row]) -> Result<Vec<Disagreement>, StoreError> {
    let digests = rows.iter().map(|row| Ok((column(row, "job")?, column(row, "digest")?, column(row, "name")?)));
    Ok(group_disagreements(digests.collect::<Result<Vec<_>, StoreError>>()?))
}

/// Combines the rows of `PROGRESS_JOBS`, `PROGRESS_ROWS` and `PROGRESS_PAUSES`.
pub fn progress<R: Row>(watermarks: &[R], runs: &[R], pauses: &[R]) -> Result<Vec<JobProgress>, StoreError> {
    let mut progress = watermarks.iter().map(job_progress).collect::<Result<Vec<_>, _>>()?;
    sort(&mut progress);
    for row in runs {
        add_row(&mut progress, row.text("job")?, row.text("target")?, row.time("scheduled_at")?);
    }
    for row in pauses {
        add_pause(&mut progress, row.text("job")?, row.text("target")?, pause_period(row)?);
    }
    Ok(progress)
}

pub fn pause_period(row: &impl Row) -> Result<Pause, StoreError> {
    Ok(Pause { from: column(row, "paused_from")?, until: column(row, "paused_until")? })
}

fn job_progress(row: &impl Row) -> Result<JobProgress, StoreError> {
    Ok(JobProgress {
        job: column(row, "job")?,
        target: column(row, "target")?,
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

/// Decodes the rows of `JOB_STATUS`, one per target.
pub fn job_status(rows: &[impl Row]) -> Result<Option<StoredJobState>, StoreError> {
    let Some(first) = rows.first() else { return Ok(None) };
    let mut caught_up_through = Vec::new();
    for row in rows {
        if let Some(target) = column(row, "target")? {
            caught_up_through.push((target, column(row, "caught_up_through")?));
        }
    }
    Ok(Some(StoredJobState {
        is_paused: column(first, "paused")?,
        pause: pause(first)?,
        pruned_through: column(first, "pruned_through")?,
        caught_up_through,
        now: column(first, "now")?,
    }))
}

fn pause(row: &impl Row) -> Result<Option<PauseDetails>, StoreError> {
    let pause = PauseDetails {
        by: column(row, "paused_by")?,
        reason: column(row, "paused_reason")?,
        from: column(row, "paused_at")?,
        until: column(row, "paused_until")?,
    };
    Ok(pause.from.is_some().then_some(pause))
}

pub fn last_success(row: &impl Row) -> Result<LastSuccess, StoreError> {
    Ok(LastSuccess { job: column(row, "job")?, at: column(row, "succeeded_at")? })
}

pub fn latest_loss(row: &impl Row) -> Result<(String, DateTime<Utc>), StoreError> {
    Ok((column(row, "job")?, column(row, "lost_at")?))
}

/// Leaves [`Silence::quiet`] to the caller.
pub fn alert_state(row: &impl Row) -> Result<Silence, StoreError> {
    Ok(Silence {
        job: column(row, "job")?,
        target: column(row, "target")?,
        alert_after: column(row, "alert_after_ms")?,
        since: column(row, "since")?,
        last_success: column(row, "last_success")?,
        quiet: Duration::ZERO,
        is_paused: column(row, "is_paused")?,
        told_for: column(row, "told_for")?,
        is_being_told: column(row, "is_being_told")?,
        recovery_was_told: column(row, "recovery_was_told")?,
    })
}
