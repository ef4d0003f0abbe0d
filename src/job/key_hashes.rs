//! Tells which keys differ between two definitions of a job, without keeping their values.
//!
//! The hashes are stored in the database. Each has only 16 bits, so that it cannot confirm a guessed secret. A changed
//! key therefore goes unnamed once in 65,536 times, but the change itself is detected by the [`DefinitionVersion`].
//! Values count as they apply, so an edit of `[defaults]` changes the jobs that inherit it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use serde_json::{Map, Value};
use siphasher::sip::SipHasher13;

use super::{Command, Job, JobName, Retries};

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
    pub(crate) fn of(job: &Job) -> Self {
        let mut values: BTreeMap<String, String> = BTreeMap::new();
        for (name, value) in job.keys().into_iter().chain(schedule_keys(job)) {
            let key = name.split('.').next().unwrap_or_default();
            values.entry(key.to_owned()).or_default().push_str(&format!("{name}={value}\n"));
        }
        Self(values.into_iter().map(|(key, text)| (key, hash(&job.name, &text))).collect())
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

impl Job {
    /// Returns each field that differs from its default, as JSON under its serialized name. Leaving out the others keeps
    /// a job's digest when a later release adds a key. Of the schedule, this has only the time zone.
    pub(crate) fn keys(&self) -> BTreeMap<String, String> {
        static DEFAULTS: LazyLock<Map<String, Value>> = LazyLock::new(|| {
            let name = JobName::new("defaults").expect("a valid name");
            comparable_fields(Job::with_defaults(name, Command::Argv(Vec::new())))
        });
        let fields = comparable_fields(self.clone()).into_iter();
        let changed = fields.filter(|(name, value)| DEFAULTS.get(name) != Some(value));
        changed.map(|(name, value)| (name, value.to_string())).collect()
    }
}

/// Clears what depends on the host or the time of loading, and what has no effect on a run.
fn comparable_fields(mut job: Job) -> Map<String, Value> {
    job.start_delay = Duration::ZERO;
    job.planned_delay = Duration::ZERO;
    if !job.sets_max_age {
        job.catch_up_max_age = Duration::ZERO;
    }
    if job.retries.most == 0 {
        job.retries = Retries::default();
    }
    job.after.sort();
    job.placement.hosts.sort();
    job.notices.get_or_insert_default();
    for parameter in &mut job.parameters {
        parameter.description = None;
    }
    match serde_json::to_value(job) {
        Ok(Value::Object(fields)) => fields,
        _ => unreachable!("a job has only strings as keys, and its paths come from TOML"),
    }
}

/// Attributes each part of the schedule to the key that sets it.
fn schedule_keys(job: &Job) -> Vec<(String, String)> {
    let mut keys = Vec::new();
    let mut is_blackout = false;
    for (name, value) in job.schedule.canonical_form() {
        // The blackouts come last, and have expressions of their own.
        is_blackout |= name.starts_with("blackout");
        let key = match name {
            "local_times" => continue,
            _ if is_blackout => "blackouts",
            "every_s" => "every",
            "offset_s" if value != "0" => "offset",
            "offset_s" | "timezone" | "by_hand" => continue,
            key => key,
        };
        keys.push((key.to_owned(), value));
    }
    keys
}
