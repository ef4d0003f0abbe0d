//! The jobs and lease timing of a self-test. Each job is vulnerable to some kind of fault.

use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::ledger::Ledger;
use crate::job::Tz;
use crate::job::schedule::Schedule;
use crate::lock::LeaseTiming;

/// The job with `on_crash = "rerun"`.
pub(super) const AT_LEAST_ONCE: &str = "runs-again";

/// The lock that has several slots. Three jobs that are due together share it.
pub(super) const COUNTED_LOCK: &str = "counted";

/// Returns how many holders a lock of the workload allows.
pub(super) fn slots_of(lock: &str) -> u32 {
    if lock == COUNTED_LOCK { 2 } else { 1 }
}

/// A job that is scheduled every `period` seconds.
#[derive(Clone, Debug)]
pub(super) struct TestJob {
    pub(super) name: &'static str,
    pub(super) period: u32,
    shell: String,
    /// Additional lines for the job's TOML table.
    extra_keys: String,
}

pub(super) fn test_jobs(ledger: &Ledger) -> Vec<TestJob> {
    let work = |milliseconds| ledger.job(Duration::from_millis(milliseconds));
    let job = |name, period, shell, keys: &str| TestJob { name, period, shell, extra_keys: keys.to_owned() };
    let counted = format!("lock = {COUNTED_LOCK:?}");
    let counted_waiter = format!("{counted}\noverlap = \"wait\"\nwait_for = \"3s\"");
    let fails_once = format!("{}; mark start; test $CRONLATCH_ATTEMPT != 1 || exit 1; mark end", ledger.prelude());
    vec![
        job("short", 1, work(40), ""),
        job("short-2", 1, work(200), ""),
        job("longer-than-its-period", 1, work(2_500), ""),
        job("waits", 2, work(1_500), "overlap = \"wait\"\nwait_for = \"10s\""),
        job(AT_LEAST_ONCE, 4, work(2_000), "on_crash = \"rerun\"\nmax_reruns = 3"),
        job("shares-a-lock", 2, work(300), "lock = \"selftest\""),
        job("shares-it-too", 3, work(900), "lock = \"selftest\""),
        job("fails-once", 5, fails_once, "retries = 1\nretry_delay = \"100ms\""),
        job("leaves-children", 3, ledger.job_that_leaves_a_child(), ""),
        job("never-ends", 7, ledger.stubborn_job(), "timeout = \"3s\""),
        job("is-replaced", 3, work(4_000), "overlap = \"replace\"\nwait_for = \"10s\""),
        job("takes-a-slot", 2, work(400), &counted),
        job("waits-for-a-slot", 2, work(300), &counted_waiter),
        job("waits-for-a-slot-too", 2, work(200), &counted_waiter),
    ]
}

impl TestJob {
    pub(super) fn to_toml(&self) -> String {
        let (Self { name, shell, extra_keys, .. }, schedule) = (self, self.schedule());
        format!("\n[jobs.{name}]\nschedule = {schedule:?}\nshell = {shell:?}\n{extra_keys}\n")
    }

    /// Returns the scheduled times in `from..to`.
    pub(super) fn scheduled_times(&self, from: DateTime<Utc>, to: DateTime<Utc>) -> Vec<DateTime<Utc>> {
        let schedule = Schedule::parse(&self.schedule(), Tz::UTC).expect("the built-in schedule is valid");
        let next = |at: &DateTime<Utc>| schedule.next_after(*at);
        let all = std::iter::successors(next(&(from - TimeDelta::nanoseconds(1))), next);
        all.take_while(|at| *at < to).collect()
    }

    fn schedule(&self) -> String {
        format!("0/{} * * * * *", self.period)
    }
}

/// Returns the timing of all locks in a self-test. It is short, but long enough for a busy machine.
pub fn lease_timing() -> LeaseTiming {
    let [ttl, heartbeat, kill_grace] = [4_000, 800, 500].map(Duration::from_millis);
    LeaseTiming::new(ttl, heartbeat, kill_grace).expect("the built-in lease timing is valid")
}

/// How long a fault can still have effects after it ends: one lease TTL.
pub(super) const FAULT_RECOVERY_TIME: TimeDelta = TimeDelta::seconds(4);

/// Returns the allowed delay between a host's death and the takeover of a lock that is requested every `period`
/// seconds.
///
/// The earliest is the TTL minus two heartbeat intervals, which applies only if the host renewed on time. The latest is
/// the TTL plus two heartbeat intervals and one period.
pub(super) fn takeover_bounds(period: u32) -> Range<TimeDelta> {
    let (ttl, two_heartbeats) = (lease_timing().ttl().get(), 2 * lease_timing().heartbeat());
    let [first, last] = [ttl - two_heartbeats, ttl + two_heartbeats + Duration::from_secs(u64::from(period))];
    let delta = |duration| TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
    delta(first)..delta(last)
}
