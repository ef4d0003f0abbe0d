//! Job registration, pauses and catch-up.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::catch_up::{CatchUpPlan, JobProgress, ProgressQuery};
use super::{Store, StoreError};
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::store::activity::Attribution;
use crate::trigger::Target;

/// A job from a daemon's configuration, as passed to [`Store::register`].
#[derive(Clone, Debug)]
pub struct JobRegistration {
    /// The job's name.
    pub job: JobName,
    /// The hash of the job's definition.
    pub digest: String,
    /// The target whose triggers this host accounts for.
    pub target: Target,
    /// Whether this host is eligible to run the job. If not, the host has no watermark for it, and the job counts as
    /// edited when the host becomes eligible. Ignored for the target [`Target::fleet`].
    pub serves: bool,
    /// The delay between a trigger's scheduled time and its claim.
    pub start_delay: Duration,
    /// The serialized schedule, with which catch-up accounts for the time before an edit. `None` if there is none.
    pub schedule: Option<String>,
}

impl JobRegistration {
    pub(super) fn has_watermark(&self) -> bool {
        self.serves || self.target == Target::fleet()
    }
}

/// A job whose definition differs between live hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// Each distinct digest, with the hosts that have it.
    pub versions: Vec<(String, Vec<HostName>)>,
    /// The hosts that do not have the job.
    pub missing_on: Vec<HostName>,
}

/// A request to pause a job.
#[derive(Clone, Debug)]
pub struct PauseRequest {
    /// The requesting user.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
    /// When the pause ends, by the database's clock. `None` if it lasts until the job is resumed.
    pub until: Option<DateTime<Utc>>,
}

/// The result of [`Store::pause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paused {
    /// The job is paused.
    Paused {
        /// When the pause began, which is in the past if the job was already paused.
        from: DateTime<Utc>,
        /// The number of waiting runs that were recorded as missed.
        closed: u64,
    },
    /// The requested end is not in the future. Nothing was written.
    Over,
    /// No host has ever registered the job.
    Unknown,
}

/// The result of [`Store::resume`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resumed {
    /// The pause has ended.
    Resumed {
        /// When the pause began.
        from: DateTime<Utc>,
        /// The number of runs queued during the pause that were recorded as missed.
        closed: u64,
    },
    /// The job was not paused.
    NotPaused,
    /// No host has ever registered the job.
    Unknown,
}

/// A pause that is in effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PausedJob {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// When the pause began.
    pub from: DateTime<Utc>,
    /// When the pause ends. `None` if it lasts until the job is resumed.
    pub until: Option<DateTime<Utc>>,
    /// The user who paused the job or last changed the pause.
    pub by: Option<String>,
    /// The reason that the user gave.
    pub reason: Option<String>,
}

/// A host whose configuration contains a given job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobHost {
    /// The host's name.
    pub host: HostName,
    /// Whether the host has stopped accepting new runs.
    pub draining: bool,
    /// Whether the job has `run_on = "every"` and this host is eligible, so that it has its own triggers.
    pub own_triggers: bool,
}

/// The current state of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobRow {
    /// The database's current time.
    pub now: DateTime<Utc>,
    /// The pause in effect, if any.
    pub pause: Option<PausedJob>,
    /// The number of active runs.
    pub active_runs: u64,
    /// The live daemons that have the job, ordered by host.
    pub hosts: Vec<JobHost>,
}

/// Job registration, pauses and catch-up.
impl Store {
    /// Replaces the set of jobs registered by a daemon, and sets their watermarks, one per target. Idempotent.
    ///
    /// - A new job does not catch up on earlier times. Its watermark is the database's time minus `known_for`, the time
    ///   for which the daemon has already had the job.
    /// - An edited job whose former schedule is known keeps its watermark, and [`Self::progress`] returns that
    ///   schedule.
    /// - For any other edited job, the watermark advances to `start_delay` plus 10 seconds ago, which leaves time for
    ///   claims in flight. It passes neither `known_for` ago nor unrecorded times from before a change of `run_on`,
    ///   unless a trigger was claimed early under the other `run_on`.
    pub async fn register(
        &self,
        instance: InstanceId,
        jobs: &[JobRegistration],
        known_for: Duration,
    ) -> Result<(), StoreError> {
        on_database!(self.register(instance, jobs, known_for))
    }

    /// Returns up to 100 jobs that differ between live daemons or are missing on some, ordered by name. Jobs are
    /// compared only if the daemons' schedule digests differ.
    pub async fn disagreements(&self) -> Result<Vec<Disagreement>, StoreError> {
        on_database!(self.disagreements())
    }

    /// Pauses a job or changes the end of its pause. Waiting runs are recorded as missed; active runs and
    /// retries continue.
    /// Idempotent.
    pub async fn pause(&self, job: &JobName, request: &PauseRequest) -> Result<Paused, StoreError> {
        on_database!(self.pause(job, request))
    }

    /// Ends a pause. Triggers from the pause never run: runs queued during it are recorded as missed, and catch-up
    /// records the rest as paused. Idempotent.
    pub async fn resume(&self, job: &JobName, by: &Attribution) -> Result<Resumed, StoreError> {
        on_database!(self.resume(job, by))
    }

    /// Returns a job's current state, or `None` if no host has ever registered it.
    pub async fn job(&self, job: &JobName) -> Result<Option<JobRow>, StoreError> {
        on_database!(self.job(job))
    }

    /// Returns the sorted names of the jobs that hosts have registered, including hosts that are down.
    pub async fn job_names(&self) -> Result<Vec<JobName>, StoreError> {
        on_database!(self.job_names())
    }

    /// Returns whether every live daemon that has the job has registered this digest for it. The default, for stores
    /// that cannot tell, is `false`.
    pub(crate) async fn all_hosts_have(&self, job: &JobName, digest: &str) -> Result<bool, StoreError> {
        on_database!(self.all_hosts_have(job, digest))
    }

    /// Returns those of [`Self::job_names`] that no known daemon, live or dead, has any more: the job was removed while
    /// its daemon was down, or its host was stopped. Empty if no known daemon has registered any job, unless
    /// one of them is configured without jobs.
    pub async fn former_jobs(&self) -> Result<Vec<JobName>, StoreError> {
        on_database!(self.former_jobs())
    }

    /// Returns the pauses in effect, ordered by job.
    pub async fn paused_jobs(&self) -> Result<Vec<PausedJob>, StoreError> {
        on_database!(self.paused_jobs())
    }

    /// Returns the catch-up state of each queried job and target that is registered, ordered by job and target.
    pub async fn progress(&self, queries: &[ProgressQuery]) -> Result<Vec<JobProgress>, StoreError> {
        on_database!(self.progress(queries))
    }

    /// Applies a catch-up plan atomically, as a compare-and-set on the watermark.
    ///
    /// Returns `false` and writes nothing if the plan is stale and must be recomputed: the watermark has moved, a
    /// trigger was claimed, or the plan has late runs and the job is now paused or has a newer run that rules them out.
    /// A repeated call also returns `false`.
    pub async fn catch_up(&self, plan: &CatchUpPlan) -> Result<bool, StoreError> {
        on_database!(self.catch_up(plan))
    }
}

/// Groups rows of job, digest and host, which must be sorted in that order. No digest means the host lacks the job.
pub(super) fn group_disagreements(
    rows: impl IntoIterator<Item = (String, Option<String>, HostName)>,
) -> Vec<Disagreement> {
    let mut gathered: Vec<Disagreement> = Vec::new();
    for (job, digest, host) in rows {
        if gathered.last().is_none_or(|last| last.job != job) {
            gathered.push(Disagreement { job, versions: Vec::new(), missing_on: Vec::new() });
        }
        let Some(last) = gathered.last_mut() else { continue };
        let hosts = match digest {
            None => &mut last.missing_on,
            Some(digest) => {
                if last.versions.last().is_none_or(|(known, _)| *known != digest) {
                    last.versions.push((digest, Vec::new()));
                }
                let Some((_, hosts)) = last.versions.last_mut() else { continue };
                hosts
            }
        };
        // List a host once even if it runs several daemons.
        if hosts.last() != Some(&host) {
            hosts.push(host);
        }
    }
    gathered
}
