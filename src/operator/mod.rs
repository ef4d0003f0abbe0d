//! The queries, actions and messages that the command line, the web interface and the alerts share.
//!
//! - Cluster state: [`ClusterStatus`] and [`HostRoster`] read it, and [`health`] finds its problems.
//! - Jobs that have stopped: `lateness` and `overdue` find them, for both `status` and the alerts.
//! - Locks: `contention` and `forecast` read what [`crate::contention`] analyzes.
//! - This host: `drift` compares the configuration files with the daemon's `load_record`.
//! - Runs: [`history`] finds and lists them, [`run_details`] describes one, and [`why`] explains a trigger.
//! - Changes: `activity` lists who did what, and `definition_change` relates edits to runs and to this host's files.
//! - JSON: the listings, `history::json` and `status::json` define the objects of both `--json` and the HTTP API.
//! - Actions: [`manual_run`], `backfill`, [`cancel`], [`pause`], `mute` and [`held_locks`]. `job_lookup` reads the job
//!   to act on.
//!
//! This layer returns data and sentences and leaves their layout to the caller. It reaches the database only through
//! the store traits and makes no scheduling decisions. Values that take several queries to read are not a consistent
//! snapshot.

pub(crate) mod activity;
pub(crate) mod backfill;
pub(crate) mod cancel;
pub(crate) mod cleanups;
pub(crate) mod contention;
pub(crate) mod deadlines;
pub(crate) mod definition_change;
pub(crate) mod downtime;
pub(crate) mod drift;
pub(crate) mod failure_streaks;
pub(crate) mod forecast;
pub(crate) mod full_hosts;
pub(crate) mod health;
pub(crate) mod held_locks;
pub mod history;
pub(crate) mod host_listing;
pub(crate) mod job_definition;
pub(crate) mod job_listing;
pub(crate) mod job_lookup;
pub(crate) mod job_monitoring;
pub(crate) mod lateness;
pub(crate) mod load_record;
pub(crate) mod lock_listing;
pub(crate) mod manual_run;
pub(crate) mod mute;
pub(crate) mod orphans;
pub(crate) mod overdue;
pub(crate) mod pause;
pub(crate) mod redaction;
mod refusal;
pub(crate) mod restored;
pub(crate) mod run_details;
pub(crate) mod same_host;
pub(crate) mod status;
mod suggest;
pub(crate) mod time_zones;
pub(crate) mod timestamp;
pub(crate) mod why;

pub use health::latest_outcomes;
pub(crate) use refusal::{Interface, Refusal, RefusalKind};
pub(crate) use status::{ClusterStatus, HostRoster, describe_clock_offset};
pub(crate) use suggest::did_you_mean;

const MAX_REASON_CHARS: usize = 500;

/// Validates and trims the one-line reason that a user gives for an action. The error states what is allowed.
pub(crate) fn parse_reason(text: &str) -> Result<String, String> {
    if text.chars().any(char::is_control) || text.trim().is_empty() {
        return Err("expected one non-empty line of text".to_owned());
    }
    if text.chars().count() > MAX_REASON_CHARS {
        return Err(format!("expected at most {MAX_REASON_CHARS} characters"));
    }
    Ok(text.trim().to_owned())
}

/// Converts a duration for a JSON field that ends in `_ms`.
pub(crate) fn millis(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
