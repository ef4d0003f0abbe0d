//! The validated settings of the main file.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::DatabaseUrl;
use crate::fleet::{ClusterName, HostName, Label};
use crate::job::{PingUrl, Tz};
use crate::lock::LeaseTiming;

/// The contents of the main file, except for jobs and `[defaults]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The `[database]` table.
    pub database: DatabaseSettings,
    /// The `[daemon]` table.
    pub daemon: DaemonSettings,
    /// The `[lock]` table: lease timing for jobs that do not set their own, and for ad hoc locks.
    pub lock: LeaseTiming,
    /// The `[history]` table.
    pub history: HistorySettings,
    /// The `[log]` table.
    pub log: LogSettings,
    /// The `[http]` table, or `None` if the HTTP server is disabled.
    pub http: Option<HttpSettings>,
}

impl Settings {
    /// Returns the maximum number of database connections that this host opens, unless a renewal is being retried.
    pub fn connections(&self) -> u32 {
        self.database.max_connections + self.http.as_ref().map_or(0, |http| http.max_connections)
    }
}

/// How to connect to the shared database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatabaseSettings {
    /// The database URL.
    pub url: DatabaseUrl,
    /// A file that contains the password. It is read for each new connection, so the password can be rotated.
    pub password_file: Option<PathBuf>,
    /// Whether connections go through a transaction-mode pooler, which rules out session state.
    pub pooler: bool,
    /// A URL that bypasses the pooler, used for migrations.
    pub direct_url: Option<DatabaseUrl>,
    /// How the schema is migrated.
    pub migrate: Migrate,
    /// The connection limit, including the heartbeat connection. At least 3. Each connection of each host uses memory
    /// on the server.
    pub max_connections: u32,
    /// The expected cluster name. A database with a different name is rejected, and an unnamed one is given this name.
    /// `None` disables the check.
    pub cluster: Option<ClusterName>,
}

/// How the schema is migrated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Migrate {
    /// The daemon migrates it at startup.
    Auto,
    /// An operator runs `cronlatch migrate`.
    Manual,
}

/// Settings for the daemon on this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DaemonSettings {
    /// The host name used in the database, logs and metrics.
    pub host: HostName,
    /// The labels that jobs can select this host by.
    pub labels: BTreeSet<Label>,
    /// The default time zone of jobs.
    pub timezone: Tz,
    /// The maximum number of concurrent runs. Further triggers are left to other hosts.
    pub max_running_jobs: u32,
    /// How long jobs may keep running after the first stop signal.
    pub drain: Drain,
    /// The directory for state that must survive a restart, or `None` for the default.
    pub state_dir: Option<PathBuf>,
    /// The URL that the daemon pings while it is healthy.
    pub ping_url: Option<PingUrl>,
    /// The interval between pings. It must be shorter than the monitoring service's timeout.
    pub ping_interval: Duration,
}

/// How long jobs may keep running after the first stop signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drain {
    /// Jobs are stopped after this time.
    Within(Duration),
    /// The daemon waits until they finish.
    Infinite,
}

/// Retention of finished runs. A run is deleted when it exceeds either limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistorySettings {
    /// The maximum age.
    pub keep: Duration,
    /// The maximum number of runs per job.
    pub keep_runs: u32,
}

/// Settings for the HTTP server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpSettings {
    /// The address to listen on.
    pub listen: Listen,
    /// A file with one token per line, reloaded when it changes. If `None`, any client has read access.
    pub token_file: Option<PathBuf>,
    /// Users with write access over the Unix socket without a token, in addition to root and the daemon's user.
    pub writers: BTreeSet<String>,
    /// The size of the server's own connection pool, in addition to the connections of `[database]`.
    pub max_connections: u32,
}

/// An address to listen on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Listen {
    /// An IP address and port.
    Tcp(SocketAddr),
    /// The path of a Unix socket.
    Unix(PathBuf),
}

/// Settings for the daemon's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSettings {
    /// The output format.
    pub format: LogFormat,
    /// The least severe level that is logged.
    pub level: LogLevel,
}

/// The format of log records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// The journal under systemd, text on a terminal, and JSON otherwise.
    Auto,
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
    /// The systemd journal, with native fields.
    Journald,
}

/// A log level, ordered from least to most verbose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// An operator must act.
    Error,
    /// Service is degraded, or a run was lost.
    Warn,
    /// The start and end of each run.
    Info,
    /// Expected events, such as losing a claim to another host.
    Debug,
    /// Everything.
    Trace,
}

impl LogLevel {
    /// All levels, from least to most verbose.
    pub const ALL: [Self; 5] = [Self::Error, Self::Warn, Self::Info, Self::Debug, Self::Trace];

    /// Returns the name used in the configuration and in log filters.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }
}
