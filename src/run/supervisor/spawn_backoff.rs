//! Suspends claiming while this host is out of processes, file descriptors or memory.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::clock::{Backoff, BootInstant};

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// A delay that grows while spawns fail for lack of resources. The daemon checks it before it claims a run, so that
/// the run goes to another host or starts later. Clones share the delay.
#[derive(Clone, Debug, Default)]
pub struct SpawnBackoff {
    /// The end of the current delay and the source of the next one. `None` after a successful spawn.
    state: Arc<Mutex<Option<(BootInstant, Backoff)>>>,
}

impl SpawnBackoff {
    /// Returns the time until runs may be started again, or zero if they may start now.
    pub fn remaining(&self) -> Duration {
        self.state.lock().map_or(Duration::ZERO, |(until, _)| until.remaining())
    }

    /// Waits until runs may be started. Cancel safe.
    pub async fn wait(&self) {
        while let remaining = self.remaining()
            && !remaining.is_zero()
        {
            tokio::time::sleep(remaining).await;
        }
    }

    /// Starts the next delay. Failures during a delay are ignored, so that concurrent spawns count once.
    pub(super) fn record_failure(&self) {
        let mut state = self.state.lock();
        let mut backoff = match *state {
            Some((until, _)) if !until.has_passed() => return,
            Some((_, backoff)) => backoff,
            None => BACKOFF,
        };
        let until = BootInstant::now() + backoff.next_delay();
        *state = Some((until, backoff));
    }

    pub(super) fn record_success(&self) {
        *self.state.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_delay_doubles_up_to_the_maximum_and_a_successful_spawn_resets_it() {
        let backoff = SpawnBackoff::default();
        assert!(backoff.remaining().is_zero());
        for seconds in [1, 2, 4, 8, 16, 30, 30] {
            // Concurrent failures count once.
            backoff.record_failure();
            backoff.record_failure();
            assert_eq!(backoff.remaining(), Duration::from_secs(seconds));
            backoff.wait().await;
        }
        backoff.record_failure();
        backoff.record_success();
        assert!(backoff.remaining().is_zero());
    }
}
