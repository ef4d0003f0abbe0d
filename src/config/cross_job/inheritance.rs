//! Rejects a parameter with `inherit = true` that cannot get its value from the upstream jobs.

use super::{Entry, JobIndex};
use crate::config::job_keys::parameters::RawParameter;
use crate::config::problem::Problem;
use crate::job::JobName;

impl JobIndex {
    pub(super) fn inheritance_problems(&self) -> impl Iterator<Item = Problem> {
        self.jobs.iter().flat_map(move |(job, entry)| {
            entry.parameters.iter().flatten().filter_map(move |own| self.inheritance_problem(job, entry, own))
        })
    }

    fn inheritance_problem(&self, job: &JobName, entry: &Entry, own: &RawParameter) -> Option<Problem> {
        let (key, first, name) = (own.inherit.as_ref()?, entry.upstream.first()?, &own.parameter.name);
        // A problem in `[defaults]` would disable every job.
        let location = if entry.has_own_parameters { key } else { &first.location };
        let problem = |message: String, remedy: String| Some(location.problem(message, remedy).cross_key());
        let mut declared = Vec::new();
        for upstream in &entry.upstream {
            // An unknown job and invalid parameters are reported elsewhere.
            let other = self.jobs.get(&upstream.value)?;
            let same = other.parameters.as_ref()?.iter().find(|other| other.parameter.name == *name);
            declared.extend(same.map(|same| (&upstream.value, other, same)));
        }
        if declared.is_empty() {
            let remedy = format!("Declare it in job {}, or remove `inherit`.", first.value);
            return problem(format!("No job in the `after` of job {job} has a parameter {name}."), remedy);
        }
        declared.retain(|(_, other, same)| same.inherit.is_none() || other.upstream.is_empty());
        let mut defaults = declared.iter().filter_map(|(job, _, same)| Some((job, same.parameter.default.as_ref()?)));
        let (from, default) = defaults.next()?;
        if let Some((other, _)) = defaults.find(|(_, other)| *other != default) {
            let message = format!("Jobs {from} and {other} have different defaults for parameter {name}.");
            return problem(message, "Give them the same default, or remove `inherit`.".to_owned());
        }
        let error = own.parameter.validate(default).err()?;
        let message = format!("Parameter {name} of job {job} cannot inherit the default of job {from}: {error}.");
        problem(message, "Change that default or the accepted values.".to_owned())
    }
}
