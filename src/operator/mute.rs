//! Mutes and unmutes jobs, as the CLI, the API and the web UI do it. Both actions are safe to repeat.

use super::timestamp;
use crate::job::JobName;
use crate::store::activity::Attribution;
use crate::store::outbox::Mute;
use crate::store::{Store, StoreError};

/// Replaces the job's mute, and returns the message. The caller has checked that the job is registered.
pub(crate) async fn mute_job(store: &Store, mute: &Mute) -> Result<String, StoreError> {
    if !store.mute(mute).await? {
        return Err(StoreError::Unusable(format!("job {} is no longer registered", mute.job)));
    }
    let (job, until) = (&mute.job, timestamp::display(mute.until));
    Ok(format!("Muted job {job} until {until}. It keeps running, and a problem that remains then is alerted.\n"))
}

/// Returns the message.
pub(crate) async fn unmute_job(store: &Store, job: &JobName, by: &Attribution) -> Result<String, StoreError> {
    Ok(match store.unmute(job, by).await? {
        true => format!("Unmuted job {job}. Any problem that remains is alerted.\n"),
        false => format!("Job {job} is not muted.\n"),
    })
}

/// Completes the phrase "muted ...".
pub(crate) fn describe_mute(mute: &Mute) -> String {
    let reason = mute.reason.as_ref().map_or_default(|reason| format!(": {reason}"));
    format!("until {} by {}{reason}", timestamp::display(mute.until), mute.by)
}
