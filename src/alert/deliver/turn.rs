//! Decides when this host takes a row of the outbox, and what follows a failed try.

use std::time::Duration;

use super::webhook::DeliveryError;
use crate::store::outbox::QueueHead;

/// How long a notification is retried. It covers a weekend.
pub(crate) const RETRY_PERIOD: Duration = Duration::from_secs(72 * 3_600);

const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(300);

/// A refused notification stops blocking its queue after this many tries, which take about ten minutes.
const MAX_REFUSALS: i64 = 15;

/// How well this host is placed to handle a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rank {
    /// No other host is better placed.
    First,
    /// The job ran on another live host, whose command may need local files.
    AfterItsHost,
    /// Another host probably handles the row, but may have different files.
    LastResort,
    /// The row belongs to another host for as long as that one is live.
    Never,
}

/// Returns how long this host must still leave the row alone.
pub(crate) fn wait_for_turn(head: &QueueHead, rank: Rank) -> Duration {
    let delay = match rank {
        Rank::AfterItsHost if head.tries == 0 => Duration::from_secs(5),
        Rank::First | Rank::AfterItsHost => Duration::ZERO,
        Rank::LastResort => Duration::from_secs(60),
        Rank::Never => return Duration::MAX,
    };
    (head.due_in + delay).saturating_sub(head.due_for)
}

/// Returns the delay after a failed try that followed `tries` others, or `None` to give up. `jitter` is from 0 to 1.
pub(crate) fn retry_delay(
    age: Duration,
    tries: i64,
    blocks_others: bool,
    error: &DeliveryError,
    jitter: f64,
) -> Option<Duration> {
    if age >= RETRY_PERIOD || error.is_refusal && blocks_others && tries + 1 >= MAX_REFUSALS {
        return None;
    }
    let growth = 1.5_f64.powi(i32::try_from(tries.clamp(0, 20)).unwrap_or_default());
    Some(FIRST_DELAY.mul_f64(growth * (0.75 + jitter / 2.0)).min(MAX_DELAY).max(error.retry_after.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::outbox::Destination;
    use crate::trigger::Target;

    const SECOND: Duration = Duration::from_secs(1);

    fn head(tries: i64) -> QueueHead {
        QueueHead {
            seq: 1,
            job: "job".to_owned(),
            target: Target::fleet(),
            destination: Destination::Command,
            event: "failure".to_owned(),
            host: None,
            tries,
            age: Duration::ZERO,
            since_try: Duration::ZERO,
            due_in: Duration::ZERO,
            due_for: Duration::ZERO,
        }
    }

    fn error() -> DeliveryError {
        DeliveryError { message: String::new(), retry_after: None, is_refusal: false }
    }

    #[test]
    fn delays_grow_to_five_minutes_and_end_after_the_retry_period() {
        let delays = [0, 1, 2, 15, i64::MAX - 1].map(|tries| retry_delay(SECOND, tries, true, &error(), 0.5).unwrap());
        assert_eq!(delays.map(|delay| delay.as_millis()), [1_000, 1_500, 2_250, 300_000, 300_000]);
        assert_eq!(retry_delay(RETRY_PERIOD, 0, false, &error(), 0.5), None);
    }

    #[test]
    fn retry_after_only_lengthens_the_delay() {
        let delay = |asked| retry_delay(SECOND, 0, false, &DeliveryError { retry_after: Some(asked), ..error() }, 0.5);
        assert_eq!([Duration::ZERO, 900 * SECOND].map(delay), [SECOND, 900 * SECOND].map(Some));
    }

    #[test]
    fn a_refused_notification_is_given_up_only_if_it_blocks_others() {
        let refusal = DeliveryError { is_refusal: true, ..error() };
        let is_retried = |tries, blocks_others| retry_delay(SECOND, tries, blocks_others, &refusal, 0.5).is_some();
        assert_eq!([is_retried(13, true), is_retried(14, true), is_retried(99, false)], [true, false, true]);
    }

    #[test]
    fn the_host_of_the_run_is_preferred_only_for_the_first_try() {
        assert_eq!(wait_for_turn(&QueueHead { due_for: 2 * SECOND, ..head(0) }, Rank::AfterItsHost), 3 * SECOND);
        assert_eq!(wait_for_turn(&QueueHead { due_in: SECOND, ..head(1) }, Rank::AfterItsHost), SECOND);
        assert_eq!(wait_for_turn(&head(1), Rank::LastResort), 60 * SECOND);
    }
}
