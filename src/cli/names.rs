//! Names that somebody typed and nobody knows, and which one they may have meant.

use std::collections::BTreeSet;
use std::path::Path;

use super::Failure;
use super::store::Opened;
use crate::job::JobName;
use crate::lock::Resource;
use crate::operator::did_you_mean;

/// Which job may have been meant, of those in the file and those that any host has.
pub(super) fn job_meant(opened: &Opened, typed: &str) -> String {
    let of_hosts = opened.ask(async |store| store.job_names().await).unwrap_or_default();
    let of_file = opened.loaded().jobs.iter().map(|job| job.name.as_str());
    did_you_mean(typed, of_hosts.iter().map(JobName::as_str).chain(of_file))
}

/// A word that is neither a run's nor a job's.
pub(super) fn no_run_or_job(opened: &Opened, typed: &str) -> Failure {
    Failure::usage(format!("no run or job {typed:?} in the history{}", job_meant(opened, typed)))
}

/// A job that neither the file nor the history has.
pub(super) fn no_job(opened: &Opened, typed: &str, path: &Path) -> Failure {
    let path = path.display();
    Failure::usage(format!("no job {typed:?} in {path} or in the history{}", job_meant(opened, typed)))
}

/// Refuses a lock that nobody has ever held, and no job of the file names.
///
/// # Errors
/// [`Failure`]: there is no such lock, or no answer.
pub(super) fn require_lock(opened: &Opened, resource: &Resource, path: &Path) -> Result<(), Failure> {
    let held = opened.ask_known(async |store| store.lock_names(resource).await)?;
    let jobs = opened.loaded().jobs.iter();
    let named = jobs.map(|job| job.resource.as_str());
    let known: BTreeSet<&str> = held.iter().map(String::as_str).chain(named).collect();
    if known.contains(resource.as_str()) {
        return Ok(());
    }
    let (name, path) = (resource.as_str(), path.display());
    let meant = did_you_mean(name, known);
    Err(Failure::usage(format!("no lock {name:?}: it has never been held, and no job in {path} uses it{meant}")))
}
