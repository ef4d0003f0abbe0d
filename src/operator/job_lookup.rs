//! Reads a job's row for an action, allowing for a reload that is still in progress.
//!
//! `systemctl reload` returns before the daemon has registered its new jobs in the database. If the local
//! configuration has a job that the database lacks, these functions therefore wait briefly for a running daemon.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::{JobRow, SharedStore, StoreError};

/// Longer than `[daemon] watch` usually takes to reload, and shorter than the timeout of an HTTP request.
const RELOAD_WAIT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct JobLookup<'a> {
    pub store: &'a SharedStore,
    pub name: &'a JobName,
    /// Whether the local configuration has the job. Otherwise no reload is expected.
    pub is_local: bool,
}

impl JobLookup<'_> {
    /// Returns the row once a daemon has registered the job. Cancel safe.
    pub(crate) async fn registered(&self) -> Result<Option<JobRow>, StoreError> {
        self.wait(None, |_| true).await
    }

    /// Returns the row once a live daemon has the job, on `host` if one is given. If none loads it in time, the caller
    /// receives the row as it is and explains the refusal. Cancel safe.
    pub(crate) async fn loaded_on(&self, host: Option<&HostName>) -> Result<Option<JobRow>, StoreError> {
        self.wait(host, |row| row.hosts.iter().any(|known| host.is_none_or(|host| *host == known.host))).await
    }

    async fn wait(
        &self,
        host: Option<&HostName>,
        is_ready: impl Fn(&JobRow) -> bool,
    ) -> Result<Option<JobRow>, StoreError> {
        let deadline = Instant::now() + RELOAD_WAIT;
        loop {
            let is_last = !self.is_local || Instant::now() >= deadline;
            let row = self.store.job(self.name).await?;
            if is_last || row.as_ref().is_some_and(&is_ready) || !self.has_daemon(host).await? {
                return Ok(row);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn has_daemon(&self, host: Option<&HostName>) -> Result<bool, StoreError> {
        Ok(self.store.hosts().await?.iter().any(|live| host.is_none_or(|host| *host == live.name)))
    }
}
