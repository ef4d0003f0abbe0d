//! The limits after which a job is late and a run is hung.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Job, JobName, Placement};

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(24 * 3_600);

/// The value of `alert_if_late`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AlertIfLate {
    Never,
    After(Duration),
}

/// When a run counts as hung.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HangLimit {
    Never,
    /// `expect_duration.max`.
    After(Duration),
    /// When it takes far longer than the job's recent successes.
    #[default]
    Usual,
}

impl HangLimit {
    /// [`Self::Usual`] is never less than this.
    pub(crate) const MIN_USUAL: Duration = HOUR;

    pub(crate) fn resolve(self, longest_success: Option<Duration>) -> Option<Duration> {
        match self {
            Self::Never => None,
            Self::After(max) => Some(max),
            Self::Usual => Some(longest_success.map_or(DAY, |longest| Self::MIN_USUAL.max(longest * 2))),
        }
    }
}

/// What a host needs to judge a job that its own files may lack. It is stored as JSON, which other versions read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StartRule {
    /// In its stored form.
    pub schedule: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<JobName>,
    #[serde(skip_serializing_if = "Duration::is_zero")]
    pub start_delay: Duration,
    pub start_deadline: Duration,
    /// `None` if the job is disabled or never late.
    pub late_after: Option<Duration>,
    pub hang_limit: HangLimit,
    pub has_alerts: bool,
    /// Whether the job has `decline_codes`, so that a process that is running may yet turn out to be no start.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_decline: bool,
    /// `None` if any host may run the job. After an edit, it tells whose drains excused the earlier time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Box<Placement>>,
}

impl StartRule {
    pub(crate) fn of(job: &Job) -> Self {
        Self {
            schedule: job.schedule.to_stored(),
            after: job.after.clone(),
            start_delay: job.start_delay,
            start_deadline: job.start_deadline,
            late_after: job.late_after().filter(|_| job.enabled),
            hang_limit: job.hang_limit(),
            has_alerts: job.has_alerts(),
            may_decline: !job.decline_codes.is_empty(),
            placement: (!job.placement.admits_all()).then(|| Box::new(job.placement.clone())),
        }
    }

    /// Returns the limit while no host can run the job, which is also the soonest that it can be late.
    pub(crate) fn late_without_host(&self) -> Option<Duration> {
        Some(self.late_after?.min(self.start_deadline + self.start_delay))
    }
}

impl Job {
    /// Returns how long after a due time the job is late, unless the check is off.
    pub(crate) fn late_after(&self) -> Option<Duration> {
        match self.alert_if_late {
            Some(AlertIfLate::After(limit)) => Some(limit + self.start_delay),
            Some(AlertIfLate::Never) => None,
            None if self.alert_if_no_success.is_some() => None,
            None => Some(HOUR + self.planned_delay),
        }
    }

    pub(crate) fn hang_limit(&self) -> HangLimit {
        if self.allows_any_duration {
            return HangLimit::Never;
        }
        self.expect_duration.and_then(|expected| expected.max).map_or(HangLimit::Usual, HangLimit::After)
    }
}
