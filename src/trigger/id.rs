//! The identifiers of triggers and runs.

use std::fmt;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::fleet::HostName;
use crate::job::JobName;

/// The ID of a run: a UUIDv7, so IDs sort by creation time.
///
/// The claiming host generates it, which lets the database recognize a repeated claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RunId(Uuid);

impl RunId {
    /// Generates a new ID.
    pub fn generate() -> Self {
        Self(Uuid::now_v7())
    }

    /// Wraps an existing UUID.
    pub fn from_uuid(id: Uuid) -> Self {
        Self(id)
    }

    /// Returns the last eight digits. They are random, whereas the first digits are a timestamp that many runs share.
    pub fn short(&self) -> String {
        let digits = self.0.simple().to_string();
        digits[digits.len() - 8..].to_owned()
    }

    /// Returns the UUID.
    pub fn as_uuid(&self) -> &Uuid {
        &self.0
    }
}

impl fmt::Display for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The last digits of a [`RunId`], which users can give instead of the full ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunIdSuffix(String);

impl RunIdSuffix {
    /// Parses 1 to 32 hexadecimal digits without dashes.
    pub fn new(digits: &str) -> Option<Self> {
        let is_valid = (1..=32).contains(&digits.len()) && digits.chars().all(|c| c.is_ascii_hexdigit());
        is_valid.then(|| Self(digits.to_ascii_lowercase()))
    }

    /// Returns the digits in lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns up to twelve final digits in reverse order, the form in which the database indexes IDs. Twelve digits
    /// are random; the earlier ones depend on the time.
    pub(crate) fn reversed(&self) -> String {
        self.0.chars().rev().take(12).collect()
    }
}

/// Where a trigger runs: on any one host of the fleet or, with `run_on = "every"`, on a specific host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Target(String);

impl Target {
    /// Returns the target of a trigger that runs once in the whole fleet.
    pub fn fleet() -> Self {
        Self::default()
    }

    /// Returns the target of a trigger that belongs to `host`.
    pub fn of_host(host: &HostName) -> Self {
        Self(host.as_str().to_owned())
    }

    /// Wraps a database value: a host name, or an empty string for the fleet.
    pub fn from_column(target: impl Into<String>) -> Self {
        Self(target.into())
    }

    /// Returns the database value.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The source of a trigger: `schedule`, or the ID of a manual request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin(String);

impl Origin {
    /// Returns the origin of scheduled triggers.
    pub fn schedule() -> Self {
        Self("schedule".to_owned())
    }

    /// Wraps a database value.
    pub fn from_column(origin: impl Into<String>) -> Self {
        Self(origin.into())
    }

    /// Returns the database value.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// One occasion on which a job is due. Together with the attempt number, it is the unique key of `runs`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Trigger {
    /// The job that is due.
    pub job: JobName,
    /// The scheduled time. Delays do not change it.
    pub scheduled_at: DateTime<Utc>,
    /// Where the trigger runs.
    pub target: Target,
    /// The source of the trigger.
    pub origin: Origin,
}

impl Trigger {
    /// Returns a scheduled trigger with the target [`Target::fleet`].
    pub fn scheduled(job: JobName, scheduled_at: DateTime<Utc>) -> Self {
        Self { job, scheduled_at, target: Target::fleet(), origin: Origin::schedule() }
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.job, self.scheduled_at.to_rfc3339_opts(chrono::SecondsFormat::Secs, true))
    }
}
