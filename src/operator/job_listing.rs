//! Lists the jobs with their current state, and gives them the JSON form that the CLI and the API share.
//!
//! The database knows the names, pauses and runs of all jobs. Definitions come from the local configuration, so a job
//! that only other hosts have is listed without one.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::Serialize;
use utoipa::ToSchema;

use super::history::json::{EntryJson, RunJson};
use super::history::latest::{Latest, read_latest};
use super::history::line::Line;
use super::history::open_runs;
use super::orphans::{HOST_DEAD, Orphans};
use super::pause::{next_outside_pauses, planned_for};
use super::{millis, timestamp};
use crate::job::{Accepts, Job, JobName, Parameter};
use crate::store::outbox::Mute;
use crate::store::pause_windows::PauseWindow;
use crate::store::{PausedJob, Store, StoreError};
use crate::trigger::RunState;

#[derive(Debug)]
pub(crate) struct ListedJob {
    pub name: JobName,
    pub definition: Option<Arc<Job>>,
    pub pause: Option<PausedJob>,
    pub mute: Option<Mute>,
    pub planned_pauses: Vec<PauseWindow>,
    /// The number of claimed and running runs.
    pub running: usize,
    /// How many of those have a dead daemon.
    pub on_dead_hosts: usize,
    pub waiting: usize,
    pub latest: Latest,
}

/// Returns the names of the jobs that a daemon has or that are in `local`, sorted. Cancel safe.
pub(crate) async fn current_names(store: &Store, local: &[Arc<Job>]) -> Result<Vec<JobName>, StoreError> {
    let mut names = BTreeSet::from_iter(store.job_names().await?);
    for former in store.former_jobs().await? {
        names.remove(&former);
    }
    names.extend(local.iter().map(|job| job.name.clone()));
    Ok(names.into_iter().collect())
}

/// Reads the state of the named jobs. Cancel safe.
pub(crate) async fn read_jobs(
    store: &Store,
    names: &[JobName],
    local: &[Arc<Job>],
    now: DateTime<Utc>,
) -> Result<Vec<ListedJob>, StoreError> {
    let only = names.first().filter(|_| names.len() == 1);
    let (paused, open) = (store.paused_jobs().await?, open_runs(store, only).await?);
    let windows = store.pause_windows().await?;
    let mut latest = read_latest(store, names, now).await?;
    let definitions: BTreeMap<_, _> = local.iter().map(|job| (&job.name, job)).collect();
    let mut paused: HashMap<_, _> = paused.into_iter().map(|pause| (pause.job.clone(), pause)).collect();
    let mutes = store.mutes().await?;
    let mut mutes: HashMap<_, _> = mutes.into_iter().map(|mute| (mute.job.clone(), mute)).collect();
    let mut counts: HashMap<(&str, bool), usize> = HashMap::new();
    for run in &open {
        *counts.entry((&run.job, run.state == RunState::Waiting)).or_default() += 1;
    }
    let orphans = Orphans::read(store, &Vec::from_iter(&open)).await?;
    let orphans = Vec::from_iter(open.iter().filter(|run| orphans.includes(run)));
    let listed = |name: &JobName| ListedJob {
        name: name.clone(),
        definition: definitions.get(name).map(|job| Arc::clone(job)),
        pause: paused.remove(name.as_str()),
        mute: mutes.remove(name.as_str()),
        planned_pauses: planned_for(&windows, name.as_str()).cloned().collect(),
        running: counts.get(&(name.as_str(), false)).copied().unwrap_or_default(),
        on_dead_hosts: orphans.iter().filter(|run| run.job == name.as_str()).count(),
        waiting: counts.get(&(name.as_str(), true)).copied().unwrap_or_default(),
        latest: latest.remove(name.as_str()).unwrap_or_default(),
    };
    Ok(names.iter().map(listed).collect())
}

impl ListedJob {
    pub(crate) fn state(&self) -> &'static str {
        match self {
            Self { pause: Some(_), .. } => "paused",
            Self { running: 1.., .. } => "running",
            Self { waiting: 1.., .. } => "waiting",
            Self { definition: Some(job), .. } if !job.enabled => "disabled",
            _ => "idle",
        }
    }

    /// Like [`Self::state`], for people.
    pub(crate) fn shown_state(&self) -> &'static str {
        if self.on_dead_hosts > 0 && self.pause.is_none() { HOST_DEAD } else { self.state() }
    }

    /// Returns the next scheduled time that falls in no pause.
    pub(crate) fn next_at(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let job = self.definition.as_ref().filter(|job| job.enabled)?;
        next_outside_pauses(job, self.pause.as_ref(), &self.planned_pauses, now)
    }

    /// Returns when the job next starts, which `splay` delays. The scheduled time of that run may have passed.
    pub(crate) fn next_start(&self, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let delay = self.definition.as_ref()?.start_delay;
        Some(self.next_at(now - delay)? + delay)
    }

    pub(crate) fn to_json(&self, now: DateTime<Utc>) -> JobJson {
        let (job, pause) = (self.definition.as_deref(), self.pause.as_ref());
        JobJson {
            name: self.name.to_string(),
            state: self.state(),
            running: self.running,
            host_dead: self.on_dead_hosts > 0,
            waiting: self.waiting,
            paused: pause.is_some(),
            paused_since: pause.map(|pause| timestamp::json(pause.from)),
            paused_until: pause.and_then(|pause| pause.until).map(timestamp::json),
            paused_by: pause.and_then(|pause| pause.by.clone()),
            paused_reason: pause.and_then(|pause| pause.reason.clone()),
            planned_pauses: self.planned_pauses.iter().map(PlannedPauseJson::from).collect(),
            muted: self.mute.is_some(),
            muted_until: self.mute.as_ref().map(|mute| timestamp::json(mute.until)),
            muted_by: self.mute.as_ref().map(|mute| mute.by.clone()),
            muted_reason: self.mute.as_ref().and_then(|mute| mute.reason.clone()),
            last_run: self.latest.run.as_ref().and_then(Line::run).map(RunJson::from),
            last_trigger: self.latest.trigger.as_ref().map(EntryJson::from),
            configured: job.is_some(),
            next_at: self.next_at(now).map(timestamp::json),
            next_start_at: self.next_start(now).map(timestamp::json),
            description: job.and_then(|job| job.description.clone()),
            enabled: job.map(|job| job.enabled),
            schedule: job.map(|job| job.describe_schedule()),
            expressions: job.map(|job| job.schedule.expressions().map(str::to_owned).collect()),
            timezone: job.map(|job| job.schedule.zone().name()),
            after: job.map(|job| job.after.iter().map(JobName::to_string).collect()),
            lock: job.map(|job| job.resource.to_string()),
            slots: job.map(Job::lock_slots),
            timeout_ms: job.and_then(|job| job.timeout).map(millis),
            retries: job.map(|job| job.retries.most),
            command: job.map(|job| job.argv()),
            parameters: job.map(|job| job.parameters.iter().map(ParameterJson::from).collect()),
        }
    }
}

/// A job and its current state.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Job)]
pub(crate) struct JobJson {
    name: String,
    /// The first that applies of `paused`, `running`, `waiting`, `disabled` and `idle`.
    state: &'static str,
    /// The number of claimed and running runs.
    running: usize,
    /// Whether the daemon of one of those runs is dead.
    host_dead: bool,
    /// The number of waiting runs.
    waiting: usize,
    paused: bool,
    paused_since: Option<String>,
    paused_until: Option<String>,
    paused_by: Option<String>,
    paused_reason: Option<String>,
    /// The pauses and maintenance windows that have not started, earliest first.
    planned_pauses: Vec<PlannedPauseJson>,
    /// Whether the job's problems are kept from alerts and from the cluster's health.
    muted: bool,
    muted_until: Option<String>,
    muted_by: Option<String>,
    muted_reason: Option<String>,
    /// The last run for the latest scheduled time, without its output. A withdrawn request does not count.
    last_run: Option<RunJson>,
    /// The latest trigger that has ended: a run without its output, missed triggers or one that an upstream job blocks.
    last_trigger: Option<EntryJson>,
    /// Whether this host's configuration has the job. If not, the fields of its definition and `next_at` are null.
    configured: bool,
    /// The next scheduled time after any pause.
    next_at: Option<String>,
    /// The next start, including the delay of `splay`. Null if `next_at` is null and no run is waiting for its delay.
    next_start_at: Option<String>,
    description: Option<String>,
    enabled: Option<bool>,
    /// The schedule in words.
    schedule: Option<String>,
    /// The cron expressions.
    expressions: Option<Vec<String>>,
    timezone: Option<&'static str>,
    /// The upstream jobs.
    after: Option<Vec<String>>,
    lock: Option<String>,
    slots: Option<u32>,
    timeout_ms: Option<u64>,
    retries: Option<u32>,
    /// The program and its arguments.
    command: Option<Vec<String>>,
    parameters: Option<Vec<ParameterJson>>,
}

/// A pause that has not started.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PlannedPause)]
struct PlannedPauseJson {
    from: String,
    until: Option<String>,
    by: Option<String>,
    reason: Option<String>,
    /// Whether it is a maintenance window.
    all_jobs: bool,
}

impl From<&PauseWindow> for PlannedPauseJson {
    fn from(window: &PauseWindow) -> Self {
        let PauseWindow { job, from, until, by, reason, .. } = window.clone();
        Self { from: timestamp::json(from), until: until.map(timestamp::json), by, reason, all_jobs: job.is_none() }
    }
}

/// A value that a manual trigger can pass to a job.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Parameter)]
struct ParameterJson {
    name: String,
    description: Option<String>,
    /// A parameter without a default is required.
    default: Option<String>,
    values: Option<Vec<String>>,
    pattern: Option<String>,
}

impl From<&Parameter> for ParameterJson {
    fn from(parameter: &Parameter) -> Self {
        let Parameter { name, description, default, accepts } = parameter.clone();
        let (values, pattern) = match accepts {
            Accepts::Anything => (None, None),
            Accepts::Values(values) => (Some(values), None),
            Accepts::Pattern(pattern) => (None, Some(pattern.into())),
        };
        Self { name, description, default, values, pattern }
    }
}
