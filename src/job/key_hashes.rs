//! Tells which keys differ between two definitions of a job, without keeping their values.
//!
//! The hashes are stored in the database. Each has only 16 bits, so that it cannot confirm a guessed secret. A changed
//! key therefore goes unnamed once in 65,536 times, but the change itself is detected by the [`DefinitionVersion`].
//! Values count as they apply, so an edit of `[defaults]` changes the jobs that inherit it.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use siphasher::sip::SipHasher13;

use super::{
    CatchUp, Command, ExtraKeys, Job, JobName, OnCrash, OutputTo, Overlap, ProcessSetup, TypedJob, start_delay,
};

/// Keys that get a default when another key takes a certain value. They are named only if both definitions have them.
const DEPENDENT_KEYS: [&str; 6] =
    ["on_stop_timeout", "wait_for", "max_reruns", "catch_up_max_runs", "catch_up_spacing", "output_keep"];

/// A job's digest, followed by a hash of its description, which the digest omits. A version from before the activity log
/// began has only the digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinitionVersion(String);

impl DefinitionVersion {
    pub(crate) fn new(job: &Job, digest: &str) -> Self {
        Self(format!("{digest} {:04x}", hash(&job.name, job.description.as_deref().unwrap_or_default())))
    }

    pub(crate) fn digest(&self) -> &str {
        self.0.rsplit_once(' ').map_or(&self.0, |(digest, _)| digest)
    }
}

impl From<String> for DefinitionVersion {
    fn from(stored: String) -> Self {
        Self(stored)
    }
}

impl AsRef<str> for DefinitionVersion {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

/// A hash of each key that has a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyHashes(BTreeMap<String, u16>);

impl KeyHashes {
    pub(crate) fn of(job: &TypedJob) -> Self {
        let mut keys = Builder { job: &job.name, hashes: BTreeMap::new() };
        keys.add_schedule(job);
        keys.add_command(job);
        keys.add_lock(job);
        keys.add_placement(job);
        keys.add_outcome(job);
        keys.add_output_and_alerts(job);
        Self(keys.hashes)
    }

    /// Returns the names of the keys that differ, sorted.
    pub(crate) fn changed_keys(&self, other: &Self) -> Vec<String> {
        let differs = |key: &&String| match (self.0.get(*key), other.0.get(*key)) {
            (Some(own), Some(others)) => own != others,
            _ => !DEPENDENT_KEYS.contains(&key.as_str()),
        };
        BTreeSet::from_iter(self.0.keys().chain(other.0.keys())).into_iter().filter(differs).cloned().collect()
    }

    pub(crate) fn to_stored(&self) -> String {
        serde_json::json!(self.0).to_string()
    }

    pub(crate) fn from_stored(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok().map(Self)
    }
}

fn hash(job: &JobName, value: &str) -> u16 {
    let [first, second, ..] = SipHasher13::new().hash(format!("{job}\n{value}").as_bytes()).to_le_bytes();
    u16::from_le_bytes([first, second])
}

struct Builder<'a> {
    job: &'a JobName,
    hashes: BTreeMap<String, u16>,
}

impl Builder<'_> {
    /// Hashes the serialized form, which upgrades keep stable.
    fn add(&mut self, key: &str, value: impl Serialize) {
        let text = serde_json::to_string(&value).unwrap_or_default();
        if !["null", "false", "[]", "{}"].contains(&text.as_str()) {
            self.hashes.insert(key.to_owned(), hash(self.job, &text));
        }
    }

    fn add_schedule(&mut self, job: &TypedJob) {
        let mut values: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let mut is_blackout = false;
        for (name, value) in job.schedule.canonical_form() {
            // The blackouts come last, and have expressions of their own.
            is_blackout |= name.starts_with("blackout");
            let key = match name {
                _ if is_blackout => "blackouts",
                "every_s" => "every",
                "offset_s" if value != "0" => "offset",
                "offset_s" | "timezone" | "by_hand" => continue,
                key => key,
            };
            values.entry(key).or_default().push(value);
        }
        values.into_iter().for_each(|(key, values)| self.add(key, values));
        self.add("timezone", job.schedule.zone().name());
        self.add("enabled", job.enabled);
        self.add("after", BTreeSet::from_iter(&job.after));
        self.add("splay", job.keys().host_splay.map_or(job.start_delay, |splay| start_delay(&job.name, splay)));
        self.add("splay_by_host", job.keys().host_splay.is_some());
        self.add("start_deadline", job.start_deadline);
        self.add("catch_up_max_age", job.keys().sets_max_age.then_some(job.catch_up_max_age));
        match job.catch_up {
            CatchUp::All { max_runs, spacing } => {
                self.add("catch_up", "all");
                self.add("catch_up_max_runs", max_runs);
                self.add("catch_up_spacing", spacing);
            }
            other => self.add("catch_up", other),
        }
    }

    fn add_command(&mut self, job: &TypedJob) {
        let (ProcessSetup { user, group, umask, env_file, stdin, nice, limits }, keys) = (&job.process, job.keys());
        match &job.command {
            Command::Argv(words) => self.add("command", words),
            Command::Shell(line) => self.add("shell", line),
        }
        self.add("description", &job.description);
        self.add("parameters", (&job.parameters, &keys.inherit));
        self.add("user", user);
        self.add("group", group);
        self.add("directory", &job.directory);
        self.add("env", BTreeMap::from_iter(job.fixed_variables()));
        self.add("env_file", env_file);
        self.add("pass_env", &keys.pass_env);
        self.add("stdin", stdin);
        self.add("umask", umask);
        self.add("nice", nice);
        self.add("limits", (limits, keys.group_limits));
        self.add("timeout", job.timeout);
        self.add("linger", keys.linger);
        self.add("on_stop", &keys.on_stop);
        self.add("on_stop_timeout", job.has_on_stop().then(|| job.timing.stop_timeout()));
        self.add("on_stop_local", keys.on_stop_local);
    }

    fn add_lock(&mut self, job: &TypedJob) {
        let ExtraKeys { lock_slots, exclusive, cluster_lock, .. } = job.keys();
        self.add("lock", &job.resource);
        self.add("slots", lock_slots);
        self.add("lock_mode", exclusive);
        self.add("lock_scope", cluster_lock);
        self.add("ttl", job.timing.ttl().get());
        self.add("heartbeat", job.timing.heartbeat());
        self.add("kill_grace", job.timing.kill_grace());
        self.add("on_lease_lost", job.on_lease_lost);
        let (overlap, wait_for) = match job.overlap {
            Overlap::Skip => ("skip", None),
            Overlap::Wait(limit) => ("wait", Some(limit)),
            Overlap::Replace(limit) => ("replace", Some(limit)),
        };
        self.add("overlap", overlap);
        self.add("wait_for", wait_for);
    }

    fn add_placement(&mut self, job: &TypedJob) {
        let (placement, keys) = (&job.placement, job.keys());
        self.add("run_on", placement.run_on);
        self.add("hosts", BTreeSet::from_iter(&placement.hosts));
        self.add("labels", &placement.labels);
        self.add("when_unreachable", placement.when_unreachable);
        self.add("prefer_hosts", &keys.prefer_hosts);
        self.add("balance", keys.is_balanced);
        self.add("same_host", keys.same_host);
    }

    fn add_outcome(&mut self, job: &TypedJob) {
        self.add("success_codes", &job.success_codes);
        self.add("decline_codes", &job.keys().decline_codes);
        self.add("on_background_kill", Some(job.keys().on_background_kill).filter(|policy| !policy.is_default()));
        self.add("retries", job.retries.most);
        self.add("retry_delay", job.retries.delay);
        self.add("retry_max_delay", job.retries.longest_delay);
        self.add("retry_on", job.keys().retries_elsewhere);
        self.add("no_retry_codes", &job.keys().no_retry_codes);
        if let OnCrash::Rerun { max } = job.on_crash {
            self.add("on_crash", "rerun");
            self.add("max_reruns", max);
        }
    }

    fn add_output_and_alerts(&mut self, job: &TypedJob) {
        let (notices, keys) = (job.notices.as_deref(), job.keys());
        match &job.output {
            OutputTo::File(file) => {
                self.add("output", &file.pattern);
                self.add("output_keep", file.keep);
            }
            other => self.add("output", other),
        }
        self.add("store_output", keys.store_output.map(|stores| stores.to_string()));
        self.add("mask", &keys.mask);
        self.add("notify", &keys.notify);
        self.add("on_failure", notices.and_then(|notices| notices.on_failure.as_ref()));
        self.add("on_recovery", notices.and_then(|notices| notices.on_recovery.as_ref()));
        self.add("failures_before_notice", notices.map_or(1, |notices| notices.failures_before_notice));
        self.add("ping_url", notices.and_then(|notices| notices.ping_url.as_ref()));
        self.add("alert_if_late", keys.alert_if_late);
        self.add("alert_if_no_success", job.alert_if_no_success);
        self.add("alert_on_output", keys.alert_on_output);
        self.add("expect_duration", keys.expect_duration);
    }
}
