//! The sentences that say what to do about a problem, which `status` and the alerts share.

use std::ops::RangeInclusive;

use chrono::{DateTime, Utc};

use super::argument;
use crate::operator::backfill::period_options;
use crate::operator::why::{rerun_command, rerun_with};
use crate::store::RunRow;
use crate::trigger::{MissedReason, Reason, ReasonCode, RunState, TriggerKind};

/// For a host without heartbeats, which may only be cut off.
pub(crate) const CHECK_DAEMON: &str =
    "Check there that the daemon runs, and with `cronlatch doctor` that it can reach the database.";

/// Returns `None` unless the run has ended without doing its work.
pub(crate) fn repair(run: &RunRow) -> Option<String> {
    let id = run.run.short();
    Some(match run.state {
        RunState::Failed => format!("Read `cronlatch logs {id}`, then try again with `cronlatch rerun {id}`."),
        RunState::Lost | RunState::Cancelled => format!("Check for partial work, then run `cronlatch rerun {id}`."),
        RunState::Missed if run.kind == TriggerKind::Manual || run.attempt > 1 => {
            format!("To run it now, use `cronlatch rerun {id}`.")
        }
        RunState::Missed => {
            make_up(&run.job, run.scheduled_at..=run.scheduled_at, run.target.as_str(), run.reason.as_deref())
        }
        RunState::Waiting | RunState::Claimed | RunState::Running | RunState::Succeeded | RunState::Skipped => {
            return None;
        }
    })
}

/// For a run whose lease ran out. After an outage, the reason depends on which host reached the database first.
pub(crate) fn raise_ttl(run: &RunRow) -> Option<String> {
    let reason = Reason::parse(run.reason.as_deref()?);
    let codes = [ReasonCode::LeaseNotRenewed, ReasonCode::LeaseExpired];
    codes
        .into_iter()
        .any(|code| reason.begins_with(code))
        .then(|| "To let the job survive a longer database outage, raise its `ttl`.".to_owned())
}

/// For scheduled times that were missed.
pub(crate) fn make_up(job: &str, times: RangeInclusive<DateTime<Utc>>, target: &str, reason: Option<&str>) -> String {
    let rerun = rerun_times(job, times, target);
    if reason.and_then(MissedReason::from_column) != Some(MissedReason::Edited) {
        return rerun;
    }
    format!("{rerun} If `run_on` has changed, first check in `cronlatch runs {}` that it has not run.", argument(job))
}

fn rerun_times(job: &str, times: RangeInclusive<DateTime<Utc>>, target: &str) -> String {
    let (first, last) = times.into_inner();
    let latest = rerun_command(job, last, target);
    if first == last {
        return format!("To run it now, use `{latest}`.");
    }
    let host = if target.is_empty() { String::new() } else { format!(" --host {}", argument(target)) };
    let all = rerun_with(job, &(period_options(first, last) + &host));
    format!("To run the last time now, use `{latest}`, or for all of them `{all}`.")
}

/// For a success that looks wrong.
pub(crate) fn check_work(run: &RunRow) -> String {
    format!("Check in `cronlatch logs {}` that it did its work.", run.run.short())
}

pub(crate) fn cancel_if_hung(run: &RunRow) -> String {
    let id = run.run.short();
    format!("Read `cronlatch logs {id}`, and run `cronlatch cancel {id}` if it hangs.")
}

/// For a job without a recent success.
pub(crate) fn find_cause(job: &str) -> String {
    format!("Check `cronlatch runs {}`.", argument(job))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_time_that_an_edit_ruled_out_may_already_have_run() {
        let advice = |reason| make_up("report", DateTime::UNIX_EPOCH..=DateTime::UNIX_EPOCH, "", Some(reason));
        assert!(advice("edited").contains("first check in `cronlatch runs report`"));
        assert!(!advice("too_old").contains("first check"));
    }
}
