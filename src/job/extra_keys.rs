//! Job keys that have no field in [`Job`], because a new public field would break programs that construct one.
//!
//! A [`Job`] carries them in three entries of [`Job::env`]. That puts them into the digest and the handover state
//! without a change to either format. Hosts compare digests, so a key with its default value must not be encoded, and
//! the form of the others must not change.
//!
//! Read the keys from a [`TypedJob`](super::TypedJob).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::lateness::{AlertIfLate, Tolerances};
use super::secrets::Masking;
use super::{Command, GroupLimits, Job, JobName};
use crate::fleet::HostPattern;

/// Holds all keys except `pass_env` and `linger`, as a JSON object.
const JSON_ENTRY: &str = "CRONLATCH_EXTRA_KEYS";

/// Holds the names of `pass_env`, separated by commas.
const PASS_ENV_ENTRY: &str = "CRONLATCH_PASS_ENV";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ExtraKeys {
    /// `notify`: the names of webhooks, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notify: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expect_duration: Option<ExpectedDuration>,
    /// `store_output`, if the job or `[defaults]` sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store_output: Option<bool>,
    /// `slots` in the `[locks.NAME]` table of the job's lock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lock_slots: Option<u32>,
    /// The names of the parameters with `inherit = true`, if the job has upstream jobs.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub inherit: BTreeSet<String>,
    /// `lock_scope = "cluster"` in a job that runs on every host.
    #[serde(skip_serializing_if = "Not::not")]
    pub cluster_lock: bool,
    /// `lock_mode = "exclusive"`.
    #[serde(skip_serializing_if = "Not::not")]
    pub exclusive: bool,
    /// `splay`, if `splay_by_host` is set. [`Job::start_delay`] is then that of the host that read the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host_splay: Option<Duration>,
    /// `on_stop`. Its time limit is part of [`Job::timing`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_stop: Option<Command>,
    #[serde(skip_serializing_if = "GroupLimits::is_empty")]
    pub group_limits: GroupLimits,
    /// `retry_on = "other_host"`.
    #[serde(skip_serializing_if = "Not::not")]
    pub retries_elsewhere: bool,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub no_retry_codes: BTreeSet<u8>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub prefer_hosts: Vec<HostPattern>,
    /// `balance = "fewest_runs"`.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_balanced: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alert_if_late: Option<AlertIfLate>,
    /// `on_stop_local`, if the job has `on_stop`.
    #[serde(skip_serializing_if = "Not::not")]
    pub on_stop_local: bool,
    /// `same_host`, in a downstream job that runs on one host.
    #[serde(skip_serializing_if = "Not::not")]
    pub same_host: bool,
    /// `mask`, unless it is the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mask: Option<Masking>,
    /// `on_background_kill`.
    #[serde(skip_serializing_if = "OnBackgroundKill::is_default")]
    pub on_background_kill: OnBackgroundKill,
    /// `alert_on_output`, if the job has a destination for the event.
    #[serde(skip_serializing_if = "Not::not")]
    pub alert_on_output: bool,
    /// The exit codes that mean "not on this host".
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub decline_codes: BTreeSet<u8>,
    #[serde(skip)]
    pub tolerances: Tolerances,
    /// Whether the configuration sets `catch_up_max_age`, whose default depends on the time of loading.
    #[serde(skip)]
    pub sets_max_age: bool,
    /// Only the names. The values are looked up when a process is started.
    #[serde(skip)]
    pub pass_env: BTreeSet<String>,
    /// `linger`, unless it is the default.
    #[serde(skip)]
    pub linger: Option<Duration>,
}

/// The range in which the duration of a run is normal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpectedDuration {
    pub min: Option<Duration>,
    pub max: Option<Duration>,
}

/// What it means that processes were killed after the main process of a run had succeeded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OnBackgroundKill {
    /// Like `Fail` if one of them was still in the job's session, and otherwise like `Warn`.
    #[default]
    BySession,
    /// The run succeeds, and `status` warns.
    Warn,
    Ignore,
    Fail,
}

impl OnBackgroundKill {
    /// `is_in_session` says whether one of the killed processes was still in the job's session.
    pub(crate) fn fails_run(self, is_in_session: bool) -> bool {
        match self {
            Self::BySession => is_in_session,
            Self::Warn | Self::Ignore => false,
            Self::Fail => true,
        }
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// An entry of [`Job::env`] cannot be decoded. The message omits its value, which can contain a command.
#[derive(Clone, Debug, thiserror::Error)]
#[error("cannot decode job {job}: {entry} in its `env` {problem}; leave that entry as cronlatch wrote it")]
pub(crate) struct UndecodableJob {
    job: JobName,
    entry: &'static str,
    problem: String,
}

impl UndecodableJob {
    /// Reports the error from a public function whose signature has no place for it.
    /// This is not an event, because [`Job::resource_on`] needs it and `events` is a higher layer.
    pub(crate) fn log(&self) {
        tracing::error!(job = self.job.as_str(), "Invalid job definition: {self}.");
    }
}

impl ExtraKeys {
    /// The entries of [`Job::env`] that hold the keys.
    pub(super) const ENTRIES: [&str; 3] = [JSON_ENTRY, PASS_ENV_ENTRY, Job::LINGER_VARIABLE];

    /// Adds the entries for the keys that differ from their defaults.
    pub(super) fn encode(&self, env: &mut BTreeMap<String, String>) {
        let json = serde_json::to_string(self).expect("these types always serialize");
        if json != "{}" {
            env.insert(JSON_ENTRY.to_owned(), json);
        }
        if !self.pass_env.is_empty() {
            let names: Vec<_> = self.pass_env.iter().map(String::as_str).collect();
            env.insert(PASS_ENV_ENTRY.to_owned(), names.join(","));
        }
        env.extend(self.linger_variable());
    }

    /// Returns the only entry that the job's processes receive.
    pub(crate) fn linger_variable(&self) -> Option<(String, String)> {
        self.linger.map(|linger| (Job::LINGER_VARIABLE.to_owned(), linger.as_millis().to_string()))
    }

    /// Reads the keys of a job that was passed to a public function.
    pub(crate) fn decode(job: &Job) -> Result<Self, UndecodableJob> {
        Ok(Self {
            pass_env: decode_entry(job, PASS_ENV_ENTRY, parse_names)?.unwrap_or_default(),
            linger: decode_entry(job, Job::LINGER_VARIABLE, parse_millis)?,
            ..decode_entry(job, JSON_ENTRY, parse_json)?.unwrap_or_default()
        })
    }
}

/// Returns `None` if the job has no such entry.
fn decode_entry<T>(
    job: &Job,
    entry: &'static str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Option<T>, UndecodableJob> {
    let parsed = job.env.get(entry).map(|text| parse(text)).transpose();
    parsed.map_err(|problem| UndecodableJob { job: job.name.clone(), entry, problem })
}

/// Ignores unknown keys, so that running jobs survive an in-place downgrade from a version that has more.
fn parse_json(text: &str) -> Result<ExtraKeys, String> {
    // serde would also read the struct from an array.
    if !text.trim_start().starts_with('{') {
        return Err("is not a JSON object".to_owned());
    }
    serde_json::from_str(text).map_err(|error| {
        let problem = if error.is_data() { "has an invalid value" } else { "is not valid JSON" };
        format!("{problem} at column {}", error.column())
    })
}

fn parse_names(text: &str) -> Result<BTreeSet<String>, String> {
    if text.split(',').any(|name| name.is_empty() || name.contains(['=', '\0'])) {
        return Err("is not a list of variable names".to_owned());
    }
    Ok(text.split(',').map(str::to_owned).collect())
}

fn parse_millis(text: &str) -> Result<Duration, String> {
    text.parse().map(Duration::from_millis).map_err(|_| "is not a number of milliseconds".to_owned())
}
