//! The kinds of notification, and the fields of their JSON form.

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

/// Every field that a notification can have. Those that do not apply to an event are absent or null.
#[rustfmt::skip]
pub(crate) const ALERT_FIELDS: &[&str] = &[
    "notification_id", "event", "text", "job", "target", "state", "reason", "told_by",
    "id", "scheduled_at", "attempt", "trigger", "host", "lock", "token", "started_at", "finished_at", "duration_ms",
    "exit_code", "signal", "output_tail", "failures_in_a_row",
    "scheduled_until", "count",
    "last_success_at", "silent_since",
];
