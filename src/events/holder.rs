//! How events name the holder of a lock, and how they describe a job's use of its own.

use std::fmt;
use std::time::Duration;

use crate::job::Job;
use crate::lock::PublicOwner;
use crate::trigger::RunId;

/// The holder of a lock, as far as it is known. It is displayed as `backup on web-1`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HolderName {
    /// The job, the command with its user, or the HTTP client.
    pub job: Option<String>,
    pub host: Option<String>,
    pub run: Option<RunId>,
}

impl HolderName {
    /// Falls back on the owner, which names the host of a run or command.
    pub(super) fn or_owner(self, owner: &PublicOwner) -> Self {
        if self.job.is_some() { self } else { Self { host: Some(owner.describe().into_owned()), ..self } }
    }

    pub(super) fn run_id(&self) -> Option<String> {
        self.run.map(|run| run.to_string())
    }

    /// ` (run 1a2b3c4d)`, or nothing if the holder is not a run.
    pub(super) fn citation(&self) -> String {
        self.run.map_or_default(|run| format!(" (run {})", run.short()))
    }

    /// `, held by backup on web-1 (run 1a2b3c4d)`, or nothing if the holder is unknown.
    pub(super) fn clause(&self) -> String {
        if *self == Self::default() { String::new() } else { format!(", held by {self}{}", self.citation()) }
    }
}

impl fmt::Display for HolderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.job, &self.host) {
            (Some(job), Some(host)) => write!(f, "{job} on {host}"),
            (Some(one), None) | (None, Some(one)) => f.write_str(one),
            (None, None) => f.write_str("an unknown holder"),
        }
    }
}

/// The time that a run spent in the queue of its lock.
#[derive(Clone, Debug)]
pub(crate) struct LockWait {
    pub waited: Duration,
    /// The first holder that blocked the run, or the last if the wait timed out.
    pub holder: HolderName,
}

/// The fields `lock_mode` and `lock_scope`, which are left out if the job has the default.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LockSettings {
    pub(super) mode: Option<&'static str>,
    pub(super) scope: Option<&'static str>,
}

impl LockSettings {
    pub(crate) fn of(job: &Job) -> Self {
        Self { mode: job.exclusive.then_some("exclusive"), scope: job.cluster_lock.then_some("cluster") }
    }
}
