//! The jobs of a self-test: each is of a kind that some fault is bad for.

use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::ledger::Ledger;
use crate::job::schedule::Schedule;
use crate::lock::LeaseTiming;

/// The job with `on_crash = "rerun"`.
pub(super) const AT_LEAST_ONCE: &str = "runs-again";

/// A job that ticks each `period` seconds.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) name: &'static str,
    pub(super) period: u32,
    shell: String,
    /// More lines of its table.
    keys: &'static str,
}

/// All of them. What they do takes from a moment to a few seconds.
pub(super) fn cast(ledger: &Ledger) -> Vec<Part> {
    let work = |milliseconds| ledger.job(Duration::from_millis(milliseconds));
    let part = |name, period, shell, keys| Part { name, period, shell, keys };
    vec![
        part("short", 1, work(40), ""),
        part("short-2", 1, work(200), ""),
        part("longer-than-its-period", 1, work(2_500), ""),
        part("waits", 2, work(1_500), "overlap = \"wait\"\nwait_for = \"10s\""),
        part(AT_LEAST_ONCE, 4, work(2_000), "on_crash = \"rerun\"\nmax_reruns = 3"),
        part("shares-a-lock", 2, work(300), "lock = \"selftest\""),
        part("shares-it-too", 3, work(900), "lock = \"selftest\""),
        part("fails-once", 5, fails_once(ledger), "retries = 1\nretry_delay = \"100ms\""),
        part("leaves-children", 3, ledger.job_that_leaves_a_child(), ""),
        part("never-ends", 7, ledger.stubborn_job(), "timeout = \"3s\""),
        part("is-replaced", 3, work(4_000), "overlap = \"replace\"\nwait_for = \"10s\""),
    ]
}

fn fails_once(ledger: &Ledger) -> String {
    format!("{}; mark start; test $CRONLATCH_ATTEMPT != 1 || exit 1; mark end", ledger.prelude())
}

impl Part {
    /// Its table of the schedule file.
    pub(super) fn table(&self) -> String {
        let (Self { name, shell, keys, .. }, schedule) = (self, self.schedule());
        format!("\n[jobs.{name}]\nschedule = {schedule:?}\nshell = {shell:?}\n{keys}\n")
    }

    /// Its instants from one to before another.
    pub(super) fn instants(&self, from: DateTime<Utc>, to: DateTime<Utc>) -> Vec<DateTime<Utc>> {
        let schedule = Schedule::parse(&self.schedule(), chrono_tz::UTC).expect("the built-in schedule is valid");
        let next = |at: &DateTime<Utc>| schedule.next_after(*at);
        let all = std::iter::successors(next(&(from - TimeDelta::nanoseconds(1))), next);
        all.take_while(|at| *at < to).collect()
    }

    fn schedule(&self) -> String {
        format!("0/{} * * * * *", self.period)
    }
}

/// Short, and still long enough for a busy machine.
pub(super) fn timing() -> LeaseTiming {
    let [ttl, heartbeat, kill_grace] = [4_000, 800, 500].map(Duration::from_millis);
    LeaseTiming::new(ttl, heartbeat, kill_grace).expect("the built-in lease timing is valid")
}

/// How long after a fault nothing of it is to be felt any more: a lease.
pub(super) const AFTERMATH: TimeDelta = TimeDelta::seconds(4);

/// How long after the death of a host the locks of its runs may be taken, by whoever wants them each `period` seconds: not
/// before their TTL is over, of which up to two heartbeats were gone, and not later than two heartbeats and a second after
/// it, or the next trigger if that comes later. The lower bound applies only if the host renewed on time.
pub(super) fn takeover(period: u32) -> Range<TimeDelta> {
    let (ttl, two) = (timing().ttl().get(), 2 * timing().heartbeat());
    let [first, last] = [ttl - two, ttl + two + Duration::from_secs(u64::from(period))];
    let delta = |duration| TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX);
    delta(first)..delta(last)
}
