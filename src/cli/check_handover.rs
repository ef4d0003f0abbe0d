//! What a running daemon asks its next version before it becomes that. Its last line is the reason, if it refuses.

use std::path::Path;

use clap::Args;

use super::Failure;
use super::daemon::database_in_words;
use super::store::{Missing, open_store};
use crate::config::{self, Loaded, Migrate, Settings};
use crate::daemon::STATE_VERSION;
use crate::shim::WIRE_VERSION;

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
                 the running daemon's (state {}, shim protocol {}); restart the daemon instead",
                self.state, self.wire
            )));
        }
        let loaded = config::load_to_run(path);
        let settings = fit(&loaded)?;
        self.compare(settings)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::bug(format!("cannot start the async runtime: {error}")))?;
        runtime.block_on(async {
            let store = open_store(settings, settings.lock.call_timeout(), Missing::IsRefused)?;
            if settings.database.migrate == Migrate::Auto {
                store.migrate().await?;
            }
            Ok(store.check_schema().await?)
        })
    }

    /// What is the instance's, and can't change within its life.
    fn compare(&self, settings: &Settings) -> Result<(), Failure> {
        let database = database_in_words(settings);
        let host = settings.daemon.host.as_str();
        for (what, new, old) in [("database.url", database.as_str(), &self.database), ("daemon.host", host, &self.host)]
        {
            if new != old.as_str() {
                let text = format!(
                    "`{what}` changed from {old} to {new} since the daemon started; restart the daemon instead"
                );
                return Err(Failure::config(text));
            }
        }
        Ok(())
    }
}

/// As strict as a reload: what is under way must not meet a schedule of which a part is missing.
fn fit(loaded: &Loaded) -> Result<&Settings, Failure> {
    match &loaded.settings {
        Some(settings) if loaded.is_usable() && loaded.problems.is_empty() => Ok(settings),
        _ => {
            let first = loaded.problems.first().map(ToString::to_string).unwrap_or_default();
            let first = first.lines().next().unwrap_or_default();
            Err(Failure::config(format!("the configuration on disk is invalid (run `cronlatch check`): {first}")))
        }
    }
}
