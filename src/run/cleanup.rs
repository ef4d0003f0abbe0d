//! Keeps the database's record of a run's `on_stop`, and executes one that is owed. See [`crate::store::cleanups`].

use std::time::Duration;

use super::adhoc::wait_with_output;
use super::{RunIdentity, spawn_request};
use crate::clock::BootInstant;
use crate::events;
use crate::fleet::HostName;
use crate::job::{Job, OnLeaseLost, RunOn};
use crate::lock::{FencingToken, Resource};
use crate::shim::{OnStopFailure, Spawner};
use crate::store::cleanups::{Cleanup, CleanupDetails, OwedCleanup};
use crate::store::{Store, StoreError};
use crate::trigger::Target;

const FIRST_RETRY_DELAY: Duration = Duration::from_secs(2);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

impl RunIdentity<'_> {
    pub(crate) fn cleanup(&self, resource: &Resource, token: FencingToken) -> Cleanup {
        let Self { job, run, scheduled_at, attempt, host, manual, .. } = *self;
        let target = if job.placement.run_on == RunOn::Every { Target::of_host(host) } else { Target::fleet() };
        let is_local = job.on_stop_local;
        let details = CleanupDetails { scheduled_at, attempt, manual: manual.clone(), is_local, repetition: 0 };
        Cleanup { run, job: job.name.clone(), target, host: host.clone(), resource: resource.clone(), token, details }
    }
}

/// Records a cleanup. The job must not start before this has succeeded.
pub(super) async fn expect(store: &Store, job: &Job, cleanup: &Cleanup) -> Result<(), StoreError> {
    // Another host must not stop a run that may outlive its lock.
    let is_for_own_host = job.on_lease_lost == OnLeaseLost::Continue && !job.has_host_lock();
    let lock = &job.resource_on(&cleanup.host);
    store.expect_cleanup(cleanup, lock, job.lock_limit() == 1, is_for_own_host).await
}

/// Records how a run that has no processes left its cleanup. Call this before releasing the lock.
pub(super) async fn settle(
    store: &Store,
    job: &Job,
    cleanup: &Cleanup,
    failure: Option<&OnStopFailure>,
) -> Result<(), StoreError> {
    let Some(OnStopFailure { reason, error }) = failure else {
        return store.settle_cleanup(cleanup.run, cleanup.token).await;
    };
    // A run that started offline has no record yet.
    expect(store, job, cleanup).await?;
    store.fail_cleanup(cleanup, reason, error, FIRST_RETRY_DELAY).await
}

/// Returns the delay after a failure that follows `tries` earlier ones.
pub(crate) fn retry_delay_after(tries: u32) -> Duration {
    FIRST_RETRY_DELAY.saturating_mul(2_u32.saturating_pow(tries)).min(MAX_RETRY_DELAY)
}

/// Executes an owed cleanup on `host` and logs the outcome. Returns its output and why it failed, if it did. Its time
/// limit counts from `from`.
pub(crate) async fn run_owed_cleanup(
    spawner: &Spawner,
    job: &Job,
    OwedCleanup { cleanup, reason, .. }: &OwedCleanup,
    host: &HostName,
    from: BootInstant,
) -> (String, Result<(), String>) {
    let CleanupDetails { scheduled_at, attempt, ref manual, .. } = cleanup.details;
    let lock = Some((&cleanup.resource, cleanup.token));
    let identity = RunIdentity { job, run: cleanup.run, scheduled_at, attempt, host: &cleanup.host, lock, manual };
    let (output, result) = match spawn_request(&identity).on_stop(reason, Some(host.as_str()), from) {
        Some(request) => match spawner.spawn(&request, request.deadline.reached()).await {
            Ok(child) => wait_with_output(child, Some(job), job.timing.stop_timeout()).await,
            Err(error) => (String::new(), Err(error.to_string())),
        },
        None => (String::new(), Err("the job has no `on_stop`".to_owned())),
    };
    let ending = match &result {
        Ok(()) => {
            events::on_stop_done(&job.name, cleanup.run, &cleanup.host);
            String::new()
        }
        Err(error) => {
            events::on_stop_failed(&job.name, cleanup.run, error);
            format!("cronlatch: on_stop failed: {error}\n")
        }
    };
    (format!("cronlatch: running on_stop ({reason}) on {host}\n{output}{ending}"), result)
}
