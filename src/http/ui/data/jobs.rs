//! Combines the snapshot with the local configuration into a filtered, paginated list of jobs. Does no I/O.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::snapshot::{Snapshot, orphans};
use crate::daemon::JobSet;
use crate::http::ui::fields::Fields;
use crate::job::{Job, JobName};
use crate::operator::did_you_mean;
use crate::operator::health::Problem;
use crate::operator::orphans::Orphans;
use crate::operator::pause::next_outside_pauses;
use crate::store::outbox::Mute;
use crate::store::pause_windows::PauseWindow;
use crate::store::{PausedJob, RunRow};
use crate::trigger::RunState;

pub const JOBS_PER_PAGE: usize = 50;

/// The most important fact about a job's current state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobStatus {
    /// The job has a problem, or a run whose daemon is dead.
    Failing,
    Running,
    Waiting,
    Paused,
    Succeeded,
    /// The job is idle and has no problem, but its last result, if it has one, is not a success.
    Other,
}

impl JobStatus {
    /// Each status with its query parameter value and its label.
    pub const ALL: [(Self, &'static str, &'static str); 6] = [
        (Self::Failing, "wrong", "has problems"),
        (Self::Running, "running", "running"),
        (Self::Waiting, "waiting", "waiting"),
        (Self::Paused, "paused", "paused"),
        (Self::Succeeded, "well", "succeeded"),
        (Self::Other, "new", "other"),
    ];
}

#[derive(Clone, Debug, Default)]
pub struct JobFilter {
    /// A case-insensitive substring of the job name.
    pub name: String,
    /// The status and its query parameter value.
    pub status: Option<(JobStatus, &'static str)>,
    /// Starts at 1.
    pub page: usize,
}

impl JobFilter {
    pub fn from_fields(fields: &Fields) -> Self {
        let param = fields.get("state");
        let status = JobStatus::ALL
            .iter()
            .find(|(_, value, _)| Some(*value) == param)
            .map(|(status, param, _)| (*status, *param));
        Self {
            name: fields.get("job").unwrap_or_default().to_owned(),
            status,
            page: fields.parsed("page").unwrap_or(1).max(1),
        }
    }

    pub fn is_active(&self) -> bool {
        !self.name.is_empty() || self.status.is_some()
    }
}

#[derive(Debug)]
pub struct JobSummary<'a> {
    pub name: &'a JobName,
    /// The definition, if this host has the job.
    pub job: Option<&'a Arc<Job>>,
    /// The last finished run, or one per host for a job that runs on every host.
    pub outcomes: Vec<&'a RunRow>,
    /// The unfinished runs.
    pub open: Vec<&'a RunRow>,
    /// The runs of all jobs whose daemon is dead.
    pub orphans: &'a Orphans,
    pub paused: Option<&'a PausedJob>,
    pub mute: Option<&'a Mute>,
    /// The pause windows of all jobs.
    pub windows: &'a [PauseWindow],
    /// Most severe first.
    pub problems: Vec<&'a Problem>,
}

impl JobSummary<'_> {
    pub fn status(&self) -> JobStatus {
        let is_open = |predicate: fn(RunState) -> bool| self.open.iter().any(|run| predicate(run.state));
        if self.paused.is_some() {
            return JobStatus::Paused;
        }
        if !self.problems.is_empty() || self.open.iter().any(|run| self.orphans.includes(run)) {
            return JobStatus::Failing;
        }
        if is_open(|state| matches!(state, RunState::Running | RunState::Claimed)) {
            return JobStatus::Running;
        }
        if is_open(|state| state == RunState::Waiting) {
            return JobStatus::Waiting;
        }
        let has_succeeded = self.outcomes.iter().any(|run| run.state == RunState::Succeeded);
        if has_succeeded { JobStatus::Succeeded } else { JobStatus::Other }
    }

    /// Returns the next scheduled times that fall in no pause.
    pub fn upcoming_times(&self, now: DateTime<Utc>) -> impl Iterator<Item = DateTime<Utc>> {
        let next =
            move |after| next_outside_pauses(self.job.filter(|job| job.enabled)?, self.paused, self.windows, after);
        std::iter::successors(next(now), move |at| next(*at))
    }

    pub fn last_outcome(&self) -> Option<&RunRow> {
        self.outcomes.iter().copied().max_by_key(|run| run.finished_at.unwrap_or(run.scheduled_at))
    }
}

/// All jobs that are in the database or in this host's configuration.
#[derive(Debug)]
pub struct JobIndex<'a> {
    plan: &'a JobSet,
    /// Sorted.
    names: Vec<&'a JobName>,
    outcomes: HashMap<&'a str, Vec<&'a RunRow>>,
    open: HashMap<&'a str, Vec<&'a RunRow>>,
    orphans: &'a Orphans,
    paused: HashMap<&'a str, &'a PausedJob>,
    mutes: HashMap<&'a str, &'a Mute>,
    windows: &'a [PauseWindow],
    problems: HashMap<&'a str, Vec<&'a Problem>>,
}

impl<'a> JobIndex<'a> {
    pub fn new(plan: &'a JobSet, snapshot: Option<&'a Snapshot>) -> Self {
        let in_database = snapshot.into_iter().flat_map(|snapshot| &snapshot.jobs.names);
        let mut names: Vec<&JobName> = in_database.chain(plan.names()).collect();
        // Both inputs are nearly sorted, so the stable sort amounts to a merge.
        names.sort();
        names.dedup();
        let outcomes = snapshot.into_iter().flat_map(|snapshot| &snapshot.jobs.outcomes);
        let situation = snapshot.map(|snapshot| &snapshot.situation);
        let open = situation.into_iter().flat_map(|situation| &situation.open);
        let paused = situation.into_iter().flat_map(|situation| &situation.paused);
        let mutes = snapshot.into_iter().flat_map(|snapshot| &snapshot.jobs.mutes);
        let mut problems: HashMap<&str, Vec<&Problem>> = HashMap::new();
        for problem in snapshot.into_iter().flat_map(|snapshot| &snapshot.problems) {
            if let Some(job) = &problem.job {
                problems.entry(job).or_default().push(problem);
            }
        }
        Self {
            plan,
            names,
            outcomes: group_by_job(outcomes),
            open: group_by_job(open),
            orphans: orphans(snapshot),
            paused: paused.map(|paused| (paused.job.as_str(), paused)).collect(),
            mutes: mutes.map(|mute| (mute.job.as_str(), mute)).collect(),
            windows: snapshot.map_or(&[], |snapshot| &snapshot.jobs.pause_windows),
            problems,
        }
    }

    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// A long list has a filter form, and starts with the jobs that have problems.
    pub fn is_long(&self) -> bool {
        self.len() > 10
    }

    pub fn contains(&self, name: &JobName) -> bool {
        self.names.binary_search(&name).is_ok()
    }

    /// The message for an unknown job, with the closest known name.
    pub fn not_found(&self, input: &JobName) -> String {
        let message = format!("No job named {:?} exists on any host or in the history", input.as_str());
        with_suggestion(&message, input.as_str(), self.names.iter().map(|name| name.as_str()))
    }

    pub fn summary(&self, name: &'a JobName) -> JobSummary<'a> {
        JobSummary {
            name,
            job: self.plan.find(name),
            outcomes: self.outcomes.get(name.as_str()).cloned().unwrap_or_default(),
            open: self.open.get(name.as_str()).cloned().unwrap_or_default(),
            orphans: self.orphans,
            paused: self.paused.get(name.as_str()).copied(),
            mute: self.mutes.get(name.as_str()).copied(),
            windows: self.windows,
            problems: self.problems.get(name.as_str()).cloned().unwrap_or_default(),
        }
    }

    /// Returns the requested page of matching jobs and the total number of matches.
    pub fn page(&self, filter: &JobFilter) -> (Vec<JobSummary<'a>>, usize) {
        let needle = filter.name.to_lowercase();
        let has_name = |name: &&&'a JobName| needle.is_empty() || name.as_str().to_lowercase().contains(&needle);
        let has_status =
            |name: &&'a JobName| filter.status.is_none_or(|(status, _)| self.summary(name).status() == status);
        let mut found: Vec<_> = self.names.iter().filter(has_name).copied().filter(has_status).collect();
        if self.is_long() {
            let worst = |name: &JobName| Some(self.problems.get(name.as_str())?.first()?.severity());
            found.sort_by_cached_key(|name| Reverse(worst(name)));
        }
        let page = found.iter().skip((filter.page - 1).saturating_mul(JOBS_PER_PAGE)).take(JOBS_PER_PAGE);
        (page.map(|name| self.summary(name)).collect(), found.len())
    }
}

pub fn group_by_job<'a>(runs: impl Iterator<Item = &'a RunRow>) -> HashMap<&'a str, Vec<&'a RunRow>> {
    let mut group_by_job: HashMap<&str, Vec<&RunRow>> = HashMap::new();
    runs.for_each(|run| group_by_job.entry(&run.job).or_default().push(run));
    group_by_job
}

/// Ends a sentence about an unknown name with the closest known name, or with a period if none is close.
pub fn with_suggestion<'a>(message: &str, input: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let suggestion = did_you_mean(input, known);
    format!("{message}{}", if suggestion.is_empty() { "." } else { &suggestion })
}
