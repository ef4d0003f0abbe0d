use std::collections::HashSet;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

use super::suspended::Suspended;
use crate::clock::BootInstant;

/// The pause between two walks that meet the same processes: what is killed is gone in far less, and what can't be
/// killed costs no more than one walk a second.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The killing of a tree, walk after walk, until nobody is left of it.
///
/// A process that forks and ends faster than it is looked at is only met by walks that follow each other closely, so
/// they pause only while nothing changes. As long as something does, half of the time is the tree's: those who are
/// killed need it to die.
#[derive(Debug)]
pub(super) struct Killing {
    since: BootInstant,
    again_at: BootInstant,
    pause: Duration,
    /// Whom the last walk met.
    met: HashSet<i32>,
    /// How long that took.
    took: Duration,
}

impl Killing {
    /// The first walk is due.
    pub(super) fn new() -> Self {
        let now = BootInstant::now();
        Self { since: now, again_at: now, pause: FIRST_PAUSE, met: HashSet::new(), took: Duration::ZERO }
    }

    /// When the first walk was due.
    pub(super) fn since(&self) -> BootInstant {
        self.since
    }

    /// When the next one is.
    pub(super) fn again_at(&self) -> BootInstant {
        self.again_at
    }

    /// Somebody of the tree has ended: who has been left by it may be new.
    pub(super) fn somebody_ended(&mut self) {
        self.pause = FIRST_PAUSE;
        self.again_at = self.again_at.min(BootInstant::now() + self.took);
    }

    /// Kills every descendant of this process but those below `spared`.
    pub(super) fn walk(&mut self, spared: &HashSet<Pid>) {
        let began = Instant::now();
        let met = Suspended::all_except(spared).signal(Signal::KILL).pids;
        self.walked(met, began.elapsed());
    }

    fn walked(&mut self, met: HashSet<i32>, took: Duration) {
        let is_unchanged = met == self.met;
        let pause = if is_unchanged { self.pause } else { Duration::ZERO };
        self.pause = if is_unchanged { (self.pause * 2).min(LONGEST_PAUSE) } else { FIRST_PAUSE };
        (self.met, self.took) = (met, took);
        self.again_at = BootInstant::now() + pause.max(took);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUICK: Duration = Duration::from_micros(100);

    fn walk(killing: &mut Killing, met: &[i32]) -> Duration {
        killing.walked(met.iter().copied().collect(), QUICK);
        killing.again_at().remaining()
    }

    #[test]
    fn while_others_are_met_each_time_one_walk_follows_the_other() {
        let mut killing = Killing::new();
        assert!((1..1_000).all(|pid| walk(&mut killing, &[pid, pid + 1]) <= QUICK));
    }

    #[test]
    fn who_can_not_be_killed_costs_a_walk_a_second() {
        let mut killing = Killing::new();
        let pauses: Vec<_> = (0..12).map(|_| walk(&mut killing, &[7, 8])).collect();
        assert!(pauses[1] <= FIRST_PAUSE && pauses[3] > 2 * FIRST_PAUSE, "{pauses:?}");
        assert!(pauses[11] <= LONGEST_PAUSE && pauses[11] > LONGEST_PAUSE / 2, "{pauses:?}");
        assert!(walk(&mut killing, &[7, 9]) <= QUICK, "somebody is new");
    }

    #[test]
    fn whoever_ends_brings_the_next_walk_forward() {
        let mut killing = Killing::new();
        for _ in 0..12 {
            walk(&mut killing, &[7, 8]);
        }
        killing.somebody_ended();
        assert!(killing.again_at().remaining() <= QUICK);
        assert!(walk(&mut killing, &[7, 8]) <= FIRST_PAUSE);
    }
}
