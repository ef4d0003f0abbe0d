//! The kinds of notification, and the fields of their JSON form.

use super::{Command, Job};

/// Takes the place of the job's name in the queues of alerts about the cluster. No job can have this name.
pub(crate) const CLUSTER: &str = "(cluster)";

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
    /// The end of one of a job's incidents.
    Recovery,
    /// Any successful run.
    Success,
    /// `on_stop` has failed, and the job cannot start until it succeeds.
    OnStopFailed,
    /// The job has started no run within `alert_if_late` of a due time.
    Late,
    /// A successful run of a job with `alert_on_output` has printed something.
    Output,
    /// A host has not reached the database for `alert_after`.
    DatabaseDown,
    DatabaseUp,
    /// The database has lost commits, and nothing runs until it is repaired.
    DatabaseBehind,
    DatabaseRestored,
    /// A daemon has sent no heartbeat for `alert_after`, and did not shut down.
    HostDown,
    HostUp,
    /// A host has refused a reload, or has started without some job files.
    ConfigInvalid,
    ConfigValid,
    /// Another problem that `status` shows has lasted.
    Problem,
    ProblemEnded,
}

impl AlertEvent {
    #[rustfmt::skip]
    pub(crate) const ALL: [Self; 19] = [
        Self::Failure, Self::Overdue, Self::TooLong, Self::TooShort, Self::Recovery, Self::Success, Self::OnStopFailed,
        Self::Late, Self::Output,
        Self::DatabaseDown, Self::DatabaseUp, Self::DatabaseBehind, Self::DatabaseRestored,
        Self::HostDown, Self::HostUp, Self::ConfigInvalid, Self::ConfigValid, Self::Problem, Self::ProblemEnded,
    ];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Failure => "failure",
            Self::Overdue => "overdue",
            Self::Late => "late",
            Self::TooLong => "too_long",
            Self::TooShort => "too_short",
            Self::OnStopFailed => "on_stop_failed",
            Self::Output => "output",
            Self::Recovery => "recovery",
            Self::Success => "success",
            Self::DatabaseDown => "database_down",
            Self::DatabaseUp => "database_up",
            Self::DatabaseBehind => "database_behind",
            Self::DatabaseRestored => "database_restored",
            Self::HostDown => "host_down",
            Self::HostUp => "host_up",
            Self::ConfigInvalid => "config_invalid",
            Self::ConfigValid => "config_valid",
            Self::Problem => "problem",
            Self::ProblemEnded => "problem_ended",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|event| event.as_str() == name)
    }

    /// Whether the event reports a problem. These are the events for which `on_failure` runs.
    pub(crate) fn is_problem(self) -> bool {
        !self.is_recovery() && self != Self::Success
    }

    /// Whether the event is a problem that concerns one run, and so has an incident of its own.
    pub(crate) fn concerns_one_run(self) -> bool {
        matches!(self, Self::TooLong | Self::TooShort | Self::OnStopFailed | Self::Output)
    }

    /// Whether the event ends a problem.
    pub(crate) fn is_recovery(self) -> bool {
        matches!(
            self,
            Self::Recovery
                | Self::DatabaseUp
                | Self::DatabaseRestored
                | Self::HostUp
                | Self::ConfigValid
                | Self::ProblemEnded
        )
    }
}

impl Job {
    /// Whether any outcome of the job can cause a notification.
    pub(crate) fn has_alerts(&self) -> bool {
        let has_command = |event| self.command_for(event).is_some();
        has_command(AlertEvent::Failure)
            || has_command(AlertEvent::Recovery)
            || !self.notify.is_empty()
            || self.expect_duration.is_some()
    }
}

impl Job {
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
    "notification_id", "incident", "event", "text", "job", "target", "state", "reason", "told_by", "url",
    "id", "scheduled_at", "attempt", "trigger", "host", "lock", "token", "started_at", "finished_at", "duration_ms",
    "exit_code", "signal", "output_tail", "failures_in_a_row",
    "scheduled_until", "count",
    "description", "cluster",
    "last_success_at", "silent_since",
];
