//! Attempts after a failure, under the same lease.

use std::sync::Arc;
use std::time::Duration;

use super::assignment::Assignment;
use super::attempt::Attempted;
use super::record::Tries;
use super::stops::StopTicket;
use super::supervise::{Runner, Stop, Tenure};
use crate::events;
use crate::job::Retries;
use crate::lease::LeaseState;
use crate::store::{Ending, Retried};
use crate::trigger::{RunId, RunState};

/// What follows an attempt.
pub(super) enum Next {
    /// This one, after a pause.
    Attempt(Arc<Assignment>, Duration),
    /// Nothing.
    End,
    /// The database has not said whether the next attempt is ours, and the lease is over.
    Unknown,
}

impl Runner {
    /// Records a failure and claims the next attempt, if the job has one left, the daemon lets it, and the lease
    /// is still ours.
    pub(super) async fn next(&self, current: &Arc<Assignment>, ending: &Ending, tenure: &Tenure) -> Next {
        if ending.state != RunState::Failed
            || current.retries >= current.job.retries.most
            || *self.stop.borrow() != Stop::No
        {
            return Next::End;
        }
        let (key, run) = (current.key(tenure.token), RunId::generate());
        let pause = pause_before(&current.job.retries, current.retries + 1, fastrand::f64());
        let lease = tenure.lease.watch();
        let (mut stop, mut tries) = (self.stop.clone(), Tries::new());
        loop {
            let asked = *stop.borrow_and_update();
            let error = match self.store.retry(&key, ending, run, pause).await {
                Ok(Retried::Claimed { attempt }) => return Next::Attempt(Arc::new(current.again(run, attempt)), pause),
                Ok(Retried::Cancelled | Retried::Gone) => return Next::End,
                Err(error) => error,
            };
            // Once it may have been done, only the database can say which run is to be ended; otherwise a daemon
            // that stops ends this one.
            let has_another = tries.has_another(&error, asked) && (asked == Stop::No || tries.maybe_written());
            if !has_another || !is_held(&lease.borrow()) {
                return if tries.maybe_written() { Next::Unknown } else { Next::End };
            }
            tracing::debug!(run = %key.run, "Cannot claim the next attempt and will retry: {error}");
            tokio::select! {
                () = tokio::time::sleep(tries.pause()) => {}
                Ok(_) = stop.wait_for(|stop| *stop != asked) => {}
            }
        }
    }

    /// Waits until the next attempt is to start. If it is not to start any more: what became of it.
    pub(super) async fn pause(
        &self,
        next: &Arc<Assignment>,
        pause: Duration,
        tenure: &Tenure,
        ticket: &mut StopTicket,
    ) -> Option<Attempted> {
        events::run_retrying(next.label(Some(tenure.token)), pause);
        tokio::select! {
            biased;
            called_off = self.called_off(tenure.lease.watch(), ticket) => Some(called_off),
            // It waits as well in the tables, where any host finds it when its time comes.
            () = self.handover.quiet() => Some(Attempted::NotStarted("upgrading".to_owned())),
            () = tokio::time::sleep(pause) => None,
        }
    }
}

fn is_held(state: &LeaseState) -> bool {
    matches!(state, LeaseState::Held(deadline) if !deadline.term_at.has_passed())
}

/// The pause before this retry, the first being 1: it doubles, give or take a quarter by `chance` (0 to 1), and
/// is never more than the longest.
fn pause_before(retries: &Retries, number: u32, chance: f64) -> Duration {
    let doubled = retries.delay.checked_mul(1_u32.checked_shl(number.saturating_sub(1)).unwrap_or(u32::MAX));
    let capped = doubled.unwrap_or(retries.longest_delay).min(retries.longest_delay);
    capped.mul_f64(0.75 + chance / 2.0).min(retries.longest_delay)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_give_or_take_a_quarter_up_to_the_longest() {
        let second = Duration::from_secs(1);
        let retries = Retries { most: 100, delay: 10 * second, longest_delay: 60 * second };
        let pauses = |chance| [1, 2, 3, 4, 40, 100].map(|number| pause_before(&retries, number, chance).as_secs_f64());
        assert_eq!(pauses(0.5), [10.0, 20.0, 40.0, 60.0, 60.0, 60.0]);
        assert_eq!(pauses(0.0), [7.5, 15.0, 30.0, 45.0, 45.0, 45.0]);
        assert_eq!(pauses(1.0), [12.5, 25.0, 50.0, 60.0, 60.0, 60.0]);
    }
}
