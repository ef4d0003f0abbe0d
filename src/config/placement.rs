use std::collections::BTreeSet;

use super::document::{Field, Place, Refused, Section, Typed, Value};
use super::problem::Problem;
use crate::fleet::{HostName, HostPattern, InvalidHostPattern, Label};
use crate::job::{Placement, RunOn, WhenUnreachable};
use crate::lock::Resource;

/// The keys about where a job runs, as they were typed.
#[derive(Clone, Debug, Default)]
pub struct TypedPlacement {
    pub run_on: Field<RunOn>,
    pub hosts: Field<Vec<HostPattern>>,
    pub labels: Field<BTreeSet<Label>>,
    pub when_unreachable: Field<WhenUnreachable>,
}

impl TypedPlacement {
    /// Reads the keys.
    pub fn read(section: &mut Section<'_>) -> Self {
        const WHEN_UNREACHABLE: [(&str, WhenUnreachable); 2] =
            [("wait", WhenUnreachable::Wait), ("run", WhenUnreachable::Run)];
        let values = |typed: Vec<Typed<_>>| typed.into_iter().map(|one| one.value).collect();
        Self {
            run_on: section.field("run_on", |value| value.word(&[("one", RunOn::One), ("every", RunOn::Every)], &[])),
            hosts: section.field("hosts", |value| value.one_or_more(read_pattern).map(values)),
            labels: section.field("labels", |value| {
                let labels = value.one_or_more(|label| label.checked(Label::new))?;
                Ok(labels.into_iter().map(|label| label.value).collect())
            }),
            when_unreachable: section.field("when_unreachable", |value| value.word(&WHEN_UNREACHABLE, &[])),
        }
    }

    /// These keys, and the defaults' where these are absent.
    pub fn over(&self, defaults: &Self) -> Self {
        Self {
            run_on: self.run_on.or(&defaults.run_on),
            hosts: self.hosts.or(&defaults.hosts),
            labels: self.labels.or(&defaults.labels),
            when_unreachable: self.when_unreachable.or(&defaults.when_unreachable),
        }
    }

    /// Whether each host runs the job also while it doesn't reach the database. In `[defaults]` the key is for those
    /// jobs that may.
    pub fn runs_alone(&self) -> bool {
        self.run_on.value() == Some(RunOn::Every) && self.when_unreachable.value() == Some(WhenUnreachable::Run)
    }

    /// A problem, if a job that runs on one host says itself that it runs without the database: which host that
    /// is, only the database knows. `keys` are its own ones laid over the defaults.
    pub fn judge_alone(&self, keys: &Self) -> Option<Problem> {
        let own = self.when_unreachable.typed().filter(|own| own.value == WhenUnreachable::Run)?;
        (!keys.runs_alone() && !keys.run_on.is_refused()).then(|| {
            let wrong = "A job that runs on one host needs the database to choose that host.";
            own.place.problem(wrong, "Set `run_on = \"every\"`, or remove `when_unreachable`.").resting_on_others()
        })
    }

    /// What the merged keys mean.
    pub fn meaning(&self) -> Placement {
        Placement {
            when_unreachable: if self.runs_alone() { WhenUnreachable::Run } else { WhenUnreachable::Wait },
            run_on: self.run_on.value_or(RunOn::One),
            hosts: self.hosts.value_or(Vec::new()),
            labels: self.labels.value_or(BTreeSet::new()),
        }
    }

    /// Refuses a lock whose name leaves no room for a host's behind it: on every host it is held under
    /// a name of its own, `LOCK@HOST`. The problem stands at `place`.
    pub fn judge_lock(&self, lock: &Resource, place: &Place) -> Option<Problem> {
        const MOST: usize = Resource::MAX_CHARS - 1 - HostName::MAX_CHARS;
        let chars = lock.as_str().chars().count();
        (self.run_on.value() == Some(RunOn::Every) && chars > MOST).then(|| {
            let wrong = format!(
                "The lock name has {chars} characters, but the limit with `run_on = \"every\"` is {MOST} ({} minus \
                 \"@\" and {} for the host name).",
                Resource::MAX_CHARS,
                HostName::MAX_CHARS
            );
            place.problem(wrong, "Set `lock` to a shorter name.").resting_on_others()
        })
    }
}

fn read_pattern(value: &Value<'_>) -> Result<HostPattern, Refused> {
    HostPattern::new(value.string()?).map_err(|error| match error {
        InvalidHostPattern::Length(_) => {
            value.refuse(error.to_string(), "Use a value such as `hosts = [\"web-*\", \"db-1\"]`.")
        }
        InvalidHostPattern::Forbidden(_) => value.place.problem_with_remedy_inside(error.to_string()).into(),
    })
}
