//! The outcome of a job for a scheduled time, which is that of all its attempts and manual reruns together.
//!
//! Each run, and each range of triggers without runs, is a [`Record`]. [`Verdict::of`] judges one record. [`last_ended`]
//! and [`latest_outcome`] choose the record that speaks for one scheduled time, or for a job as a whole. Callers only
//! fetch the candidates; `store::outcomes` has the same terms in SQL for that.

use chrono::{DateTime, Utc};

use super::{Origin, RangeKind, Reason, ReasonCode, RunState};

/// The reasons for a miss that the user's own setting has caused.
pub(crate) const EXCUSES: [ReasonCode; 4] =
    [ReasonCode::Superseded, ReasonCode::Paused, ReasonCode::Blackout, ReasonCode::Disabled];

/// What one record says about its trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The run is waiting or running.
    Open,
    Succeeded,
    /// The job failed, was interrupted or did not run, and nobody asked for that. It causes a warning and an alert.
    Problem,
    /// An operator or the user's own setting stopped the job: a cancellation, `overlap`, a pause, a blackout,
    /// `enabled = false`, or a catch-up that ran a later trigger instead. It neither causes nor clears a problem.
    Excused,
}

impl Verdict {
    /// Judges a run. A miss for a reason that this version does not know is a problem.
    ///
    /// `store/outcomes/tests.rs` compares the copies of this rule in SQL with it.
    pub(crate) fn of(state: RunState, reason: Option<&str>) -> Self {
        let is_problem = match state {
            RunState::Waiting | RunState::Claimed | RunState::Running => return Self::Open,
            RunState::Succeeded => return Self::Succeeded,
            RunState::Failed | RunState::Lost => true,
            RunState::Skipped => false,
            RunState::Cancelled => reason.is_some_and(|reason| Reason::parse(reason).begins_with(ReasonCode::Drained)),
            RunState::Missed => reason.is_none_or(|reason| !EXCUSES.iter().any(|excuse| excuse.as_str() == reason)),
        };
        if is_problem { Self::Problem } else { Self::Excused }
    }

    pub(crate) fn of_range(kind: RangeKind, reason: &str) -> Self {
        match kind {
            RangeKind::Missed => Self::of(RunState::Missed, Some(reason)),
            RangeKind::Paused | RangeKind::Blackout => Self::Excused,
        }
    }

    /// Whether the record causes or clears a problem.
    pub(crate) fn is_decisive(self) -> bool {
        matches!(self, Self::Succeeded | Self::Problem)
    }
}

/// A run, or the last trigger of a range.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record<'a> {
    /// The scheduled time that it counts for. For a manual rerun, that is the time that it repeats.
    pub counts_for: DateTime<Utc>,
    /// The time in its own row, which for a manual rerun is that of the request.
    pub scheduled_at: DateTime<Utc>,
    /// `None` for a range.
    pub origin: Option<&'a Origin>,
    /// 0 for a range.
    pub attempt: u32,
    pub verdict: Verdict,
}

impl Record<'_> {
    /// Whether `next` is a retry or crash rerun of this attempt that has not ended.
    fn is_continued_by(&self, next: &Record<'_>) -> bool {
        (next.scheduled_at, next.origin) == (self.scheduled_at, self.origin) && next.attempt > self.attempt
    }
}

/// Returns the item that gives the outcome of the latest scheduled time that has one. The items belong to one job and
/// target.
///
/// Within a scheduled time, the last success or problem decides, or else the last excused record. An attempt that is
/// being retried has no outcome yet, whereas a failure stands while its manual rerun is open.
pub(crate) fn last_ended<'a, T: Copy>(items: &[T], record: impl Fn(T) -> Record<'a>) -> Option<T> {
    latest(items, record, |verdict| verdict != Verdict::Open)
}

/// Like [`last_ended`], but passes over times that are only excused. The result says whether the job is failing.
pub(crate) fn latest_outcome<'a, T: Copy>(items: &[T], record: impl Fn(T) -> Record<'a>) -> Option<T> {
    latest(items, record, Verdict::is_decisive)
}

fn latest<'a, T: Copy>(items: &[T], record: impl Fn(T) -> Record<'a>, counts: fn(Verdict) -> bool) -> Option<T> {
    let records = items.iter().map(|item| (*item, record(*item)));
    let open: Vec<_> = records.clone().map(|(_, it)| it).filter(|it| it.verdict == Verdict::Open).collect();
    let settled = records.filter(|(_, it)| counts(it.verdict) && !open.iter().any(|next| it.is_continued_by(next)));
    let order = |it: &Record<'_>| (it.counts_for, it.verdict.is_decisive(), it.scheduled_at, it.attempt);
    settled.max_by_key(|(_, it)| order(it)).map(|(item, _)| item)
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Excused, Open, Problem, Succeeded};
    use super::*;
    use crate::trigger::MissedReason;

    /// The time that a run counts for, the time in its row, its attempt and its verdict.
    type Run = (i64, i64, u32, Verdict);

    fn record((counts_for, scheduled_at, attempt, verdict): Run) -> Record<'static> {
        let at = |seconds| DateTime::from_timestamp(seconds, 0).unwrap();
        Record { counts_for: at(counts_for), scheduled_at: at(scheduled_at), origin: None, attempt, verdict }
    }

    #[test]
    fn the_latest_scheduled_time_decides_whichever_was_requested_last() {
        let mut runs = vec![(1, 1, 1, Problem), (2, 2, 1, Problem), (1, 3, 1, Succeeded)];
        assert_eq!(latest_outcome(&runs, record), Some((2, 2, 1, Problem)));
        runs.extend([(2, 4, 1, Succeeded), (1, 5, 1, Problem)]);
        assert_eq!(latest_outcome(&runs, record), Some((2, 4, 1, Succeeded)));
    }

    #[test]
    fn a_retry_suspends_a_failure_and_a_manual_rerun_does_not() {
        let (success, failure) = ((1, 1, 1, Succeeded), (2, 2, 1, Problem));
        assert_eq!(latest_outcome(&[success, failure, (2, 2, 2, Open)], record), Some(success));
        assert_eq!(latest_outcome(&[success, failure, (2, 3, 1, Open)], record), Some(failure));
    }

    #[test]
    fn an_excused_record_neither_causes_nor_clears_a_problem() {
        let (failure, skipped) = ((1, 1, 1, Problem), (2, 2, 1, Excused));
        assert_eq!(last_ended(&[failure, (1, 1, 2, Excused), (1, 3, 1, Excused)], record), Some(failure));
        assert_eq!(last_ended(&[failure, skipped], record), Some(skipped));
        assert_eq!(latest_outcome(&[failure, skipped], record), Some(failure));
    }

    #[test]
    fn only_the_users_own_settings_excuse_a_miss() {
        let reasons = MissedReason::ALL.iter().map(|reason| reason.as_str()).chain(["a later release's reason"]);
        let excused: Vec<_> = reasons.filter(|it| Verdict::of(RunState::Missed, Some(it)) == Excused).collect();
        assert_eq!(excused, ["superseded", "paused", "blackout"]);
        assert!(MissedReason::ALL.iter().all(|reason| reason.is_failure() != excused.contains(&reason.as_str())));
    }
}
