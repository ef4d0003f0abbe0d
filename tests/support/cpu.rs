//! Limits on CPU time that mean the same amount of work on every machine.
//!
//! A limit is given for the machine of `docs/internals/benchmarks.md`. It is scaled by the time that a fixed reference
//! input takes in the same run. Wall-clock time plays no part, so neither does the load.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::hint::black_box;
use std::sync::LazyLock;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The CPU time of [`reference_work`] in an unoptimized build on the machine that limits are given for.
pub const REFERENCE_TIME: Duration = Duration::from_millis(20);

/// Formats, splits and indexes text, as the parsers do. It uses no product code, whose regressions would raise the limits.
pub fn reference_work() {
    let text: String = (0..black_box(8_000_u32)).map(|n| format!("key{} = {n}\n", n * 7_919 % 1_000)).collect();
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    for word in text.split_whitespace() {
        *counts.entry(word.to_owned()).or_default() += 1;
    }
    black_box(counts);
}

/// Returns the result of `work` and the CPU time that it took on this thread.
pub fn measure<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let before = clock_gettime(ClockId::ThreadCPUTime);
    let result = work();
    (result, Duration::try_from(clock_gettime(ClockId::ThreadCPUTime) - before).expect("CPU time only increases"))
}

/// Panics if the CPU time `took` exceeds `limit`, scaled to this machine.
#[track_caller]
pub fn assert_within(what: impl Display, took: Duration, limit: Duration) {
    static FIRST: LazyLock<f64> = LazyLock::new(slowness);
    if took >= limit.mul_f64(*FIRST) {
        // The speed of a shared or throttled CPU varies, so a failure needs a reference from the same moment.
        let scaled = limit.mul_f64(slowness());
        assert!(took < scaled, "took {took:?} of CPU time, but the limit on this machine is {scaled:?}: {what}");
    }
}

/// Returns the result of `work`. Panics if its CPU time on this thread exceeds `limit`, scaled to this machine.
#[track_caller]
pub fn within<T>(limit: Duration, work: impl FnOnce() -> T) -> T {
    let (result, took) = measure(work);
    assert_within("the work on this thread", took, limit);
    result
}

/// Returns how many times slower than the reference machine this one is now.
fn slowness() -> f64 {
    const ROUNDS: u32 = 4;
    let ((), took) = measure(|| (0..ROUNDS).for_each(|_| reference_work()));
    took.div_duration_f64(ROUNDS * REFERENCE_TIME)
}
