//! `cronlatch check-handover`: a running daemon runs this with the new binary before it upgrades. On failure, the last
//! line of output is the reason.

use std::path::Path;

use clap::Args;

use super::daemon::{check_database, check_log, describe_database};
use crate::cli::database::{IfMissing, open_store};
use crate::cli::process::{current_thread_runtime, own_executable};
use crate::cli::{Failure, internal_error};
use crate::config::{self, Loaded, Settings};
use crate::daemon::STATE_VERSION;
use crate::http::Access;
use crate::shim::WIRE_VERSION;
use crate::store::UPGRADE_STEPS;

/// The properties of the running daemon that this binary must match.
#[derive(Debug, Args)]
pub(super) struct CheckHandover {
    /// Handover state format version of the running daemon
    #[arg(long)]
    state: u32,
    /// Shim protocol version of the running daemon
    #[arg(long)]
    wire: u8,
    /// Database that the running daemon uses
    #[arg(long)]
    database: String,
    /// Host name of the running daemon
    #[arg(long)]
    host: String,
}

impl CheckHandover {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if (self.state, self.wire) != (STATE_VERSION, WIRE_VERSION) {
            return Err(Failure::host(format!(
                "the new binary's handover format (state {STATE_VERSION}, shim protocol {WIRE_VERSION}) differs from \
                 the running daemon's (state {}, shim protocol {}), so this upgrade needs a stop: {UPGRADE_STEPS}",
                self.state, self.wire
            )));
        }
        // The new daemon makes the same check of the kernel, when it is too late to refuse the upgrade.
        own_executable()?;
        let loaded = config::load_to_run(path);
        let settings = require_valid(&loaded)?;
        self.check_identity(settings)?;
        // With a refused token file, the new daemon would have to continue without its HTTP listener.
        settings.http.as_ref().map(Access::new).transpose().map_err(Failure::config)?;
        check_log(settings)?;
        let runtime = current_thread_runtime().map_err(internal_error("cannot start the async runtime"))?;
        runtime.block_on(async {
            let store = open_store(settings, settings.lock.call_timeout(), IfMissing::Fail)?;
            Ok(check_database(&store, settings).await?)
        })
    }

    /// Checks the settings that identify a daemon instance and cannot change during its lifetime.
    fn check_identity(&self, settings: &Settings) -> Result<(), Failure> {
        let database = describe_database(settings);
        let host = settings.daemon.host.as_str();
        let identity = [("database.url", database.as_str(), &self.database), ("daemon.host", host, &self.host)];
        for (key, new, old) in identity {
            if new != old.as_str() {
                let text =
                    format!("`{key}` changed from {old} to {new} since the daemon started; restart the daemon instead");
                return Err(Failure::config(text));
            }
        }
        Ok(())
    }
}

/// As strict as a reload, because inherited runs must not continue with part of the jobs missing.
fn require_valid(loaded: &Loaded) -> Result<&Settings, Failure> {
    match &loaded.settings {
        Some(settings) if loaded.is_usable() && loaded.problems.is_empty() => Ok(settings),
        _ => {
            let first = loaded.problems.first().map_or_default(ToString::to_string);
            let first = first.lines().next().unwrap_or_default();
            Err(Failure::config(format!("the configuration on disk is invalid (run `cronlatch check`): {first}")))
        }
    }
}
