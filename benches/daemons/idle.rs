//! The resource usage of an idle daemon.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use crate::compare::{Bound, figure};
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::{IS_SMOKE_TEST, server};

const JOBS: usize = if IS_SMOKE_TEST { 100 } else { 10_000 };
/// Long enough for all deferred startup work to finish, including the first check for late jobs.
const WARM_UP: Duration = Duration::from_secs(if IS_SMOKE_TEST { 1 } else { 130 });
/// Several periods of the slowest poll, but over before the next round of pruning.
const MEASUREMENT_TIME: Duration = Duration::from_secs(if IS_SMOKE_TEST { 1 } else { 300 });
const HEARTBEAT: Duration = Duration::from_secs(30);

pub fn measure() {
    let cluster = server::start();
    let mut fleet = Fleet::new();
    let database = server::database(&cluster);
    let mut schedule = Schedule::new(&fleet, &database).timing(180_000, HEARTBEAT.as_millis() as u64, 15_000);
    for job in 0..JOBS {
        schedule = schedule.job(&format!("job-{job}"), "0 0 1 1 *", "true", &[]);
    }
    // The first start creates the schema.
    for what in ["first start", "start"] {
        let started = Instant::now();
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.wait_until_up();
        let took = started.elapsed().as_secs_f64() * 1e3;
        figure(&format!("{what} until ready, {JOBS} jobs"), took, "ms", Bound::AtMost(500.0));
    }
    let pid = fleet["a"].pid();
    thread::sleep(WARM_UP);
    database.query("SELECT pg_stat_statements_reset()::text");
    let (cpu_before, statements_before) = (cpu(pid), server::statements(&database, "%"));
    thread::sleep(MEASUREMENT_TIME);
    let share = (cpu(pid) - cpu_before) / MEASUREMENT_TIME.as_secs_f64() * 100.0;
    let statements = server::statements(&database, "%") - statements_before;
    figure(&format!("idle, {JOBS} jobs: CPU"), share, "% of a core", Bound::AtMost(0.2));
    figure(&format!("idle, {JOBS} jobs: resident memory"), resident(pid), "MB", Bound::AtMost(40.0));
    server::explain(&database);
    let per_heartbeat = statements / MEASUREMENT_TIME.as_secs_f64() * HEARTBEAT.as_secs_f64();
    // The heartbeat, the poll for requests, and at most one for the checks that send alerts and the cluster's log.
    figure(&format!("idle, {JOBS} jobs: statements a heartbeat"), per_heartbeat, "", Bound::AtMost(3.0));
}

/// The CPU time that a process has used, in seconds.
fn cpu(pid: i32) -> f64 {
    let scheduled = fs::read_dir(format!("/proc/{pid}/task")).unwrap().map(|task| {
        let text = fs::read_to_string(task.unwrap().path().join("schedstat")).unwrap();
        text.split(' ').next().unwrap().parse::<f64>().unwrap() / 1e9
    });
    scheduled.sum()
}

fn resident(pid: i32) -> f64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<f64>().unwrap() / 1024.0
}
