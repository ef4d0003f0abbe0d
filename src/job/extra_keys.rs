//! Job keys that have no field in [`Job`], because a new public field would break programs that construct one.
//!
//! They are stored as JSON in one entry of [`Job::env`], which the job's process does not receive. That puts them into
//! the digest and the handover state without a change to either format. Hosts compare digests, so a key with its
//! default value must not be serialized, and the form of the others must not change.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Job;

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

    /// Whether a downstream run takes the value of this parameter from its upstream runs.
    pub(crate) fn inherits(&self, parameter: &str) -> bool {
        self.extra_keys().inherit.contains(parameter)
    }

    pub(crate) fn extra_keys(&self) -> ExtraKeys {
        self.env.get(ExtraKeys::ENTRY).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }
}
