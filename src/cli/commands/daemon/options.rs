//! Derives the daemon's options from the settings and the environment.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::cli::Failure;
use crate::config::{self, DatabaseUrl, Drain, Migrate, Settings};
use crate::daemon::{HealthPing, Options, STATE_VERSION};
use crate::fleet::HostRow;
use crate::operator::drift::Drift;
use crate::shim::WIRE_VERSION;
use crate::telemetry;

/// The `StateDirectory` of the supplied systemd units.
pub(in crate::cli) const UNIT_STATE_DIR: &str = "/var/lib/cronlatch";

pub(super) fn daemon_options(path: &Path, settings: &Settings) -> Options {
    Options {
        host: settings.daemon.host.clone(),
        labels: settings.daemon.labels.clone(),
        max_running_jobs: settings.daemon.max_running_jobs,
        drain: match settings.daemon.drain {
            Drain::Within(drain) => Some(drain),
            Drain::Infinite => None,
        },
        heartbeat: settings.lock.heartbeat(),
        keep: settings.history.keep,
        keep_runs: settings.history.keep_runs,
        migrate: settings.database.migrate == Migrate::Auto,
        state_dir: state_dir(settings),
        database: describe_database(settings),
        check_handover: check_handover_arguments(path, settings),
        life_sign: settings.daemon.ping_url.clone().map(|url| HealthPing { url, every: settings.daemon.ping_interval }),
    }
}

/// Returns the arguments for the new binary's `check-handover` command.
fn check_handover_arguments(path: &Path, settings: &Settings) -> Vec<OsString> {
    let (state, wire) = (STATE_VERSION.to_string(), WIRE_VERSION.to_string());
    let (database, host) = (describe_database(settings), settings.daemon.host.as_str());
    let mut arguments: Vec<OsString> = vec!["check-handover".into(), "--config".into(), path.into()];
    for (name, value) in [("state", &*state), ("wire", &wire), ("database", &database), ("host", host)] {
        arguments.push(format!("--{name}={value}").into());
    }
    arguments
}

/// Describes the database without revealing a password.
pub(in crate::cli) fn describe_database(settings: &Settings) -> String {
    match &settings.database.url {
        DatabaseUrl::Sqlite(path) => format!("SQLite {}", path.display()),
        DatabaseUrl::Postgres(url) => url.to_string(),
    }
}

/// Returns the state directory: the configured one, else systemd's, else the conventional one for this user.
pub(in crate::cli) fn state_dir(settings: &Settings) -> Option<PathBuf> {
    settings.daemon.state_dir.clone().or_else(default_state_dir)
}

pub(super) fn default_state_dir() -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    // systemd passes a colon-separated list, which has one entry for the supplied unit.
    let managed = std::env::var("STATE_DIRECTORY").ok().and_then(|list| Some(list.split(':').next()?.to_owned()));
    let managed = managed.filter(|first| !first.is_empty()).map(PathBuf::from);
    let root = || rustix::process::geteuid().is_root().then(|| PathBuf::from("/var/lib"));
    let home = || variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
    let conventional = || Some(root().or_else(home)?.join("cronlatch"));
    managed.or_else(conventional)
}

/// Compares the files at `path` with what the daemon on this host has loaded.
pub(in crate::cli) fn detect_drift(path: &Path, settings: &Settings, live: &[HostRow]) -> Option<Drift> {
    // The daemon may have another environment than this process, or may have started before `state_dir` was set.
    let state_dirs = [settings.daemon.state_dir.clone(), default_state_dir(), Some(UNIT_STATE_DIR.into())];
    Drift::detect(path, settings, &state_dirs.into_iter().flatten().collect::<Vec<_>>(), live)
}

/// Returns the configured log format, unless `CRONLATCH_LOG_FORMAT` overrides it.
pub(super) fn log_format(settings: &Settings) -> Result<telemetry::LogFormat, Failure> {
    match std::env::var("CRONLATCH_LOG_FORMAT").as_deref() {
        Ok("text") => Ok(telemetry::LogFormat::Text),
        Ok("json") => Ok(telemetry::LogFormat::Json),
        Ok("journald") => Ok(telemetry::LogFormat::Journald),
        Ok("auto") => Ok(telemetry::LogFormat::Auto),
        Ok(other) => {
            Err(Failure::config(format!("invalid CRONLATCH_LOG_FORMAT {other:?}; use auto, text, json or journald")))
        }
        Err(_) => Ok(match settings.log.format {
            config::LogFormat::Auto => telemetry::LogFormat::Auto,
            config::LogFormat::Text => telemetry::LogFormat::Text,
            config::LogFormat::Json => telemetry::LogFormat::Json,
            config::LogFormat::Journald => telemetry::LogFormat::Journald,
        }),
    }
}

/// Fails if the log cannot have these settings.
pub(in crate::cli) fn check_log(settings: &Settings) -> Result<telemetry::LogSetup, Failure> {
    telemetry::LogSetup::new(log_format(settings)?, settings.log.level.as_str())
        .map_err(|error| Failure::config(error.to_string()))
}
