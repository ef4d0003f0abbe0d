//! Thousands of runs, shutdowns at any moment and failing jobs leak no resources and do not affect other jobs.

use std::time::Duration;

use chrono::Utc;
use rustix::process::Signal;

use crate::daemon::accounting::unexpected_runs;
use crate::daemon::jobs::short;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::ledger::Mark;
use crate::support::length::is_long;
use crate::support::machine::resource_usage;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs PostgreSQL"]
fn two_thousand_runs_leak_no_zombies_descriptors_or_memory() {
    const JOBS: usize = 60;
    const RUNS: usize = 2_000;
    /// Up to 64 idle shims are kept for reuse, each with a channel and a process descriptor.
    const FREE_SHIMS: usize = 2 * 64 + 8;
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let mut schedule = Schedule::new(&fleet, &database).timing(20_000, 4_000, 2_000);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), EVERY_SECOND, "echo $CRONLATCH_JOB", &[]);
    }
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let ended =
        || -> usize { database.query("SELECT count(*)::text FROM runs WHERE state = 'succeeded'")[0].parse().unwrap() };
    // Warm up until one-time allocations are done, including those for peak concurrency. Measured: 21.9 MB after 1,500
    // runs and 22.2 MB after 9,000.
    eventually("the first runs have ended", 2 * WAIT_TIMEOUT, || ended() >= 1_000);
    let pid = fleet["a"].pid();
    let first = resource_usage(pid);
    // A new concurrency peak, for example after a machine stall, grows memory once. A leak grows it in every round.
    let grows = |_| {
        let before = resource_usage(pid);
        let target = ended() + RUNS;
        eventually("2,000 more have ended", 6 * WAIT_TIMEOUT, || ended() >= target);
        // Active runs hold descriptors, so wait for a moment without any.
        let mut after = resource_usage(pid);
        eventually("no zombies or extra descriptors remain", WAIT_TIMEOUT, || {
            after = resource_usage(pid);
            after.zombies == 0 && after.descriptors <= first.descriptors + FREE_SHIMS
        });
        after.memory_kib > before.memory_kib + 5 * 1_024
    };
    assert!(!(0..3).all(grows), "from {first:?} to {:?}", resource_usage(pid));
    fleet.drain(WAIT_TIMEOUT);
}

#[test]
fn sigterm_at_any_moment_leaves_no_held_lock_and_no_late_start() {
    let rounds = if is_long() { 500 } else { 12 };
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let line = short(&fleet);
    let mut schedule = Schedule::new(&fleet, &database);
    for job in 0..5 {
        schedule = schedule.job(&format!("job-{job}"), EVERY_SECOND, &line, &[]);
    }
    fleet.start(&["a"], |host| schedule.on(host));
    for round in 0..rounds {
        if round > 0 {
            fleet.launch("a");
        }
        let mark = fleet["a"].log().mark();
        fleet["a"].wait_for_event("daemon.started", |_| true);
        fleet["a"].wait_for_event_after(mark.min(1), "run.started", |_| true);
        // From just before a full second to just after it, when runs are claimed and started.
        let offset = Duration::from_millis(930 + u64::from(round_robin(round, 17)) * 10);
        let now = Duration::from_millis(Utc::now().timestamp_subsec_millis().into());
        let wait = (offset + Duration::from_secs(1)).saturating_sub(now);
        let until = std::time::Instant::now() + Duration::from_millis((wait.as_millis() % 1_000) as u64);
        eventually("the time to send SIGTERM", WAIT_TIMEOUT, || std::time::Instant::now() >= until);
        fleet["a"].signal(Signal::TERM);
        assert!(fleet["a"].wait_exit(WAIT_TIMEOUT).success());
        let started = fleet.ledger().read().marked(Mark::Start).count();
        assert_eq!(database.held_locks(), Vec::<String>::new(), "round {round}");
        let open: Vec<_> =
            database.runs().into_iter().filter(|run| ["claimed", "running"].contains(&&*run.state)).collect();
        assert!(open.is_empty(), "round {round}: {open:#?}");
        let ended = fleet.ledger().read();
        assert_eq!(ended.marked(Mark::Start).count(), started, "round {round}: a job started after the end");
    }
    fleet.ledger().read().assert_locks_held();
    fleet.ledger().read().assert_each_trigger_ran_once();
}

/// Maps rounds to `places` positions, keeping consecutive rounds far apart.
fn round_robin(round: u32, places: u32) -> u32 {
    round * 7 % places
}

#[test]
#[ignore = "needs PostgreSQL"]
fn jobs_that_fail_in_any_way_neither_delay_nor_stop_another() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let fifo = fleet.folder().join("fifo");
    nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::from_bits_truncate(0o600)).unwrap();
    // Without root, a job for another user is a configuration error, so a missing directory fails the setup instead.
    let is_root = rustix::process::geteuid().is_root();
    let bad_setup = if is_root { "user = \"no-such-user\"" } else { "directory = \"/no/such/directory\"" };
    let hangs = format!("env_file = {fifo:?}");
    let schedule = Schedule::new(&fleet, &database)
        .timing(20_000, 4_000, 2_000)
        .job("good", EVERY_SECOND, &short(&fleet), &[])
        .job("fails", EVERY_SECOND, "exit 3", &[])
        .job("dies", EVERY_SECOND, "kill -SEGV $$", &[])
        .job("hangs", EVERY_SECOND, "true", &[&hangs])
        .job("forks", EVERY_SECOND, "for i in 1 2 3 4 5 6 7 8 9; do sleep 600 & done", &[])
        .job("floods", EVERY_SECOND, "yes | head -c 5000000", &[])
        .table("missing", EVERY_SECOND, &["command = [\"/no/such/program\"]"])
        .table("unknown", EVERY_SECOND, &["command = [\"true\"]", bad_setup]);
    fleet.start(&["a"], |host| schedule.on(host));
    let good = || database.runs_of("good").into_iter().filter(|run| run.state == "succeeded").count();
    eventually("the good one has run often", WAIT_TIMEOUT, || good() >= 8);
    let runs = database.runs_of("good");
    let odd = unexpected_runs(&runs, |run| run.is_final() && run.state != "succeeded");
    assert!(odd.is_empty(), "{odd:#?}");
    for job in ["fails", "dies", "missing", "unknown"] {
        assert!(database.runs_of(job).iter().filter(|run| run.state == "failed").count() >= 3, "{job}");
    }
    // Load alone can delay a single run, but a blocked job is late every time, so check the median.
    let mut late: Vec<_> = runs.iter().filter_map(|run| Some(run.claimed_at? - run.scheduled_at)).collect();
    late.sort_unstable();
    assert!(late[late.len() / 2] < chrono::TimeDelta::seconds(1), "the good one was late by {late:?}");
    fleet.drain(WAIT_TIMEOUT);
}
