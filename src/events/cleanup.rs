//! Events about `on_stop`.

use super::event;
use super::wording::with_period;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::trigger::RunId;

pub(crate) fn on_stop_failed(job: &JobName, run: RunId, error: &str) {
    let (job, run) = (job.as_str(), run.to_string());
    event!(error, "run.on_stop_failed", {
        job, run, reason = error,
    }, "The `on_stop` of job {job} failed: {} The job does not start until a retry succeeds, or until `cronlatch locks \
        clear {job}`.", with_period(error));
}

/// An owed cleanup has succeeded. `holder` is the host that the run was on.
pub(crate) fn on_stop_done(job: &JobName, run: RunId, holder: &HostName) {
    let (job, run, holder) = (job.as_str(), run.to_string(), holder.as_str());
    event!(info, "run.on_stop_done", {
        job, run, holder_host = holder,
    }, "The `on_stop` of job {job} has completed for its stopped run on {holder}.");
}
