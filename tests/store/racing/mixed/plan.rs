//! Chooses the actions of a round.

use std::time::Duration;

use chrono::{DateTime, SubsecRound, Utc};
use cronlatch::store::{WaitingRun, WhenHeld};
use fastrand::Rng;

use super::HOSTS;
use super::action::{Action, Due, JobLock};
use super::journal::{Journal, Lease};
use crate::store::fixtures::{MILLISECOND, WEEK};

/// The hosts disagree about the lock of `moved`. The jobs `shared-N` have one lock with [`SLOTS`].
pub const JOBS: [&str; 7] = ["own", "moved", "shared-1", "shared-2", "shared-3", "plain-1", "plain-2"];
pub const SLOTS: u32 = 2;

/// The jobs that compete in one round.
const RIVALS: [&[&str]; 3] = [&["own"], &["moved"], &["shared-1", "shared-2", "shared-3"]];

/// These fill the batches. They never wait and are never paused, so that a batch can often grant them together.
const PLAIN: [&str; 2] = ["plain-1", "plain-2"];

pub struct Round {
    pub expiring: Option<Lease>,
    /// At most one for each host.
    pub actions: Vec<Action>,
}

struct Planner<'a> {
    random: &'a mut Rng,
    journal: &'a Journal,
    rivals: &'static [&'static str],
    now: DateTime<Utc>,
    round: Round,
}

pub fn job_named(name: &str) -> &'static str {
    JOBS.into_iter().find(|job| *job == name).unwrap()
}

impl Round {
    pub fn plan(random: &mut Rng, journal: &Journal, waiting: &[WaitingRun]) -> Self {
        let (rivals, now) = (random.choice(RIVALS).unwrap(), Utc::now().trunc_subsecs(3));
        let mut planner = Planner { random, journal, rivals, now, round: Self { expiring: None, actions: Vec::new() } };
        planner.claims();
        planner.active_runs();
        planner.waiting_runs(waiting);
        planner.pauses_and_pruning(waiting);
        let mut round = planner.round;
        random.shuffle(&mut round.actions);
        round.actions.truncate(HOSTS);
        round
    }
}

impl Planner<'_> {
    fn chance(&mut self, percent: u8) -> bool {
        self.random.u8(..100) < percent
    }

    fn maybe(&mut self, percent: u8, action: Action) {
        if self.chance(percent) {
            self.round.actions.push(action);
        }
    }

    fn lock(&mut self, job: &'static str) -> JobLock {
        let (name, slots) = match job {
            "moved" if self.random.bool() => ("former".to_owned(), 1),
            _ if job.starts_with("shared") => ("shared".to_owned(), SLOTS),
            _ => (format!("job:{job}"), 1),
        };
        JobLock { job, name, slots }
    }

    /// One of two new triggers, or an earlier one, whose run may be pruned.
    fn due(&mut self, job: &'static str) -> Due {
        let earlier = self.random.choice(self.journal.claimed_times(job).into_iter().rev().take(8));
        let at = earlier.filter(|_| self.chance(20)).unwrap_or(self.now - self.random.u32(..2) * MILLISECOND);
        let waits = !PLAIN.contains(&job) && self.chance(35);
        Due { lock: self.lock(job), at, when_held: if waits { WhenHeld::Wait(WEEK) } else { WhenHeld::Skip } }
    }

    fn claims(&mut self) {
        for job in self.rivals.iter().cycle().take(3) {
            let mut triggers = vec![self.due(job)];
            if self.chance(30) {
                triggers.extend(PLAIN.map(|job| self.due(job)));
                self.random.shuffle(&mut triggers);
            }
            self.maybe(75, Action::Claim(triggers));
        }
    }

    fn active_runs(&mut self) {
        let (mut batch, mut others): (Vec<_>, Vec<_>) =
            self.journal.leases().into_iter().partition(|lease| PLAIN.contains(&lease.job));
        others.retain(|lease| self.rivals.contains(&lease.job));
        for lease in others {
            let was_shortened = self.journal.was_shortened(lease.key.run);
            let expires = !was_shortened && self.round.expiring.is_none() && self.chance(50);
            if expires {
                self.round.expiring = Some(lease.clone());
                self.maybe(50, Action::Renew(lease.clone()));
            }
            if expires || was_shortened {
                self.maybe(70, Action::Recover);
                self.maybe(40, Action::Recover);
            }
            self.maybe(25, Action::Cancel(lease.job, lease.key.run));
            if self.chance(30) {
                batch.push(lease);
            } else {
                self.maybe(if expires { 30 } else { 70 }, Action::Finish(vec![lease]));
            }
        }
        if !batch.is_empty() {
            self.maybe(80, Action::Finish(batch));
        }
    }

    fn waiting_runs(&mut self, waiting: &[WaitingRun]) {
        for run in waiting {
            let job = job_named(run.trigger.job.as_str());
            if self.rivals.contains(&job) {
                for percent in [80, 30] {
                    let lock = self.lock(job);
                    self.maybe(percent, Action::Take(lock, run.run));
                }
                self.maybe(40, Action::Cancel(job, run.run));
            }
        }
    }

    /// A job gets at most one pause or resume in a round, so their order is known.
    fn pauses_and_pruning(&mut self, waiting: &[WaitingRun]) {
        for job in self.rivals {
            if self.journal.is_paused(job) {
                self.maybe(80, Action::Resume(job));
            } else {
                let has_waiter = waiting.iter().any(|run| run.trigger.job.as_str() == *job);
                self.maybe(if has_waiter { 30 } else { 12 }, Action::Pause(job));
            }
        }
        // Pruning by age, or only by count.
        let keep = if self.random.bool() { Duration::ZERO } else { WEEK };
        self.maybe(12, Action::Prune { keep });
    }
}
