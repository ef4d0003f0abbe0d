//! The events that operators see in the log.
//!
//! Each function logs one event and updates the matching [`metrics`]. Events are named `noun.verb` in the past tense,
//! and their fields have the same names in text, JSON and the journal. `error` needs action, `warn` means degraded
//! operation or a blocked run, `info` covers the start and end of each run, and `debug` is for expected events.
//!
//! Failures that repeat because of one lasting cause are logged once and then summarized; see
//! [`log_repeated_failures`]. The result of a run is always logged individually.
//!
//! Two events look alike but mean opposite things. [`run_claimed_elsewhere`] is normal on all hosts but one.
//! [`lock_contended`] warns that a previous run, or another job of the group, still held the lock.

mod changes;
mod cleanup;
mod cluster;
mod daemon;
mod folding;
mod hold;
mod holder;
mod http;
mod lock;
mod notifications;
mod output;
mod run;
mod silence;
mod time_zones;
mod wording;

use std::sync::OnceLock;
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, Utc};

use crate::clock::human;
use crate::job::JobName;
use crate::metrics;

pub(crate) use crate::metrics::{DatabaseFailure, Margin, database_failed};
pub(crate) use changes::*;
pub(crate) use cleanup::*;
pub(crate) use cluster::*;
pub(crate) use daemon::*;
pub(crate) use folding::*;
pub(crate) use hold::*;
pub(crate) use holder::*;
pub(crate) use http::*;
pub(crate) use lock::*;
pub(crate) use notifications::*;
pub(crate) use output::*;
pub(crate) use run::*;
pub(crate) use silence::*;
pub(crate) use time_zones::*;

/// The host name and instance ID that every event carries.
static IDENTITY: OnceLock<(String, String)> = OnceLock::new();

/// Sets the host name and instance ID that every event carries. Only the first call in a process has an effect.
pub fn set_identity(host: &crate::fleet::HostName, instance: crate::fleet::InstanceId) {
    IDENTITY.get_or_init(|| (host.to_string(), instance.to_string()));
}

/// Sets the jobs that have their own metric series. All other jobs are counted together.
pub fn set_metric_jobs<'a>(jobs: impl Iterator<Item = &'a JobName>) {
    metrics::set_jobs(jobs.map(JobName::as_str));
}

fn host() -> &'static str {
    IDENTITY.get().map_or("", |(host, _)| host)
}

fn instance() -> &'static str {
    IDENTITY.get().map_or("", |(_, instance)| instance)
}

/// Converts a duration to milliseconds, the unit of all duration fields.
fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Formats a time as RFC 3339 in UTC, the format of all time fields.
fn at(time: DateTime<Utc>) -> String {
    time.to_rfc3339_opts(SecondsFormat::AutoSi, true)
}

/// Logs an event, given its level, name, fields and message. Tests parse the calls to check the event reference.
macro_rules! event {
    ($level:ident $(target: $target:expr)?, $name:literal, { $($fields:tt)* }, $($message:tt)+) => {
        tracing::$level!(
            $(target: $target,)? event = $name, host = $crate::events::host(), instance = $crate::events::instance(),
            $($fields)* $($message)+
        )
    };
}

use event;
