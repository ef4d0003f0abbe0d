//! The shared state for `alert_if_no_success`.
//!
//! A *silence* is the time that a job has gone without a success. It begins with the last success, or when the job was
//! first registered with the setting. Time during which the job is paused does not count.

use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::{NotificationLease, StoreError};
use crate::job::JobName;
use crate::trigger::Target;

/// A job's `alert_if_no_success` setting, as passed to [`Silences::watch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchedJob {
    /// The job's name.
    pub job: JobName,
    /// The target whose runs this host accounts for.
    pub target: Target,
    /// The time without a success after which to alert. `None` disables the alert.
    pub alert_after: Option<Duration>,
}

/// How long a watched job has gone without a success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silence {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// The target whose runs are watched.
    pub target: Target,
    /// The time without a success after which to alert.
    pub alert_after: Duration,
    /// The start of the silence: the last success, or when watching began.
    pub since: DateTime<Utc>,
    /// The last success since watching began, if any.
    pub last_success: Option<DateTime<Utc>>,
    /// The length of the silence by the database's clock, excluding pauses.
    pub quiet: Duration,
    /// Whether the job is paused now.
    pub is_paused: bool,
    /// The start of the silence for which an alert was sent. Cleared once its end has been notified.
    pub told_for: Option<DateTime<Utc>>,
    /// Whether a host currently holds the lease for this alert.
    pub is_being_told: bool,
    /// Whether a recovery notification was sent since the last success, which makes one for the silence's end
    /// redundant.
    pub recovery_was_told: bool,
}

/// A notification about a [`Silence`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SilenceAlert {
    /// The job has gone too long without a success.
    Alert,
    /// The job has succeeded since the alert.
    End,
}

impl Silence {
    /// Returns whether the silence has reached its limit. A paused job is never overdue.
    pub fn is_overdue(&self) -> bool {
        self.quiet >= self.alert_after && !self.is_paused
    }

    /// Returns the notification that is due and has not been sent, if any.
    pub fn due(&self) -> Option<SilenceAlert> {
        match self.told_for {
            None if self.is_overdue() => Some(SilenceAlert::Alert),
            Some(told) if self.last_success > Some(told) => Some(SilenceAlert::End),
            _ => None,
        }
    }
}

/// Tracking of jobs that have not succeeded, and coordination of the alerts between hosts.
#[async_trait]
pub trait Silences: Send + Sync {
    /// Starts watching the given [registered](super::Jobs::register) jobs, or stops for those without `alert_after`. A
    /// job that no host has any more is removed together with its watermark. Idempotent.
    async fn watch(&self, watched: &[WatchedJob]) -> Result<(), StoreError>;

    /// Returns the watched jobs that a known host has registered, ordered by name and target. A success in the
    /// database's future came from a wrong clock and is ignored.
    async fn silences(&self) -> Result<Vec<Silence>, StoreError>;

    /// Acquires the alert's notification lease for `ttl`. Returns `false` if another host holds it or has sent a
    /// notification since `seen` was read. Idempotent for the same lease ID.
    async fn start_alert(&self, lease: &NotificationLease, seen: &Silence, ttl: Duration) -> Result<bool, StoreError>;

    /// Releases the lease after a notification was sent, and stores [`Silence::told_for`]: the silence's start after an
    /// alert, or `None` after its end. A host that failed to send lets the lease expire instead.
    ///
    /// Returns `false` if the lease expired and another host has acquired it. Safe to repeat.
    async fn stop_alert(&self, lease: &NotificationLease, told_for: Option<DateTime<Utc>>) -> Result<bool, StoreError>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_is_sent_once_and_its_end_only_after_an_alert() {
        let begun = DateTime::UNIX_EPOCH;
        let due = |quiet: u64, is_paused, told_for: Option<DateTime<Utc>>| {
            let silence = Silence {
                job: "job".to_owned(),
                target: Target::fleet(),
                alert_after: Duration::from_secs(10),
                since: begun,
                last_success: told_for.map(|_| begun),
                quiet: Duration::from_secs(quiet),
                is_paused,
                told_for,
                is_being_told: false,
                recovery_was_told: false,
            };
            silence.due()
        };
        let earlier = begun - chrono::TimeDelta::seconds(60);
        assert_eq!(due(9, false, None), None);
        assert_eq!(due(10, false, None), Some(SilenceAlert::Alert));
        assert_eq!(due(10, true, None), None, "paused");
        assert_eq!(due(10, false, Some(begun)), None, "already notified");
        assert_eq!(due(1, false, Some(earlier)), Some(SilenceAlert::End));
        assert_eq!(due(10, false, Some(earlier)), Some(SilenceAlert::End), "the previous silence ends first");
    }
}
