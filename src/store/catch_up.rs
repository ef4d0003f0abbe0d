//! Types for catch-up, which accounts for scheduled times that no host claimed.
//!
//! Each job has one *watermark* per target: the time up to which every trigger has a run or is part of a recorded
//! range.

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::lock::Resource;
use crate::trigger::{MissedReason, RangeKind, RunId, Target};

/// Selects a watermark for [`Store::progress`](crate::store::Store::progress).
#[derive(Clone, Debug)]
pub struct ProgressQuery {
    /// The job's name.
    pub job: JobName,
    /// The target whose watermark is read.
    pub target: Target,
}

/// A job's watermark for one target, and what has happened since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobProgress {
    /// The job's name.
    pub job: JobName,
    /// The target that the watermark belongs to.
    pub target: Target,
    /// The watermark. A value in the database's future was written by a wrong clock and must be ignored.
    pub caught_up_through: DateTime<Utc>,
    /// The time up to which all triggers are accounted for: the watermark, or the end of pruned history if later.
    pub settled_through: DateTime<Utc>,
    /// The scheduled times after `settled_through` that have a run, in ascending order.
    pub with_row: Vec<DateTime<Utc>>,
    /// The current pause and those that ended after the watermark, in ascending order.
    pub pauses: Vec<Pause>,
    /// When the job was last edited. `None` if it never was, or if a wrong clock recorded a time in the future.
    pub edited_at: Option<DateTime<Utc>>,
    /// The schedule before that edit, if a host registered it.
    pub former: Option<FormerSchedule>,
}

/// The schedule that a job had before its last edit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerSchedule {
    /// The schedule in its registered form.
    pub schedule: String,
    /// When it took effect. `None` if it was the job's first schedule.
    pub since: Option<DateTime<Utc>>,
}

/// An interval in which a job is paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// The start of the pause.
    pub from: DateTime<Utc>,
    /// The end of the pause. `None` if it lasts until the job is resumed.
    pub until: Option<DateTime<Utc>>,
}

/// How to account for the unclaimed triggers of one job and target. See [`Store::catch_up`](crate::store::Store::catch_up).
#[derive(Clone, Debug)]
pub struct CatchUpPlan {
    /// The job's name.
    pub job: JobName,
    /// The target whose watermark is moved.
    pub target: Target,
    /// The watermark that the plan is based on. The plan is rejected if another host has moved it.
    pub from: DateTime<Utc>,
    /// The new watermark. It is earlier than `from` if a wrong clock had left that in the future.
    pub through: DateTime<Utc>,
    /// The number of runs seen between `rows_since` and `through`. If the number has changed, a trigger was claimed in
    /// the meantime and the plan is rejected.
    pub rows_seen: u64,
    /// The exclusive start of the interval that `rows_seen` covers.
    pub rows_since: DateTime<Utc>,
    /// Whether to reject the plan if a trigger newer than all of `late` has a run by now.
    pub only_newest: bool,
    /// The triggers to record as not run.
    pub ranges: Vec<TriggerRange>,
    /// The triggers to run late, oldest first. Each waits for an eligible host and for its predecessors.
    pub late: Vec<LateRun>,
}

/// Consecutive triggers that did not run, stored as one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggerRange {
    /// Whether they were missed, paused or in a blackout.
    pub kind: RangeKind,
    /// The first scheduled time.
    pub from: DateTime<Utc>,
    /// The last scheduled time.
    pub to: DateTime<Utc>,
    /// The number of triggers.
    pub count: u64,
    /// Why they did not run.
    pub reason: MissedReason,
}

/// A missed trigger that catch-up queues as a waiting run.
#[derive(Clone, Debug)]
pub struct LateRun {
    /// The ID for the new run.
    pub run: RunId,
    /// The trigger's scheduled time.
    pub scheduled_at: DateTime<Utc>,
    /// The lock that the run needs.
    pub resource: Resource,
    /// The delay, from now, before the run can be claimed. It is extended if earlier runs of the plan start late.
    pub not_before: Option<Duration>,
    /// How long from now the run may wait for a host, including `not_before`. It is extended by the same amount.
    pub waits: Duration,
    /// How long a rerun may wait for a host.
    pub start_deadline: Duration,
    /// The number of reruns allowed after a crash.
    pub reruns_left: u32,
}

/// Appends to [`JobProgress::with_row`] of the matching entry. `progress` must be ordered by [`sort`].
pub(super) fn add_row(progress: &mut [JobProgress], job: &str, target: &str, scheduled_at: DateTime<Utc>) {
    if let Ok(index) = progress.binary_search_by_key(&(job, target), sort_key) {
        progress[index].with_row.push(scheduled_at);
    }
}

/// Appends to [`JobProgress::pauses`] of the matching entry. `progress` must be ordered by [`sort`].
pub(super) fn add_pause(progress: &mut [JobProgress], job: &str, target: &str, pause: Pause) {
    if let Ok(index) = progress.binary_search_by_key(&(job, target), sort_key) {
        progress[index].pauses.push(pause);
    }
}

/// Sorts by job and target.
pub(super) fn sort(progress: &mut [JobProgress]) {
    progress.sort_by(|a, b| sort_key(a).cmp(&sort_key(b)));
}

fn sort_key(progress: &JobProgress) -> (&str, &str) {
    (progress.job.as_str(), progress.target.as_str())
}
