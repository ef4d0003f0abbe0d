//! Warns about a name in `mask` that masks nothing.

use std::collections::BTreeSet;

use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::job::TypedJob;
use crate::job::secrets::Masking;

/// `in_file` has the names in the job's `env_file`, if that was read.
///
/// A mistaken entry may be the secret itself, so a message shows only the names of variables that exist.
pub fn check_mask(job: &TypedJob, keys: &RawJob, in_file: Option<&BTreeSet<String>>) -> Option<Problem> {
    let mask = keys.output.mask.located()?;
    let Some(Masking::Also(listed)) = &mask.value else { return None };
    let mut known: BTreeSet<String> = job.env.keys().chain(in_file.into_iter().flatten()).cloned().collect();
    known.extend(job.passed_names().map(str::to_owned));
    known.extend(job.parameters.iter().map(|parameter| parameter.variable()));
    let unknown: BTreeSet<String> = listed.difference(&known).map(|name| name.to_uppercase()).collect();
    let is_meant = |name: &&String| {
        let name = name.to_uppercase();
        unknown.contains(&name) || name.strip_prefix("CRONLATCH_PARAM_").is_some_and(|rest| unknown.contains(rest))
    };
    let location = mask.location.clone().secret();
    if let Some(name) = known.difference(listed).find(is_meant) {
        let message = format!("Names must match exactly, so the value of {name} is not masked by this list.");
        return Some(location.problem(message, format!("Write \"{name}\".")));
    }
    // A list in `[defaults]` serves jobs with different variables.
    let is_certain = (job.process.env_file.is_none() || in_file.is_some()) && location.path().starts_with("jobs.");
    (is_certain && !unknown.is_empty()).then(|| {
        let message =
            "An entry masks nothing, because it names no variable of `env`, `env_file`, `pass_env` or a parameter.";
        location.problem(message, format!("Compare the list with the names that `cronlatch env {}` prints.", job.name))
    })
}
