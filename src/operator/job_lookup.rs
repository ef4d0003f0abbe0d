//! Reads a job's row for an action, allowing for a reload that is still in progress.
//!
//! `systemctl reload` returns before the daemon has registered its new jobs in the database. If the local
//! configuration has a job that the database lacks, these functions therefore wait briefly for the running daemons.
//! After that they return the row as it is, and the caller decides whether to refuse.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::fleet::{HostName, HostRow};
use crate::job::{Job, JobName, RunOn};
use crate::store::{JobRow, Store, StoreError};

/// Covers a reload started by `[daemon] watch`, and stays below the timeout of an HTTP request.
const RELOAD_WAIT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct JobLookup<'a> {
    pub store: &'a Store,
    pub name: &'a JobName,
    /// The job in the local configuration. Without it, the lookup does not wait.
    pub local: Option<&'a Job>,
}

impl JobLookup<'_> {
    /// Returns the row once a daemon has registered the job. Cancel safe.
    pub(crate) async fn registered(&self) -> Result<Option<JobRow>, StoreError> {
        self.wait_while(|_, row, live| row.is_none() && !live.is_empty()).await
    }

    /// Returns the row once an eligible host has the job, or all of them if it runs on every host. With `host`, only
    /// that one counts. Cancel safe.
    pub(crate) async fn loaded_on(&self, host: Option<&HostName>) -> Result<Option<JobRow>, StoreError> {
        self.wait_while(|job, row, live| {
            let is_eligible = |daemon: &&HostRow| {
                job.enabled
                    && !daemon.draining
                    // If no host has the job yet, a daemon without jobs may be about to load it.
                    && !(daemon.is_lock_service() && row.is_some_and(|row| !row.hosts.is_empty()))
                    && host.is_none_or(|host| *host == daemon.name)
                    && job.placement.admits(&daemon.name, &daemon.labels)
            };
            let has_job = |daemon: &&HostRow| row.is_some_and(|row| row.hosts.iter().any(|it| it.host == daemon.name));
            let (loaded, missing): (Vec<_>, Vec<_>) = live.iter().filter(is_eligible).partition(has_job);
            !missing.is_empty() && (loaded.is_empty() || job.placement.run_on == RunOn::Every)
        })
        .await
    }

    async fn wait_while(
        &self,
        is_pending: impl Fn(&Job, Option<&JobRow>, &[HostRow]) -> bool,
    ) -> Result<Option<JobRow>, StoreError> {
        let deadline = Instant::now() + RELOAD_WAIT;
        loop {
            let local = self.local.filter(|_| Instant::now() < deadline);
            let row = self.store.job(self.name).await?;
            match local {
                Some(job) if is_pending(job, row.as_ref(), &self.store.hosts().await?) => sleep(POLL_INTERVAL).await,
                _ => return Ok(row),
            }
        }
    }
}
