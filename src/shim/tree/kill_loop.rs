//! Paces the repeated passes that kill a process tree.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

use super::suspended::Suspended;
use crate::clock::{Backoff, BootInstant};

/// The pause between passes that find the same processes. A killed process normally exits well within the first pause,
/// and an unkillable one costs at most one pass per second.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// Kills a process tree in repeated passes.
///
/// A process that keeps forking and exiting is caught only by passes in quick succession, so the pause grows only while
/// nothing changes. It is never shorter than the last pass, which leaves the killed processes half of the time to exit.
#[derive(Debug)]
pub(in crate::shim) struct KillLoop {
    started_at: BootInstant,
    next_pass_at: BootInstant,
    backoff: Backoff,
    last_pids: HashSet<i32>,
    last_duration: Duration,
}

impl KillLoop {
    /// The first pass is due immediately.
    pub(in crate::shim) fn new() -> Self {
        let now = BootInstant::now();
        let backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        Self { started_at: now, next_pass_at: now, backoff, last_pids: HashSet::new(), last_duration: Duration::ZERO }
    }

    pub(in crate::shim) fn started_at(&self) -> BootInstant {
        self.started_at
    }

    pub(in crate::shim) fn next_pass_at(&self) -> BootInstant {
        self.next_pass_at
    }

    /// Brings the next pass forward, because a process that exited may have left new orphans.
    pub(in crate::shim) fn on_process_exit(&mut self) {
        self.backoff.reset();
        self.next_pass_at = self.next_pass_at.min(BootInstant::now() + self.last_duration);
    }

    /// Makes one pass, which spares the children in `spared` and their descendants.
    pub(in crate::shim) fn kill_all_except(&mut self, spared: &HashSet<Pid>) {
        let start = Instant::now();
        let pids = Suspended::all_except(spared).signal(Signal::KILL).pids;
        self.schedule_next_pass(pids, start.elapsed());
    }

    fn schedule_next_pass(&mut self, pids: HashSet<i32>, duration: Duration) {
        let pause = if pids == self.last_pids {
            self.backoff.next_delay()
        } else {
            self.backoff.reset();
            Duration::ZERO
        };
        (self.last_pids, self.last_duration) = (pids, duration);
        self.next_pass_at = BootInstant::now() + pause.max(duration);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUICK: Duration = Duration::from_micros(100);

    fn pass(kill_loop: &mut KillLoop, last_pids: &[i32]) -> Duration {
        kill_loop.schedule_next_pass(last_pids.iter().copied().collect(), QUICK);
        kill_loop.next_pass_at().remaining()
    }

    #[test]
    fn passes_do_not_pause_while_the_tree_changes() {
        let mut kill_loop = KillLoop::new();
        assert!((1..1_000).all(|pid| pass(&mut kill_loop, &[pid, pid + 1]) <= QUICK));
    }

    #[test]
    fn unkillable_processes_cost_one_pass_per_second() {
        let mut kill_loop = KillLoop::new();
        let pauses: Vec<_> = (0..12).map(|_| pass(&mut kill_loop, &[7, 8])).collect();
        assert!(pauses[1] <= FIRST_PAUSE && pauses[3] > 2 * FIRST_PAUSE, "{pauses:?}");
        assert!(pauses[11] <= MAX_PAUSE && pauses[11] > MAX_PAUSE / 2, "{pauses:?}");
        assert!(pass(&mut kill_loop, &[7, 9]) <= QUICK, "a new process resets the pause");
    }

    #[test]
    fn an_exit_brings_the_next_pass_forward() {
        let mut kill_loop = KillLoop::new();
        for _ in 0..12 {
            pass(&mut kill_loop, &[7, 8]);
        }
        kill_loop.on_process_exit();
        assert!(kill_loop.next_pass_at().remaining() <= QUICK);
        assert!(pass(&mut kill_loop, &[7, 8]) <= FIRST_PAUSE);
    }
}
