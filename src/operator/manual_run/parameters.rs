//! Warns that a parameter of a manual trigger does not reach a downstream job.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::RunRequest;
use crate::job::{Job, JobName};

impl RunRequest {
    /// Returns a sentence for each downstream job in `jobs` that has one of the given parameters without inheriting it.
    pub(crate) fn uninherited<'a>(&self, jobs: impl IntoIterator<Item = &'a Arc<Job>>) -> Vec<String> {
        let mut downstream: BTreeMap<&JobName, Vec<&Job>> = BTreeMap::new();
        for job in jobs.into_iter().filter(|job| job.enabled) {
            job.after.iter().for_each(|upstream| downstream.entry(upstream).or_default().push(job));
        }
        let (mut pending, mut warnings) = (vec![&self.job], BTreeSet::new());
        while let Some(upstream) = pending.pop() {
            for job in downstream.remove(upstream).unwrap_or_default() {
                pending.push(&job.name);
                let given = self.manual.parameters.keys();
                warnings.extend(given.filter(|name| job.parameter(name).is_some() && !job.inherits(name)).map(
                    |name| {
                        format!(
                            "Downstream job {} will use its default for parameter {name}. To pass the value on, set \
                         `parameters.{name}.inherit = true` in that job.",
                            job.name
                        )
                    },
                ));
            }
        }
        warnings.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trigger::ManualDetails;

    #[test]
    fn only_downstream_jobs_that_have_a_given_parameter_and_do_not_inherit_it_are_named() {
        let text = r#"[jobs]
            up = { shell = "true", schedule = [], parameters = { day = {}, mode = { default = "a" } } }
            unrelated = { shell = "true", schedule = [], parameters.day = {} }
            heir = { shell = "true", after = ["up"], parameters = { day.inherit = true, mode.default = "b" } }
            plain = { shell = "true", after = ["up"] }
            last = { shell = "true", after = ["heir", "plain"], parameters.day.default = "1" }
            off = { shell = "true", after = ["up"], parameters.day.default = "1", enabled = false }"#;
        let loaded = crate::config::load_jobs("jobs.toml".as_ref(), text.to_owned());
        assert_eq!(loaded.jobs.len(), 6, "{:?}", loaded.problems);
        let manual = ManualDetails { parameters: [("day".to_owned(), "5".to_owned())].into(), rerun_of: None };
        let (job, by) = (JobName::new("up").unwrap(), String::new());
        let request = RunRequest { job, host: None, by, reason: None, even_if_paused: false, at: None, manual };
        let expected = "Downstream job last will use its default for parameter day. To pass the value on, set \
                        `parameters.day.inherit = true` in that job.";
        assert_eq!(request.uninherited(&loaded.jobs), [expected]);
    }
}
