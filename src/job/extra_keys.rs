//! Job keys that have no field in [`Job`], because a new public field would break programs that construct one.
//!
//! They are stored as JSON in one entry of [`Job::env`], which the job's process does not receive. That puts them into
//! the digest and the handover state without a change to either format. Hosts compare digests, so a key with its
//! default value must not be serialized, and the form of the others must not change.

use std::collections::BTreeSet;
use std::ops::Not;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::policy::host_start_delay;
use super::{Command, GroupLimits, Job, RunOn};
use crate::fleet::{HostName, HostPattern};
use crate::lock::EXCLUSIVE;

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
}

/// The range in which the duration of a run is normal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpectedDuration {
    pub min: Option<Duration>,
    pub max: Option<Duration>,
}

impl ExtraKeys {
    pub(super) const ENTRY: &str = "CRONLATCH_EXTRA_KEYS";

    /// Returns the entry of [`Job::env`]. There is none if every key has its default value.
    pub(crate) fn entry(&self) -> Option<(String, String)> {
        let json = || serde_json::to_string(self).expect("these types always serialize");
        (*self != Self::default()).then(|| (Self::ENTRY.to_owned(), json()))
    }
}

impl Job {
    /// How many holders may share the job's lock.
    pub(crate) fn lock_slots(&self) -> u32 {
        self.extra_keys().lock_slots.unwrap_or(1)
    }

    /// What a run asks the store for: the lock's slots, or [`EXCLUSIVE`].
    pub(crate) fn requested_slots(&self) -> u32 {
        let keys = self.extra_keys();
        if keys.exclusive { EXCLUSIVE } else { keys.lock_slots.unwrap_or(1) }
    }

    /// The most holders, itself included, with which a run shares its lock.
    pub(crate) fn lock_limit(&self) -> u32 {
        self.requested_slots().max(1)
    }

    /// Whether each host has its own copy of the job's lock.
    pub(crate) fn has_host_lock(&self) -> bool {
        self.placement.run_on == RunOn::Every && !self.extra_keys().cluster_lock
    }

    /// Describes the job's `lock_mode` and `lock_scope`, unless they are the defaults.
    pub(crate) fn lock_remarks(&self) -> impl Iterator<Item = &'static str> + use<> {
        let keys = self.extra_keys();
        [keys.cluster_lock.then_some("one lock for all hosts"), keys.exclusive.then_some("exclusive")]
            .into_iter()
            .flatten()
    }

    /// Returns the job's [`start_delay`](Self::start_delay) on any host.
    pub(crate) fn start_delay_on(&self, host: &HostName) -> Duration {
        self.extra_keys().host_splay.map_or(self.start_delay, |splay| host_start_delay(&self.name, host, splay))
    }

    /// Whether a downstream run takes the value of this parameter from its upstream runs.
    pub(crate) fn inherits(&self, parameter: &str) -> bool {
        self.extra_keys().inherit.contains(parameter)
    }

    pub(crate) fn has_on_stop(&self) -> bool {
        !self.timing.stop_timeout().is_zero()
    }

    pub(crate) fn extra_keys(&self) -> ExtraKeys {
        self.env.get(ExtraKeys::ENTRY).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}
