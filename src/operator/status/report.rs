//! Combines the state of the cluster with its problems, for `cronlatch status` and the API.

use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::ClusterStatus;
use crate::fleet::HostName;
use crate::job::Job;
use crate::operator::drift::Drift;
use crate::operator::failure_streaks;
use crate::operator::health::{self, HealthInputs, LocalFiles, Problem};
use crate::operator::history::line::read_blockers;
use crate::operator::orphans::Orphans;
use crate::operator::redaction::redact_health;
use crate::operator::time_zones::TzdataReport;
use crate::store::{HeldBy, RunRow, Store, StoreError};
use crate::trigger::RunId;

/// What every form of `status` shows.
pub(crate) struct Report {
    pub status: ClusterStatus,
    pub inputs: HealthInputs,
    pub problems: Vec<Problem>,
    pub orphans: Orphans,
    /// What has blocked the waiting runs.
    pub blockers: HashMap<RunId, HeldBy>,
    pub tzdata: TzdataReport,
    /// The scheduled time that each open rerun repeats, by its origin.
    pub repeats: HashMap<String, DateTime<Utc>>,
    /// Set by a caller that can read the daemon's files.
    pub drift: Option<Drift>,
}

/// What the reporting host knows, and what the reader wants and may see.
#[derive(Clone, Copy)]
pub(crate) struct Viewpoint<'a> {
    pub local_jobs: &'a [Arc<Job>],
    pub files: LocalFiles,
    /// Unless this is empty, the problems, runs and pauses of other jobs are left out.
    pub selected_jobs: &'a [String],
    pub sees_commands: bool,
}

impl Report {
    /// Reads what `status` and `inputs` lack. Cancel safe.
    pub(crate) async fn read(
        store: &Store,
        mut status: ClusterStatus,
        mut inputs: HealthInputs,
        viewpoint: Viewpoint<'_>,
    ) -> Result<Self, StoreError> {
        inputs.failure_streaks = failure_streaks::of_failing_jobs(store, &inputs, viewpoint.selected_jobs).await?;
        let Viewpoint { local_jobs, files, selected_jobs, sees_commands } = viewpoint;
        if !sees_commands {
            redact_health(&mut inputs);
        }
        let tzdata = TzdataReport::read_with_loaded_rules(store, local_jobs).await?;
        let is_selected = |job: &str| selected_jobs.is_empty() || selected_jobs.iter().any(|name| name == job);
        let local = health::local_problems(files);
        let mut problems = health::with(health::problems(&status, &inputs, inputs.read_at), local);
        problems.retain(|problem| problem.job.as_deref().is_none_or(is_selected));
        inputs.names.retain(|job| is_selected(job.as_str()));
        status.open.retain(|run| is_selected(&run.job));
        inputs.pause_windows.retain(|window| window.job.as_deref().is_none_or(is_selected));
        inputs.mutes.retain(|mute| is_selected(&mute.job));
        status.paused.retain(|paused| is_selected(&paused.job));
        let repeats = store.repeated_times(&Vec::from_iter(&status.open)).await?;
        let orphans = Orphans::read(store, &Vec::from_iter(&status.open)).await?;
        let blockers = read_blockers(store, status.open.iter().filter(|run| run.blocked_by.is_some())).await?;
        Ok(Self { status, inputs, problems, orphans, blockers, tzdata, repeats, drift: None })
    }
}

/// Returns when the run entered its current state.
pub(crate) fn state_since(run: &RunRow) -> DateTime<Utc> {
    run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at)
}

pub(crate) fn host_names(hosts: &[HostName]) -> Vec<&str> {
    hosts.iter().map(HostName::as_str).collect()
}
