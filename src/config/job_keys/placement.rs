//! The keys that select the hosts a job runs on.

use std::collections::BTreeSet;

use crate::config::document::{Field, InvalidValue, Located, Location, Value, key, key_group};
use crate::config::problem::Problem;
use crate::fleet::{HostName, HostPattern, InvalidHostPattern, Label};
use crate::job::{Placement, RunOn, WhenUnreachable};
use crate::lock::Resource;

const RUN_ON: [(&str, RunOn); 2] = [("one", RunOn::One), ("every", RunOn::Every)];
const UNREACHABLE: [(&str, WhenUnreachable); 2] = [("wait", WhenUnreachable::Wait), ("run", WhenUnreachable::Run)];

const BALANCE: [(&str, bool); 2] = [("hash", false), ("fewest_runs", true)];
const LOCK_SCOPES: [(&str, LockScope); 2] = [("host", LockScope::Host), ("cluster", LockScope::Cluster)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockScope {
    Host,
    Cluster,
}

key_group! {
    pub struct RawPlacement {
        pub run_on: Field<RunOn> = key("run_on", |value| value.keyword(&RUN_ON)),
        pub when_unreachable: Field<WhenUnreachable> = key("when_unreachable", |value| value.keyword(&UNREACHABLE)),
        pub lock_scope: Field<LockScope> = key("lock_scope", |value| value.keyword(&LOCK_SCOPES)),
        pub splay_by_host: Field<bool> = key("splay_by_host", Value::boolean),
        pub hosts: Field<Vec<HostPattern>> = key("hosts", |value| value.one_or_more(read_pattern).map(values)),
        pub labels: Field<BTreeSet<Label>> = key("labels", read_labels),
        pub prefer_hosts: Field<Vec<HostPattern>> =
            key("prefer_hosts", |value| value.one_or_more(read_pattern).map(values)),
        pub is_balanced: Field<bool> = key("balance", |value| value.keyword(&BALANCE)),
        pub same_host: Field<bool> = key("same_host", Value::boolean),
    }
}

impl RawPlacement {
    /// Returns whether the job runs while the database is unreachable. `when_unreachable` in `[defaults]` applies only
    /// to jobs that run on every host.
    pub fn runs_offline(&self) -> bool {
        self.is_on_every_host() && self.when_unreachable.value() == Some(WhenUnreachable::Run)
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

    /// Rejects the keys that choose a host in a job that has no choice, and `same_host` where it cannot apply.
    pub fn validate_choice(&self, keys: &Self, retries_elsewhere: &Field<bool>, is_downstream: bool) -> Vec<Problem> {
        const ONE: &str = "`run_on = \"one\"`";
        let mut problems = Vec::new();
        if keys.is_on_every_host() || keys.follows_host(is_downstream) {
            let required = if keys.is_on_every_host() { ONE } else { "`same_host = false`" };
            problems.extend(self.prefer_hosts.ineffective_without("prefer_hosts", required));
            problems.extend(self.is_balanced.ineffective_without("balance", required));
            problems.extend(retries_elsewhere.ineffective_without("retry_on", required));
        }
        if self.same_host.value_or(false) && !keys.follows_host(is_downstream) {
            problems
                .extend(self.same_host.ineffective_without("same_host", if is_downstream { ONE } else { "`after`" }));
        }
        problems
    }

    /// Whether the job runs on the host of its upstream run. In `[defaults]`, `same_host` applies only to downstream jobs
    /// that run on one host.
    pub fn follows_host(&self, is_downstream: bool) -> bool {
        is_downstream && !self.is_on_every_host() && self.same_host.value_or(false)
    }

    pub fn is_on_every_host(&self) -> bool {
        self.run_on.value() == Some(RunOn::Every)
    }

    /// Whether the job runs on every host, and all of them share one lock.
    pub fn has_cluster_lock(&self) -> bool {
        self.is_on_every_host() && self.lock_scope.value() == Some(LockScope::Cluster)
    }

    /// Whether each host has its own start delay. In `[defaults]`, the key applies only to jobs that run on every host.
    pub fn splays_by_host(&self) -> bool {
        self.is_on_every_host() && self.splay_by_host.value_or(false)
    }

    /// Rejects `lock_scope` and `splay_by_host` where they cannot apply. `keys` include the defaults.
    pub fn validate_host_keys(&self, keys: &Self, has_splay: bool) -> Vec<Problem> {
        const EVERY: &str = "`run_on = \"every\"`";
        let mut problems = Vec::new();
        let is_on_one_host = !keys.is_on_every_host() && !keys.run_on.is_invalid();
        if let Some(scope) = self.lock_scope.located().filter(|it| is_on_one_host && it.value == LockScope::Host) {
            let message = "A job that runs on one host always locks across the cluster.";
            problems.push(scope.location.problem(message, format!("Set {EVERY}, or remove `lock_scope`.")).cross_key());
        }
        if let Some(scope) = keys.lock_scope.located().filter(|_| keys.has_cluster_lock() && keys.runs_offline()) {
            let own = self.when_unreachable.located().filter(|_| self.lock_scope.is_absent());
            let message = "A lock with `lock_scope = \"cluster\"` cannot be taken while the database is unreachable.";
            let remedy = "Set `when_unreachable = \"wait\"` or `lock_scope = \"host\"`.";
            problems.push(own.map_or(&scope.location, |own| &own.location).problem(message, remedy).cross_key());
        }
        if self.splay_by_host.value_or(false) && (is_on_one_host || !has_splay) {
            let required = if is_on_one_host { EVERY } else { "`splay`" };
            problems.extend(self.splay_by_host.ineffective_without("splay_by_host", required));
        }
        problems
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
        (self.is_on_every_host() && chars > MAX).then(|| {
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
