//! Builds a job's spawn request and environment variables.

use std::collections::BTreeMap;
use std::env::{self, VarError};
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, Utc};

use crate::clock::BootInstant;
use crate::fleet::HostName;
use crate::job::Job;
use crate::lock::{FencingToken, Resource, split_slot};
use crate::shim::{Program, RunOptions, SpawnRequest};
use crate::trigger::{ManualDetails, RerunOf, RunId};

/// The time limit for setting up a process. A name service or file system that takes longer is considered unreachable.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the default variables, which all other sources override. Apart from `pass_env`, jobs do not inherit
/// the daemon's environment, because it differs between hosts and may contain secrets.
pub(super) fn base_environment() -> Vec<(String, String)> {
    let path = Job::DEFAULT_PATH;
    let defaults = [("PATH", path), ("SHELL", "/bin/sh"), ("LANG", "C.UTF-8")];
    defaults.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
}

/// Returns the variables of `pass_env`, with their values in this process, and those of `env` and `linger`.
pub(super) fn job_variables(job: &Job) -> Vec<(String, String)> {
    let passed = job.passed_names().filter_map(|name| Some((name.to_owned(), env::var(name).ok()?)));
    let fixed: BTreeMap<_, _> = job.env.clone().into_iter().chain(job.linger_variable()).collect();
    passed.chain(fixed).collect()
}

/// Returns each name in `pass_env` that this process cannot pass, with a reason that completes "The variable is ...".
pub(crate) fn unpassed_variables(job: &Job) -> impl Iterator<Item = (&str, &'static str)> {
    job.passed_names().filter_map(|name| match env::var(name).err()? {
        VarError::NotPresent => Some((name, "not set")),
        VarError::NotUnicode(_) => Some((name, "not valid UTF-8")),
    })
}

/// Identifies a run to its job, through the `CRONLATCH_*` variables.
#[derive(Clone, Copy, Debug)]
pub struct RunIdentity<'a> {
    /// The job definition.
    pub job: &'a Job,
    /// The run ID.
    pub run: RunId,
    /// The scheduled time that the job sees.
    pub scheduled_at: DateTime<Utc>,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// The host that runs the job.
    pub host: &'a HostName,
    /// The lock and its fencing token, or `None` if the job runs without a lock.
    pub lock: Option<(&'a Resource, FencingToken)>,
    /// The details of a manual trigger, such as its parameters.
    pub manual: &'a ManualDetails,
}

/// Builds the request that starts a run's job. It has no deadline; a caller that holds a lease must set one.
///
/// The request contains this process's values of the variables in `pass_env`, so it must not be logged or stored.
pub fn spawn_request(identity: &RunIdentity<'_>) -> SpawnRequest {
    let job = identity.job;
    SpawnRequest { options: RunOptions::of(job), ..request(job, job.argv(), environment(job, identity)) }
}

fn request(job: &Job, argv: Vec<String>, env: Vec<(String, String)>) -> SpawnRequest {
    SpawnRequest {
        program: Program::Execute(argv),
        base_env: base_environment(),
        env,
        directory: job.directory.clone(),
        setup: job.process.clone(),
        deadline: BootInstant::NEVER,
        kill_grace: job.timing.kill_grace(),
        start_within: START_TIMEOUT,
        options: RunOptions::default(),
    }
}

/// The `CRONLATCH_*` variables come after the job's own, so that nothing overrides them.
fn environment(job: &Job, identity: &RunIdentity<'_>) -> Vec<(String, String)> {
    let RunIdentity { run, scheduled_at, attempt, host, lock, manual, .. } = *identity;
    let mut env = job_variables(job);
    let mut set = |name: &str, value: String| env.push((name.to_owned(), value));
    set("CRONLATCH_JOB", job.name.as_str().to_owned());
    set("CRONLATCH_RUN_ID", run.to_string());
    set("CRONLATCH_SCHEDULED_AT", scheduled_at.to_rfc3339_opts(SecondsFormat::AutoSi, true));
    if let Some(original) = manual.rerun_of.and_then(RerunOf::original) {
        set("CRONLATCH_RERUN_OF", original.to_string());
    }
    set("CRONLATCH_ATTEMPT", attempt.to_string());
    set("CRONLATCH_HOST", host.as_str().to_owned());
    for parameter in &job.parameters {
        if let Some(value) = manual.parameters.get(&parameter.name).or(parameter.default.as_ref()) {
            set(&parameter.variable(), value.clone());
        }
    }
    if let Some((resource, token)) = lock {
        lock_variables(resource, token).into_iter().for_each(|(name, value)| set(name, value));
    }
    env
}

/// The variables that tell a job or command about its grant.
pub(super) fn lock_variables(resource: &Resource, token: FencingToken) -> [(&'static str, String); 3] {
    [
        ("CRONLATCH_LOCK", resource.as_str().to_owned()),
        ("CRONLATCH_LOCK_SLOT", split_slot(resource.as_str()).1.to_string()),
        ("CRONLATCH_FENCING_TOKEN", token.to_string()),
    ]
}
