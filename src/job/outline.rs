//! The parts of job definitions that health depends on. Daemons store them in the database, because the machine that
//! judges health may have other job files, or none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use super::{ExpectedDuration, Job, OnBackgroundKill, Placement, RunOn};
use crate::fleet::{HostName, HostRow};

/// Starts the digest of an [amended](HostJobs::is_amended) record. The view `cronlatch_silences` also tests for it.
pub(crate) const AMENDED: &str = "amended-";

/// Default values are not stored, so most jobs take only a few bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobOutline {
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) disabled: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) placement: Placement,
    /// Whether it runs on every host, and has alerts or `alert_if_no_success`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) watched_on_each_host: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) expect_duration: ExpectedDuration,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) ignores_background_kill: bool,
    /// Set only if the job runs on every host.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) alert_if_no_success: Option<Duration>,
    /// Whether the host lost the job when it started with an invalid file. The job cannot run there, but is still wanted.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) not_loaded: bool,
}

/// The outlines of a set of jobs, by job name.
pub type JobOutlines = BTreeMap<String, JobOutline>;

impl JobOutline {
    pub(crate) fn of(job: &Job) -> Self {
        Self {
            disabled: !job.enabled,
            placement: job.placement.clone(),
            watched_on_each_host: job.placement.run_on == RunOn::Every
                && (job.has_alerts() || job.alert_if_no_success.is_some()),
            alert_if_no_success: job.alert_if_no_success.filter(|_| job.placement.run_on == RunOn::Every),
            expect_duration: job.expect_duration.unwrap_or_default(),
            ignores_background_kill: job.on_background_kill == OnBackgroundKill::Ignore,
            not_loaded: false,
        }
    }
}

/// The jobs that a host registered last.
#[derive(Clone, Debug)]
pub struct HostJobs {
    pub(crate) host: HostName,
    pub(crate) schedule_digest: String,
    pub(crate) jobs: Arc<JobOutlines>,
    /// When the host last had a daemon, to within a day.
    pub(crate) seen_at: DateTime<Utc>,
    pub(crate) is_forgotten: bool,
}

impl HostJobs {
    /// Whether these are the jobs that the host should have, rather than those that it loaded. They differ if it has an
    /// invalid file, or has missed a deployment.
    pub(crate) fn is_amended(&self) -> bool {
        self.schedule_digest.starts_with(AMENDED)
    }

    /// Finds the jobs of a daemon. If it has recorded none, those of a host with the same digest serve.
    pub(crate) fn of_daemon<'a>(records: &'a [Self], daemon: &HostRow) -> Option<&'a Self> {
        let amended = records.iter().find(|record| record.host == daemon.name && record.is_amended());
        amended.or_else(|| records.iter().find(|record| record.schedule_digest == daemon.schedule_digest))
    }
}

/// Records with the same digest must have the same jobs, so an amended one cannot keep its daemon's digest.
pub(crate) fn amended_digest(jobs: &JobOutlines) -> String {
    let jobs = serde_json::to_vec(jobs).expect("outlines serialize to JSON");
    format!("{AMENDED}{:016x}", SipHasher13::new().hash(&jobs))
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
