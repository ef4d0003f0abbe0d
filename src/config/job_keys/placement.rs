//! The keys that select the hosts a job runs on.

use std::collections::BTreeSet;

use crate::config::document::{Field, InvalidValue, Located, Location, Value, key, key_group};
use crate::config::problem::Problem;
use crate::fleet::{HostName, HostPattern, InvalidHostPattern, Label};
use crate::job::{Placement, RunOn, WhenUnreachable};
use crate::lock::Resource;

const RUN_ON: [(&str, RunOn); 2] = [("one", RunOn::One), ("every", RunOn::Every)];
const UNREACHABLE: [(&str, WhenUnreachable); 2] = [("wait", WhenUnreachable::Wait), ("run", WhenUnreachable::Run)];

key_group! {
    pub struct RawPlacement {
        pub run_on: Field<RunOn> = key("run_on", |value| value.keyword(&RUN_ON)),
        pub when_unreachable: Field<WhenUnreachable> = key("when_unreachable", |value| value.keyword(&UNREACHABLE)),
        pub hosts: Field<Vec<HostPattern>> = key("hosts", |value| value.one_or_more(read_pattern).map(values)),
        pub labels: Field<BTreeSet<Label>> = key("labels", read_labels),
    }
}

impl RawPlacement {
    /// Returns whether the job runs while the database is unreachable. `when_unreachable` in `[defaults]` applies only
    /// to jobs that run on every host.
    pub fn runs_offline(&self) -> bool {
        self.run_on.value() == Some(RunOn::Every) && self.when_unreachable.value() == Some(WhenUnreachable::Run)
    }

    /// Rejects `when_unreachable = "run"` in a job that runs on one host, because only the database can choose that
    /// host.
    pub fn validate(&self, keys: &Self) -> Option<Problem> {
        let own = self.when_unreachable.located().filter(|own| own.value == WhenUnreachable::Run)?;
        (!keys.runs_offline() && !keys.run_on.is_invalid()).then(|| {
            let message = "A job that runs on one host needs the database to choose that host.";
            own.location.problem(message, "Set `run_on = \"every\"`, or remove `when_unreachable`.").cross_key()
        })
    }

    pub fn resolve(&self) -> Placement {
        Placement {
            when_unreachable: if self.runs_offline() { WhenUnreachable::Run } else { WhenUnreachable::Wait },
            run_on: self.run_on.value_or(RunOn::One),
            hosts: self.hosts.value_or(Vec::new()),
            labels: self.labels.value_or(BTreeSet::new()),
        }
    }

    /// With `run_on = "every"` the lock is held as `LOCK@HOST`, so its name must leave space for a host name.
    pub fn validate_lock(&self, lock: &Resource, location: &Location) -> Option<Problem> {
        const MAX: usize = Resource::MAX_CHARS - 1 - HostName::MAX_CHARS;
        let chars = lock.as_str().chars().count();
        (self.run_on.value() == Some(RunOn::Every) && chars > MAX).then(|| {
            let message = format!(
                "The lock name has {chars} characters, but the limit with `run_on = \"every\"` is {MAX} ({} minus \
                 \"@\" and {} for the host name).",
                Resource::MAX_CHARS,
                HostName::MAX_CHARS
            );
            location.problem(message, "Set `lock` to a shorter name.").cross_key()
        })
    }
}

fn values<T, C: FromIterator<T>>(items: Vec<Located<T>>) -> C {
    items.into_iter().map(|item| item.value).collect()
}

fn read_labels(value: &Value<'_>) -> Result<BTreeSet<Label>, InvalidValue> {
    value.one_or_more(|label| label.checked(Label::new)).map(values)
}

fn read_pattern(value: &Value<'_>) -> Result<HostPattern, InvalidValue> {
    let text = value.string()?;
    HostPattern::new(&text).map_err(|error| match error {
        InvalidHostPattern::Forbidden(' ') if text.contains(',') => value
            .reject("A string is one pattern, not a list.", "Use a value such as `hosts = [\"web-1\", \"web-2\"]`."),
        InvalidHostPattern::Length(_) => {
            value.reject(error.to_string(), "Use a value such as `hosts = [\"web-*\", \"db-1\"]`.")
        }
        InvalidHostPattern::Forbidden(_) => value.location.problem_from(&error).into(),
    })
}
