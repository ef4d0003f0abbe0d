//! Waits for a named condition, with a timeout.
//!
//! Tests wait for a condition instead of sleeping. The pauses between polls are the only sleeps in the suite.

use std::fmt::Display;
use std::future::Future;
use std::panic::Location;
use std::time::{Duration, Instant};

/// The default timeout, long enough for a loaded two-core machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The shortest and longest pause between two polls.
const PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// Waits until `holds` returns true.
///
/// Panics with `what` after `within`.
#[track_caller]
pub fn eventually(what: impl Display, within: Duration, mut holds: impl FnMut() -> bool) {
    eventually_some(what, within, || holds().then_some(()));
}

/// Waits until `probe` returns a value.
///
/// Panics with `what` after `within`.
#[track_caller]
pub fn eventually_some<T>(what: impl Display, within: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + within;
    loop {
        let polled_at = Instant::now();
        // Probe before checking the deadline, so that a late poll can still succeed.
        if let Some(value) = probe() {
            return value;
        }
        assert!(Instant::now() < until, "timed out after {within:?}: {what}");
        pause(polled_at.elapsed());
    }
}

/// Waits until the async `holds` returns true. The timeout does not interrupt a call.
///
/// Panics with `what` after `within`.
#[track_caller]
pub fn eventually_async(
    what: impl Display,
    within: Duration,
    mut holds: impl AsyncFnMut() -> bool,
) -> impl Future<Output = ()> {
    eventually_some_async(what, within, async move || holds().await.then_some(()))
}

/// Waits until the async `probe` returns a value. The timeout does not interrupt a call.
///
/// Panics with `what` after `within`.
#[track_caller]
pub fn eventually_some_async<T>(
    what: impl Display,
    within: Duration,
    mut probe: impl AsyncFnMut() -> Option<T>,
) -> impl Future<Output = T> {
    let caller = Location::caller();
    async move {
        let until = Instant::now() + within;
        loop {
            if let Some(value) = probe().await {
                return value;
            }
            assert!(Instant::now() < until, "timed out after {within:?} at {caller}: {what}");
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Asserts that `holds` stays true for all of `span`. Use it to check that something does *not* happen.
#[track_caller]
pub fn stays(what: impl Display, span: Duration, mut holds: impl FnMut() -> bool) {
    let until = Instant::now() + span;
    while Instant::now() < until {
        let polled_at = Instant::now();
        assert!(holds(), "did not stay true for {span:?}: {what}");
        pause(polled_at.elapsed());
    }
}

/// Expensive probes are polled less often, so that tests waiting in parallel leave the CPU to their daemons.
#[expect(clippy::disallowed_methods, reason = "the pause between two looks at a state that is waited for")]
fn pause(probe_time: Duration) {
    std::thread::sleep((30 * probe_time).clamp(PAUSE, LONGEST_PAUSE));
}
