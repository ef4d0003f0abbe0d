//! Classifies the records of a trigger, so that triggers with the same cause can be counted and listed together.

use chrono::{DateTime, TimeDelta, Utc};

use crate::operator::run_details::abnormal_exit;
use crate::store::{Attempt, MissedRow};
use crate::trigger::{MissedReason, RangeKind, Reason, RunState, TriggerKind};

/// How long after it is due a trigger may start and be on time. It allows for another host stepping in.
pub(super) const ON_TIME_WITHIN: TimeDelta = TimeDelta::seconds(10);

/// What became of a trigger. If its hosts differ, the later variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    OnTime,
    NotDue,
    Manual,
    Pruned,
    Unrecorded,
    MadeUp,
    Retried,
    Late,
    Waiting,
    Unclaimed,
    Paused,
    Skipped,
    Blocked,
    Missed,
    Cancelled,
    Lost,
    Failed,
}

impl Outcome {
    /// The name in JSON. It is a stable interface.
    pub(crate) fn as_str(self) -> &'static str {
        self.names().0
    }

    /// A phrase to follow a number.
    pub(crate) fn phrase(self) -> &'static str {
        self.names().1
    }

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::OnTime => ("on_time", "ran on time"),
            Self::NotDue => ("not_due", "not due yet"),
            Self::Manual => ("manual", "requested manually"),
            Self::Pruned => ("pruned", "pruned from the history"),
            Self::Unrecorded => ("unknown", "without a record"),
            Self::MadeUp => ("made_up", "made up by a rerun"),
            Self::Retried => ("retried", "needed another attempt"),
            Self::Late => ("late", "ran late"),
            Self::Waiting => ("waiting", "waiting"),
            Self::Unclaimed => ("open", "not claimed"),
            Self::Paused => ("paused", "paused"),
            Self::Skipped => ("skipped", "skipped"),
            Self::Blocked => ("blocked", "blocked by an upstream job"),
            Self::Missed => ("missed", "missed"),
            Self::Cancelled => ("cancelled", "cancelled"),
            Self::Lost => ("lost", "lost"),
            Self::Failed => ("failed", "failed"),
        }
    }

    /// Whether a successful rerun would change the outcome.
    pub(super) fn can_be_made_up(self) -> bool {
        self >= Self::Unclaimed
    }
}

/// The outcome of a trigger for one target. Equal causes have the same explanation, apart from times and IDs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cause {
    pub outcome: Outcome,
    pub target: String,
    /// Tells causes with one outcome apart. It is not shown.
    pub detail: String,
    /// Whether the trigger was due to start without a request, and started late or never.
    pub is_off_schedule: bool,
    /// Whether it was off schedule, or one of its attempts did not succeed.
    pub went_wrong: bool,
    /// The start of the downtime in which the trigger was due.
    pub down_from: Option<DateTime<Utc>>,
}

impl Cause {
    /// For a trigger that has no run.
    pub(super) fn new(outcome: Outcome, target: &str, detail: impl Into<String>) -> Self {
        let is_off_schedule = outcome >= Outcome::Unclaimed;
        Self {
            outcome,
            target: target.to_owned(),
            detail: detail.into(),
            is_off_schedule,
            went_wrong: is_off_schedule,
            down_from: None,
        }
    }

    pub(super) fn of_range(range: &MissedRow) -> Self {
        match range.kind {
            // Each pause has its own user and reason.
            RangeKind::Paused => Self::new(Outcome::Paused, range.target.as_str(), range.from.to_string()),
            RangeKind::Missed | RangeKind::Blackout => {
                Self::new(missed(&range.reason), range.target.as_str(), &range.reason)
            }
        }
    }

    /// Judges a trigger by its attempts, of which there is at least one. `splay` is `None` if the job's definition is unknown.
    pub(super) fn of_attempts(attempts: &[Attempt], splay: Option<TimeDelta>) -> Self {
        let first = &attempts[0];
        let last = attempts.iter().rfind(|attempt| !attempt.row.is_needless_rerun()).unwrap_or(first);
        let row = &last.row;
        let declines = attempts.iter().filter(|attempt| attempt.row.is_declined()).count();
        let reason = row.reason.as_deref().map(|reason| Reason::parse(reason).summary.to_string());
        let is_manual = first.row.kind == TriggerKind::Manual;
        // A manual trigger cannot be late, but it can be left out.
        let is_left_out = matches!(row.state, RunState::Skipped | RunState::Missed);
        let is_off_schedule = if is_manual {
            is_left_out
        } else {
            // A declined attempt has started on time, but has not done the work.
            !started_on_time(first, splay) || is_left_out && first.row.is_declined()
        };
        let outcome = match row.state {
            RunState::Failed => Outcome::Failed,
            RunState::Lost => Outcome::Lost,
            RunState::Cancelled => Outcome::Cancelled,
            RunState::Skipped => Outcome::Skipped,
            RunState::Missed => missed(reason.as_deref().unwrap_or_default()),
            RunState::Waiting => Outcome::Waiting,
            _ if is_off_schedule => Outcome::Late,
            _ if row.attempt as usize > declines + 1 => Outcome::Retried,
            _ if is_manual => Outcome::Manual,
            _ => Outcome::OnTime,
        };
        let holder = last.held.as_ref().map(|held| held.job.as_deref().or(held.resource.as_deref()));
        let detail = match outcome {
            Outcome::OnTime | Outcome::Manual | Outcome::Retried => String::new(),
            Outcome::Late => format!("{} {holder:?}", first.row.kind),
            Outcome::Skipped | Outcome::Waiting => format!("{reason:?} {holder:?}"),
            _ => reason.or_else(|| abnormal_exit(row)).unwrap_or_default(),
        };
        let has_failed = |Attempt { row, .. }: &Attempt| {
            matches!(row.state, RunState::Failed | RunState::Lost | RunState::Cancelled)
                && !row.is_withdrawn()
                && !row.is_needless_rerun()
        };
        let went_wrong = is_off_schedule || attempts.iter().any(has_failed);
        Self { is_off_schedule, went_wrong, ..Self::new(outcome, row.target.as_str(), detail) }
    }
}

fn missed(reason: &str) -> Outcome {
    if MissedReason::from_column(reason) == Some(MissedReason::Paused) { Outcome::Paused } else { Outcome::Missed }
}

fn started_on_time(attempt: &Attempt, splay: Option<TimeDelta>) -> bool {
    let row = &attempt.row;
    let Some(start) = row.started_at.or(row.claimed_at) else { return false };
    let due = match row.kind {
        TriggerKind::CatchUp => return false,
        // A downstream run has the scheduled time of its upstream runs.
        TriggerKind::After => Some(attempt.created_at),
        TriggerKind::Schedule => splay.map(|splay| row.scheduled_at + splay),
        // The first attempt has been pruned.
        TriggerKind::Retry | TriggerKind::Rerun | TriggerKind::Manual => None,
    };
    attempt.held.is_none() && due.is_none_or(|due| start - due <= ON_TIME_WITHIN)
}
