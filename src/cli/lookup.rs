//! Resolves the job, run and lock names in arguments, and suggests corrections for unknown ones.

use std::collections::BTreeSet;
use std::path::Path;
use std::slice;

use chrono::Utc;

use super::database::require_settings;
use super::failure::invalid_config;
use super::output::time_with_age;
use super::{Database, Failure, timestamp};
use crate::config::{Loaded, Settings};
use crate::job::{Job, JobName, JobSelector};
use crate::lock::Resource;
use crate::operator::history::{Found, MAX_MATCHES, find_by_job_or_id};
use crate::operator::job_listing::{ListedJob, read_jobs};
use crate::operator::time_zones::load_shared_rules;
use crate::operator::{did_you_mean, restored};
use crate::store::RunRow;

/// Returns a "did you mean" suffix from the jobs in the local configuration and in the database.
fn suggest_job(db: &Database, input: &str) -> String {
    let registered = db.query(async |store| store.job_names().await).unwrap_or_default();
    let configured = db.config().jobs.iter().map(|job| job.name.as_str());
    did_you_mean(input, registered.iter().map(JobName::as_str).chain(configured))
}

/// Returns whether the job is in the local configuration or has been registered by a daemon.
pub(super) fn is_known_job(db: &Database, job: &JobName) -> Result<bool, Failure> {
    db.query_checked(async |store| Ok(db.config().job(job).is_some() || store.job(job).await?.is_some()))
}

/// Reads an argument as a job name or pattern. A known job whose name contains `*` or `?` selects only itself.
pub(super) fn select_jobs(db: &Database, input: &JobName) -> Result<JobSelector, Failure> {
    match JobSelector::parse(input.as_str()) {
        Ok(pattern @ JobSelector::Pattern(_)) if !is_known_job(db, input)? => Ok(pattern),
        _ => Ok(JobSelector::Name(input.clone())),
    }
}

/// Returns those of `names` that match, and fails if there are none.
pub(super) fn matching_jobs(
    pattern: &JobSelector,
    names: impl IntoIterator<Item = JobName>,
) -> Result<Vec<JobName>, Failure> {
    let matching: BTreeSet<_> = names.into_iter().filter(|name| pattern.matches(name.as_str())).collect();
    if matching.is_empty() {
        return Err(Failure::usage(format!("no job matches {:?}; `cronlatch jobs` lists them", pattern.to_string())));
    }
    Ok(matching.into_iter().collect())
}

/// Reads the state of the named jobs.
pub(super) fn listed_jobs(db: &Database, names: &[JobName]) -> Result<Vec<ListedJob>, Failure> {
    db.query(async |store| {
        load_shared_rules(store).await?;
        read_jobs(store, names, &db.config().jobs, Utc::now()).await
    })
}

/// Returns the failure for an argument that selects no run.
pub(super) fn no_run_or_job(db: &Database, input: &str) -> Failure {
    match known_job(db, input) {
        Ok(Some(job)) => Failure::usage(format!("job {input} has not run yet; {}", describe_first_run(&job))),
        Ok(None) => Failure::usage(format!("no run or job {input:?} in the history{}", suggest_job(db, input))),
        Err(failure) => failure,
    }
}

fn known_job(db: &Database, input: &str) -> Result<Option<ListedJob>, Failure> {
    match JobName::new(input) {
        Ok(name) if is_known_job(db, &name)? => Ok(listed_jobs(db, slice::from_ref(&name))?.pop()),
        _ => Ok(None),
    }
}

fn describe_first_run(job: &ListedJob) -> String {
    let now = Utc::now();
    let next = match (job.next_start(now), &job.definition) {
        (Some(at), _) => format!("its next run is at {}", time_with_age(at, now)),
        _ if job.pause.is_some() => "it is paused".to_owned(),
        (None, None) => "run `cronlatch next` on a host that has the job to see its next time".to_owned(),
        (None, Some(job)) if !job.enabled => "it is disabled".to_owned(),
        (None, Some(job)) if job.schedule.is_manual() => format!("it runs {}", job.describe_schedule()),
        (None, Some(_)) => "its schedule has no more times".to_owned(),
    };
    match job.latest.trigger {
        Some(_) => format!("{next}. `cronlatch runs` lists its triggers that did not run"),
        None => next,
    }
}

/// Returns the failure for a job that is in neither the configuration nor the history.
pub(super) fn unknown_job(db: &Database, input: &str, path: &Path) -> Failure {
    let path = path.display();
    Failure::usage(format!("no job {input:?} in {path} or in the history{}", suggest_job(db, input)))
}

/// Fails if the lock has never been held and no configured job uses it.
pub(super) fn require_lock(db: &Database, resource: &Resource, path: &Path) -> Result<(), Failure> {
    let held = db.query_checked(async |store| store.lock_names(resource).await)?;
    let jobs = db.config().jobs.iter();
    let configured = jobs.map(|job| job.resource.as_str());
    let counted = db.config().reloadable.lock_slots.keys().map(Resource::as_str);
    let known: BTreeSet<&str> = held.iter().map(String::as_str).chain(configured).chain(counted).collect();
    if known.contains(resource.as_str()) {
        return Ok(());
    }
    let (name, path) = (resource.as_str(), path.display());
    let suggestion = did_you_mean(name, known);
    Err(Failure::usage(format!("no lock {name:?}: it has never been held, and no job in {path} uses it{suggestion}")))
}

/// Finds a run by its ID, by part of its ID, or by its job's name.
pub(super) fn find_run(db: &Database, input: &str) -> Result<RunRow, Failure> {
    let found = db.query_checked(async |store| find_by_job_or_id(store, input).await)?;
    single_run(found, input, || no_run_or_job(db, input))
}

/// Returns the only run that matched `input`. Lists the candidates if there are several.
pub(super) fn single_run(found: Found, input: &str, not_found: impl FnOnce() -> Failure) -> Result<RunRow, Failure> {
    match found {
        Found::One(row) => Ok(*row),
        Found::None => Err(not_found()),
        Found::Many(runs) => Err(Failure::usage(ambiguous_run_message(input, &runs))),
    }
}

fn ambiguous_run_message(input: &str, runs: &[RunRow]) -> String {
    let limit = usize::try_from(MAX_MATCHES).unwrap_or(usize::MAX);
    let line = |row: &RunRow| {
        let host = row.host.as_deref().map_or_default(|host| format!(" on {host}"));
        format!("\n  {}  {} at {}, {}{host}", row.run, row.job, timestamp::display(row.scheduled_at), row.state)
    };
    let lines: String = runs.iter().take(limit).map(line).collect();
    format!("{input:?} matches several runs; specify one by its ID or its last digits:{lines}")
}

/// Returns the settings and a job from the local configuration.
pub(super) fn configured_job<'a>(
    loaded: &'a Loaded,
    name: &JobName,
    path: &Path,
) -> Result<(&'a Settings, &'a Job), Failure> {
    let settings = require_settings(loaded)?;
    if let Some(job) = loaded.job(name) {
        return Ok((settings, job));
    }
    // A file with a problem may be the one that defines the job.
    if !loaded.problems.is_empty() {
        return Err(invalid_config(loaded));
    }
    Err(Failure::usage(format!("no job {:?} in {}", name.as_str(), path.display())))
}

/// Returns the failure for a job that no daemon has registered. It may still be in the local configuration.
pub(super) fn unregistered_job(db: &Database, job: &JobName, path: &Path) -> Failure {
    let is_configured = db.config().job(job).is_some();
    // A daemon that starts while the database is behind does not register its jobs.
    let behind = || restored::behind_with_fix(&db.query(async |store| store.counter().await).ok()?);
    let (job, path) = (job.as_str(), path.display());
    let message = match is_configured {
        true => match behind() {
            Some(behind) => format!("job {job:?} is in {path} but not in the database: {behind}"),
            None => format!("job {job:?} is in {path}, but no daemon has loaded it yet; start or reload a daemon"),
        },
        false => {
            let suggestion = suggest_job(db, job);
            format!("no job {job:?}: it is not in {path}, and no daemon has ever loaded it{suggestion}")
        }
    };
    // A file with a problem may define the job, and makes the daemon refuse a reload. Only a daemon needs jobs.
    let is_invalid = db.config().problems.iter().any(|problem| !problem.is_lack_of_jobs());
    let hint = "\nThis host's files have problems, which prevent a reload. Run `cronlatch check`.";
    Failure::usage(if is_invalid { message + hint } else { message })
}
