//! The waiting policy: which runs are owed, and how long a run waits for a host and for its lock. Pure.
//!
//! A *perishable* run loses its value with time, so the job's settings limit its wait and only one such run of a job
//! waits. An *owed* run is never skipped. `docs/internals/run-rules.md` has the rules.
//!
//! The daemon applies [`WaitPolicy::wait`] to the runs that it creates. For those that the store creates or requeues, it
//! registers the [`WaitPolicy`], which each backend applies in one place when a run begins to wait.

use std::time::Duration;

use crate::job::{CatchUp, Job, Overlap};
use crate::trigger::ManualDetails;

/// The shortest time for which an owed run waits. Also the default in `cronlatch_policy`.
pub(crate) const OWED_WAIT: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Why the daemon creates a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The schedule or `cronlatch trigger`.
    Trigger,
    CatchUp,
    /// `cronlatch rerun`.
    Rerun,
}

impl Cause {
    pub(crate) fn of_request(details: &ManualDetails) -> Self {
        if details.rerun_of.is_some() { Self::Rerun } else { Self::Trigger }
    }
}

/// How one run waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Wait {
    pub is_owed: bool,
    pub for_host: Duration,
    pub for_lock: Overlap,
}

/// How the runs of one job wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WaitPolicy {
    start_deadline: Duration,
    overlap: Overlap,
    /// How many late runs may wait before on-time triggers no longer queue behind them. 0 unless `catch_up = "all"`.
    pub max_backlog: u32,
}

impl WaitPolicy {
    /// Waits for as long as it takes.
    pub(crate) const PATIENT: Self =
        Self { start_deadline: Duration::MAX, overlap: Overlap::Wait(Duration::MAX), max_backlog: 0 };

    pub(crate) fn of(job: &Job) -> Self {
        let max_backlog = match job.catch_up {
            CatchUp::All { max_runs, .. } => max_runs,
            CatchUp::Latest | CatchUp::None => 0,
        };
        Self { start_deadline: job.start_deadline, overlap: job.overlap, max_backlog }
    }

    pub(crate) fn wait(self, cause: Cause) -> Wait {
        let is_owed = match cause {
            Cause::Trigger => false,
            Cause::CatchUp => self.max_backlog > 0,
            Cause::Rerun => true,
        };
        if is_owed {
            Wait { is_owed, for_host: self.owed_wait(), for_lock: Overlap::Wait(self.owed_wait()) }
        } else {
            Wait { is_owed, for_host: self.start_deadline, for_lock: self.overlap }
        }
    }

    /// How long an owed run waits, for a host and its lock together.
    pub(crate) fn owed_wait(self) -> Duration {
        self.lock_wait().unwrap_or_default().max(OWED_WAIT)
    }

    /// How long a perishable run that was already waiting for a host then waits for its lock. With `None`, it keeps its
    /// deadline.
    pub(crate) fn lock_wait(self) -> Option<Duration> {
        match self.overlap {
            Overlap::Skip => None,
            Overlap::Wait(wait_for) | Overlap::Replace(wait_for) => Some(wait_for),
        }
    }

    /// Whether a trigger that finds its lock held is skipped in every case. Behind a backlog, it would be owed.
    pub(crate) fn always_skips(self) -> bool {
        self.overlap == Overlap::Skip && self.max_backlog == 0
    }

    /// Whether the newest perishable run displaces older ones, instead of being skipped.
    pub(crate) fn replaces(self) -> bool {
        matches!(self.overlap, Overlap::Replace(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn policy(overlap: Overlap, max_backlog: u32) -> WaitPolicy {
        WaitPolicy { start_deadline: MINUTE, overlap, max_backlog }
    }

    #[test]
    fn a_perishable_run_follows_the_settings_of_its_job() {
        for overlap in [Overlap::Skip, Overlap::Wait(5 * MINUTE), Overlap::Replace(5 * MINUTE)] {
            let expected = Wait { is_owed: false, for_host: MINUTE, for_lock: overlap };
            assert_eq!(policy(overlap, 10).wait(Cause::Trigger), expected);
            assert_eq!(policy(overlap, 0).wait(Cause::CatchUp), expected);
        }
    }

    #[test]
    fn an_owed_run_waits_for_seven_days_or_a_longer_wait_for() {
        let long = 2 * OWED_WAIT;
        for (overlap, time) in
            [(Overlap::Skip, OWED_WAIT), (Overlap::Replace(MINUTE), OWED_WAIT), (Overlap::Wait(long), long)]
        {
            let expected = Wait { is_owed: true, for_host: time, for_lock: Overlap::Wait(time) };
            assert_eq!(policy(overlap, 0).wait(Cause::Rerun), expected);
            assert_eq!(policy(overlap, 10).wait(Cause::CatchUp), expected);
        }
    }
}
