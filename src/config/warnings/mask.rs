//! Warns about a name in `mask` that masks nothing.

use std::collections::BTreeSet;

use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::job::Job;
use crate::job::secrets::{Masking, is_named};

/// `in_file` has the names in the job's `env_file`, if that was read.
///
/// A mistaken entry may be the secret itself, so the message does not show it.
pub fn check_mask(job: &Job, keys: &RawJob, in_file: Option<&BTreeSet<String>>) -> Option<Problem> {
    let mask = keys.output.mask.located()?;
    let Some(Masking::Also(listed)) = &mask.value else { return None };
    let mut known: BTreeSet<String> = job.env.keys().chain(in_file.into_iter().flatten()).cloned().collect();
    known.extend(job.passed_names().map(str::to_owned));
    known.extend(job.parameters.iter().map(|parameter| parameter.variable()));
    let has_unknown = listed.iter().any(|entry| !known.iter().any(|name| is_named(name, entry)));
    let location = mask.location.clone().secret();
    // A list in `[defaults]` serves jobs with different variables.
    let is_certain = (job.process.env_file.is_none() || in_file.is_some()) && location.path().starts_with("jobs.");
    (is_certain && has_unknown).then(|| {
        let message =
            "An entry masks nothing, because it names no variable of `env`, `env_file`, `pass_env` or a parameter.";
        location.problem(message, format!("Compare the list with the names that `cronlatch env {}` prints.", job.name))
    })
}
