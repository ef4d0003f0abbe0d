use std::path::Path;
use std::time::Duration;

use clap::Args;

use super::cancel::asker;
use super::names::require_lock;
use super::store::Opened;
use super::{Failure, print, when};
use crate::lock::Resource;
use crate::operator::reason;
use crate::operator::releasing::{evicted, release, take_away};
use crate::store::{Forced, ForcedRelease, Freed, SharedStore, StoreError};

/// The time between two looks at a lock that is to be free.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

#[derive(Args, Debug)]
pub(super) struct Release {
    /// The lock name, as shown by `locks`
    #[arg(value_parser = |name: &str| Resource::new(name))]
    resource: Resource,
    /// Confirm the release of a lock that another process holds (required)
    #[arg(long, required = true)]
    force: bool,
    /// Reason for the release, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: String,
    /// Free the lock immediately, without giving its holder time to stop. UNSAFE: the current and the next holder may
    /// run at the same time
    #[arg(long)]
    now: bool,
    /// Wait until the lock is free
    #[arg(long)]
    wait: bool,
}

impl Release {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let when = if self.now { Freed::Now } else { Freed::AfterItsHolder };
        let release = release(self.resource.clone(), asker(), self.reason.clone(), when);
        let name = &self.resource;
        match opened.ask_known(async |store| take_away(store, &release).await)? {
            Forced::Free => {
                require_lock(&opened, name, path)?;
                return Err(Failure::nothing(format!("cannot release lock {name}: it is not held")));
            }
            Forced::Before { owner, free_at } => {
                let by = owner.forced_by().unwrap_or(owner.as_str());
                let at = when::people(free_at);
                print(&format!("Lock {name} was already force-released by {by}. It will be free by {at}.\n"))?;
            }
            Forced::Forced(from) => print(&evicted(&release, &from))?,
        }
        if !self.wait || self.now {
            return Ok(());
        }
        opened.ask(async |store| free(store, &release).await)?;
        print(&format!("Lock {name} is free.\n"))
    }
}

/// Waits until the tombstone is gone.
async fn free(store: &SharedStore, release: &ForcedRelease) -> Result<(), StoreError> {
    while store.lock(&release.resource).await?.is_some_and(|row| row.holder.owner.forced_by().is_some()) {
        tokio::time::sleep(LOOK_AGAIN).await;
    }
    Ok(())
}
