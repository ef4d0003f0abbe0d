//! Records an `at` time that passed before its job was loaded, which would otherwise leave no trace.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use crate::alert::LoadedJobs;
use crate::events;
use crate::store::{Store, StoreError};
use crate::trigger::MissedReason;
use crate::trigger::host::Host;

/// A starting daemon has only its host's clock. The database decides whether a time has passed.
const MAX_CLOCK_ERROR: TimeDelta = TimeDelta::minutes(1);

/// Call it after the jobs are subscribed, so that the record causes an alert. A time that is older than
/// `catch_up_max_age` belongs to a job that is done and was left in the files.
pub(crate) async fn record_passed_times(
    records: &Store,
    jobs: &dyn LoadedJobs,
    host: &Host,
    now: DateTime<Utc>,
    known_for: Duration,
) -> Result<(), StoreError> {
    for job in jobs.enabled_jobs().filter(|job| host.accounts_for(job)) {
        let is_recent = |at: &DateTime<Utc>| {
            *at <= now + MAX_CLOCK_ERROR && (now - *at).to_std().unwrap_or_default() <= job.catch_up_max_age
        };
        let Some(scheduled_at) = job.schedule.only_time().filter(is_recent) else { continue };
        if records.record_passed(&job.name, &host.target(job), scheduled_at, job.start_delay, known_for).await? {
            events::triggers_missed(&job.name, scheduled_at, scheduled_at, 1, MissedReason::Edited);
        }
    }
    Ok(())
}
