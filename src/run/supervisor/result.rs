//! Derives a run's state and reason from how its job exited, and logs the result.

use std::any::Any;
use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::events::{self, AfterLoss, RunEnded, RunLabel};
use crate::job::{OnBackgroundKill, SuccessCodes};
use crate::shim::{Exit, ScriptFailure, StopReason, Survivors};
use crate::store::{CancelCause, Loss, RunResult};
use crate::trigger::reason::{Attribution, Reason, Summary};
use crate::trigger::{ReasonCode, RunState};

/// Why a job was stopped before it exited by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::run) enum StopCause {
    Timeout,
    LeaseNotRenewed,
    LeaseLost(Loss),
    Shutdown,
    /// An operator cancelled the run, or a newer trigger replaced it.
    Cancelled(CancelCause),
    /// The supervising code panicked with this message.
    Panicked(String),
}

impl StopCause {
    /// Extracts the message of a caught panic. The panic hook has already logged it with its location.
    pub(super) fn from_panic(panic: Box<dyn Any + Send>) -> Self {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        Self::Panicked(formatted.or_else(|| panic.downcast_ref().copied()).unwrap_or("no message").to_owned())
    }

    /// Returns the reason to store in the run history.
    pub(in crate::run) fn reason(&self) -> String {
        let summary = match self {
            Self::Timeout => Summary::Code(ReasonCode::Timeout),
            Self::LeaseNotRenewed => Summary::Code(ReasonCode::LeaseNotRenewed),
            Self::LeaseLost(Loss::Expired) => Summary::Code(ReasonCode::LeaseExpired),
            Self::LeaseLost(Loss::TakenOver(owner)) => match owner.forced_by() {
                Some(by) => Summary::Forced(Attribution { by, comment: None }),
                None => Summary::Code(ReasonCode::LeaseTakenOver),
            },
            Self::LeaseLost(Loss::Gone) => Summary::Code(ReasonCode::LeaseGone),
            Self::Shutdown => Summary::Code(ReasonCode::Drained),
            Self::Cancelled(CancelCause::Replaced { .. }) => Summary::Code(ReasonCode::Replaced),
            Self::Cancelled(cause) => return cause.describe(),
            Self::Panicked(message) => Summary::Panicked(Some(message)),
        };
        summary.to_string()
    }

    /// Returns the reason that `on_stop` is told.
    pub(super) fn stop_reason(&self) -> StopReason {
        match self {
            Self::Timeout => StopReason::Timeout,
            Self::LeaseNotRenewed | Self::LeaseLost(_) => StopReason::LeaseLost,
            Self::Shutdown => StopReason::Shutdown,
            Self::Cancelled(CancelCause::Replaced { .. }) => StopReason::Replaced,
            Self::Cancelled(_) | Self::Panicked(_) => StopReason::Cancelled,
        }
    }

    pub(super) fn state(&self) -> RunState {
        match self {
            Self::Timeout | Self::Panicked(_) => RunState::Failed,
            // A forced release also cancels the run. The state must not depend on which of the two is noticed first.
            Self::LeaseLost(Loss::TakenOver(owner)) if owner.forced_by().is_some() => RunState::Cancelled,
            Self::LeaseNotRenewed | Self::LeaseLost(_) => RunState::Lost,
            Self::Shutdown | Self::Cancelled(_) => RunState::Cancelled,
        }
    }
}

/// Returns the run's state and reason. A job that exits cleanly after being stopped has not succeeded, because it may
/// not have completed its work.
pub(super) fn classify_exit(
    exit: Exit,
    stop: Option<&StopCause>,
    success: &SuccessCodes,
    decline: &BTreeSet<u8>,
) -> (RunState, Option<String>) {
    match (stop, exit) {
        (Some(cause), _) => (cause.state(), Some(cause.reason())),
        (None, Exit::Code(code)) if success.has(code) => (RunState::Succeeded, None),
        (None, Exit::Code(code)) if u8::try_from(code).is_ok_and(|code| decline.contains(&code)) => {
            (RunState::Skipped, Some(ReasonCode::Declined.to_string()))
        }
        (None, Exit::Code(_) | Exit::Signal(_)) => (RunState::Failed, None),
    }
}

pub(super) fn script_failure_reason(failure: ScriptFailure) -> String {
    Reason { summary: Summary::Code(ReasonCode::CommandFailed), detail: Some(&failure.to_string()) }.to_string()
}

/// Returns the state and reason of a run whose main process succeeded before `killed` were stopped. Without a `stop`, they
/// had outlasted `linger`.
pub(super) fn classify_background_kill(
    killed: &Survivors,
    stop: Option<&StopCause>,
    policy: OnBackgroundKill,
) -> (RunState, Option<String>) {
    let more = if killed.count > killed.names.len() { " and others" } else { "" };
    let names = format!("process names: {}{more}", killed.names.join(", "));
    let reason = Reason { summary: Summary::Code(ReasonCode::BackgroundKilled), detail: Some(&names) }.to_string();
    match stop {
        _ if !policy.fails_run(killed.is_in_session) => (RunState::Succeeded, Some(reason)),
        Some(cause) => (cause.state(), Some(cause.reason())),
        None => (RunState::Failed, Some(reason)),
    }
}

/// Builds the result of a run that has no exit status, because its job never started or its exit was not observed.
pub(crate) fn result_without_process(state: RunState, reason: String, finished_at: DateTime<Utc>) -> RunResult {
    RunResult {
        state,
        exit_code: None,
        signal: None,
        reason: Some(reason),
        started_at: None,
        finished_at,
        output_tail: None,
        cpu: None,
        memory_peak_kib: None,
    }
}

pub(in crate::run) fn log_result(label: RunLabel<'_>, host: &str, result: &RunResult, duration: Duration) {
    let ended =
        RunEnded { duration, exit_code: result.exit_code, signal: result.signal, reason: result.reason.as_deref() };
    let reason = result.reason.as_deref().unwrap_or_default();
    match result.state {
        RunState::Succeeded => events::run_succeeded(label, &ended),
        RunState::Skipped => events::run_declined(label, &ended),
        RunState::Cancelled => events::run_cancelled(label, &ended),
        RunState::Lost => events::run_lost(label, host, None, reason, AfterLoss::Undecided),
        _ if reason == ReasonCode::Timeout.as_str() => events::run_timed_out(label, &ended),
        _ => events::run_failed(label, &ended),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Cancel;

    fn classify(exit: Exit, stop: Option<&StopCause>, success: &SuccessCodes) -> (RunState, Option<String>) {
        classify_exit(exit, stop, success, &[75].into())
    }

    #[test]
    fn a_decline_code_declines_only_if_the_job_exited_by_itself() {
        let zero = SuccessCodes::default();
        assert_eq!(classify(Exit::Code(75), None, &zero), (RunState::Skipped, Some("declined".to_owned())));
        assert_eq!(classify(Exit::Code(75), Some(&StopCause::Timeout), &zero).0, RunState::Failed);
        assert_eq!(classify(Exit::Signal(75), None, &zero).0, RunState::Failed);
    }

    #[test]
    fn a_stop_during_linger_has_its_usual_outcome_only_if_background_work_counts() {
        let killed = Survivors { count: 3, names: vec!["php".to_owned(), "sleep".to_owned()], is_in_session: true };
        let reason = || Some("background_killed; process names: php, sleep and others".to_owned());
        let outcome = |stop, policy| classify_background_kill(&killed, stop, policy);
        assert_eq!(outcome(Some(&StopCause::Shutdown), OnBackgroundKill::Warn), (RunState::Succeeded, reason()));
        assert_eq!(outcome(None, OnBackgroundKill::Fail), (RunState::Failed, reason()));
        assert_eq!(outcome(None, OnBackgroundKill::BySession), (RunState::Failed, reason()));
        let drained = (RunState::Cancelled, Some("drained".to_owned()));
        assert_eq!(outcome(Some(&StopCause::Shutdown), OnBackgroundKill::Fail), drained);
    }

    #[test]
    fn a_clean_exit_after_a_stop_is_not_a_success() {
        let zero = SuccessCodes::default();
        let reason = |reason: &str| Some(reason.to_owned());
        assert_eq!(classify(Exit::Code(0), None, &zero), (RunState::Succeeded, None));
        assert_eq!(
            classify(Exit::Code(0), Some(&StopCause::Shutdown), &zero),
            (RunState::Cancelled, reason("drained"))
        );
        let cancel = Cancel { by: "anna".to_owned(), reason: reason("it hangs") };
        let cancelled = StopCause::Cancelled(CancelCause::Cancelled(cancel));
        let expected = reason("cancelled by anna: it hangs");
        assert_eq!(classify(Exit::Signal(15), Some(&cancelled), &zero), (RunState::Cancelled, expected));
        assert_eq!(classify(Exit::Signal(9), None, &zero), (RunState::Failed, None));
        assert_eq!(classify(Exit::Signal(15), Some(&StopCause::Timeout), &zero), (RunState::Failed, reason("timeout")));
        let tombstone = Loss::TakenOver(crate::lock::Owner::forced("anna").public());
        let forced = StopCause::LeaseLost(tombstone);
        let expected = reason("its lock was released by force by anna");
        assert_eq!(classify(Exit::Signal(15), Some(&forced), &zero), (RunState::Cancelled, expected));
        let lost = StopCause::LeaseLost(Loss::Expired);
        assert_eq!(classify(Exit::Signal(15), Some(&lost), &zero), (RunState::Lost, reason("lease_expired")));
    }

    #[test]
    fn success_codes_decide_which_exits_succeed() {
        let codes = SuccessCodes::new([0, 24].into()).expect("it is not empty");
        assert_eq!(classify(Exit::Code(24), None, &codes).0, RunState::Succeeded);
        assert_eq!(classify(Exit::Code(23), None, &codes).0, RunState::Failed);
        let only_one = SuccessCodes::new([1].into()).expect("it is not empty");
        assert_eq!(classify(Exit::Code(0), None, &only_one).0, RunState::Failed);
        assert_eq!(classify(Exit::Signal(1), None, &only_one).0, RunState::Failed);
    }

    #[test]
    fn the_message_of_a_panic_is_extracted() {
        let panicked = |message: &str| StopCause::Panicked(message.to_owned());
        assert_eq!(StopCause::from_panic(Box::new("formatted".to_owned())), panicked("formatted"));
        assert_eq!(StopCause::from_panic(Box::new("literal")), panicked("literal"));
        assert_eq!(StopCause::from_panic(Box::new(1)), panicked("no message"));
    }
}
