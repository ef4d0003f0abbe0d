//! Decides from a job's history whether a result requires a notification.

use crate::store::{NotifiedState, TriggerOutcome};
use crate::trigger::RunState;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notification {
    /// `in_a_row` consecutive failures, including this one.
    Failure { in_a_row: u64 },
    /// A success `after` that many consecutive failures.
    Recovery { after: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Send this, once the notification lease is available.
    Send(Notification),
    /// The decision depends on a notification that another host is still delivering.
    CheckAgain,
    Nothing,
}

impl Notification {
    /// Returns the state to record after a successful delivery.
    pub(super) fn delivered(self, history: &TriggerOutcome) -> NotifiedState {
        NotifiedState { through: Some(history.ended_at), recovery_due: matches!(self, Self::Failure { .. }) }
    }
}

/// A series of failures is reported once, by the first failure that finds it unreported and at least `threshold` long.
/// A success is reported only after a series that was reported.
pub(super) fn decide(history: &TriggerOutcome, threshold: u32) -> Decision {
    let TriggerOutcome { failures, last_success, told: delivered, .. } = *history;
    if history.state == RunState::Succeeded {
        return match delivered.recovery_due && delivered.through < Some(history.ended_at) {
            true => Decision::Send(Notification::Recovery { after: failures }),
            // Another host may be reporting the failure from which this run recovers.
            false if history.is_being_told => Decision::CheckAgain,
            false => Decision::Nothing,
        };
    }
    // `None` means never and compares less than any time.
    let was_reported = delivered.through > last_success;
    match failures >= u64::from(threshold) && !was_reported {
        true => Decision::Send(Notification::Failure { in_a_row: failures }),
        false => Decision::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use chrono::{DateTime, TimeDelta, Utc};

    use super::*;

    fn notification(history: &TriggerOutcome, threshold: u32) -> Option<Notification> {
        match decide(history, threshold) {
            Decision::Send(notification) => Some(notification),
            Decision::CheckAgain | Decision::Nothing => None,
        }
    }

    fn minute(minute: usize) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::minutes(i64::try_from(minute).unwrap())
    }

    /// Returns the notification for each result, one per minute: `S` is a success and `F` a failure. Delivery fails in
    /// the minutes listed in `failing`.
    fn simulate(results: &str, threshold: u32, failing: &[usize]) -> String {
        let failing: BTreeSet<_> = failing.iter().copied().collect();
        let mut told = NotifiedState::default();
        let (mut failures, mut since_reported) = (0, 0);
        let mut last_success = None;
        let mut at = |(number, end): (usize, char)| {
            let succeeded = end == 'S';
            (failures, since_reported) =
                if succeeded { (failures, since_reported) } else { (failures + 1, since_reported + 1) };
            let history = TriggerOutcome {
                run: None,
                state: if succeeded { RunState::Succeeded } else { RunState::Failed },
                ended_at: minute(number),
                failures: if succeeded { since_reported } else { failures },
                last_success,
                told,
                is_being_told: false,
            };
            let notification = notification(&history, threshold);
            if let Some(notification) = notification.filter(|_| !failing.contains(&number)) {
                told = notification.delivered(&history);
            }
            if succeeded {
                (failures, last_success) = (0, Some(minute(number)));
                since_reported = if told.recovery_due { since_reported } else { 0 };
            }
            match notification {
                None => ".".to_owned(),
                Some(Notification::Failure { in_a_row }) => format!("F{in_a_row}"),
                Some(Notification::Recovery { after }) => format!("R{after}"),
            }
        };
        results.chars().enumerate().map(&mut at).collect()
    }

    #[test]
    fn a_series_is_reported_once_and_a_recovery_only_after_it() {
        assert_eq!(simulate("SFFSSF", 1, &[]), ".F1.R2.F1");
        assert_eq!(simulate("FSFFFS", 2, &[]), "...F2.R3");
        assert_eq!(simulate("FFS", 3, &[]), "...");
    }

    #[test]
    fn a_failed_delivery_is_retried_at_the_next_result() {
        assert_eq!(simulate("FFFS", 1, &[0]), "F1F2.R3");
        assert_eq!(simulate("FFFS", 2, &[1, 2]), ".F2F3.", "no failure was reported");
        assert_eq!(simulate("FSSS", 1, &[1]), "F1R1R1.");
        assert_eq!(simulate("FSFS", 1, &[1]), "F1R1F1R2", "a new series is reported separately");
    }

    fn history(
        state: RunState,
        ended: usize,
        last_success: Option<usize>,
        told: Option<(usize, bool)>,
    ) -> TriggerOutcome {
        let told = told.map(|(through, recovery_due)| NotifiedState { through: Some(minute(through)), recovery_due });
        TriggerOutcome {
            run: None,
            state,
            ended_at: minute(ended),
            failures: 4,
            last_success: last_success.map(minute),
            told: told.unwrap_or_default(),
            is_being_told: false,
        }
    }

    #[test]
    fn a_late_event_does_not_repeat_or_contradict_a_newer_notification() {
        let failure = |told| notification(&history(RunState::Failed, 3, Some(1), told), 1);
        assert_eq!(failure(Some((5, true))), None, "a later failure was reported");
        assert_eq!(failure(Some((4, false))), None, "a later success was reported");
        assert_eq!(
            failure(Some((1, false))),
            Some(Notification::Failure { in_a_row: 4 }),
            "the success before was reported"
        );
        let success = |told| notification(&history(RunState::Succeeded, 3, Some(1), told), 1);
        assert_eq!(success(Some((5, true))), None, "a later failure was reported");
        assert_eq!(success(Some((2, true))), Some(Notification::Recovery { after: 4 }));
        assert_eq!(success(Some((2, false))), None);
        assert_eq!(success(None), None);
    }

    #[test]
    fn a_success_waits_for_a_delivery_in_progress() {
        let in_delivery = |state| TriggerOutcome { is_being_told: true, ..history(state, 3, Some(1), None) };
        assert_eq!(decide(&in_delivery(RunState::Succeeded), 1), Decision::CheckAgain);
        assert_eq!(decide(&in_delivery(RunState::Failed), 5), Decision::Nothing);
        // A failure waits for the other host when it takes the lease.
        assert_eq!(decide(&in_delivery(RunState::Failed), 1), Decision::Send(Notification::Failure { in_a_row: 4 }));
    }
}
