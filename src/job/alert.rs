//! The kinds of notification, and the fields of their JSON form.

use super::{Command, Job};

/// The `event` field of a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AlertEvent {
    /// A series of failures has reached `failures_before_notice`.
    Failure,
    /// The job has not succeeded within `alert_if_no_success`.
    Overdue,
    /// A run has exceeded `expect_duration.max`.
    TooLong,
    /// A run succeeded in less than `expect_duration.min`.
    TooShort,
    /// The first success after a failure or overdue notification.
    Recovery,
    /// Any successful run.
    Success,
}

impl AlertEvent {
    pub(crate) const ALL: [Self; 6] =
        [Self::Failure, Self::Overdue, Self::TooLong, Self::TooShort, Self::Recovery, Self::Success];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Failure => "failure",
            Self::Overdue => "overdue",
            Self::TooLong => "too_long",
            Self::TooShort => "too_short",
            Self::Recovery => "recovery",
            Self::Success => "success",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|event| event.as_str() == name)
    }

    /// Whether the event reports a problem. These are the events for which `on_failure` runs.
    pub(crate) fn is_problem(self) -> bool {
        !matches!(self, Self::Recovery | Self::Success)
    }
}

impl Job {
    /// Whether any outcome of the job can cause a notification.
    pub(crate) fn has_alerts(&self) -> bool {
        let has_command = |event| self.command_for(event).is_some();
        let extra = self.extra_keys();
        has_command(AlertEvent::Failure)
            || has_command(AlertEvent::Recovery)
            || !extra.notify.is_empty()
            || extra.expect_duration.is_some()
    }

    /// Returns the key and the command that handle an event, if the job sets it.
    pub(crate) fn command_for(&self, event: AlertEvent) -> Option<(&'static str, &Command)> {
        let notices = self.notices.as_ref()?;
        match event {
            AlertEvent::Success => None,
            AlertEvent::Recovery => Some(("on_recovery", notices.on_recovery.as_ref()?)),
            _ => Some(("on_failure", notices.on_failure.as_ref()?)),
        }
    }
}

/// Every field that a notification can have. Those that do not apply to an event are absent or null.
#[rustfmt::skip]
pub(crate) const ALERT_FIELDS: &[&str] = &[
    "notification_id", "event", "text", "job", "target", "state", "reason", "told_by", "url",
    "id", "scheduled_at", "attempt", "trigger", "host", "lock", "token", "started_at", "finished_at", "duration_ms",
    "exit_code", "signal", "output_tail", "failures_in_a_row",
    "scheduled_until", "count",
    "last_success_at", "silent_since",
];
