//! The daemon's settings, which change only with a handover to a new daemon.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use crate::fleet::{HostName, Label};
use crate::job::PingUrl;

/// Settings of a [`Daemon`](super::Daemon).
#[derive(Clone, Debug)]
pub struct Options {
    /// This host's name.
    pub host: HostName,
    /// This host's labels, which jobs match for placement.
    pub labels: BTreeSet<Label>,
    /// The number of run slots.
    pub max_running_jobs: u32,
    /// How long jobs may keep running after the first stop signal; `None` for no limit.
    pub drain: Option<Duration>,
    /// The interval between host heartbeats.
    pub heartbeat: Duration,
    /// How long the run history is retained.
    pub keep: Duration,
    /// How many runs of each job are retained.
    pub keep_runs: u32,
    /// Whether to migrate the database schema at startup.
    pub migrate: bool,
    /// The database's location, without secrets.
    pub database: String,
    /// The arguments that make a new binary check whether it can take over.
    pub check_handover: Vec<OsString>,
    /// The directory for state that must survive a restart, if there is one.
    pub state_dir: Option<PathBuf>,
    /// The health ping, if one is configured.
    pub life_sign: Option<HealthPing>,
}

/// Where and how often a healthy daemon pings a monitoring service.
#[derive(Clone, Debug)]
pub struct HealthPing {
    /// The URL to request.
    pub url: PingUrl,
    /// The interval between pings.
    pub every: Duration,
}
