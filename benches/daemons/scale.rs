//! How late minutely jobs start in a large fleet: just after its daemons have started together, and in steady state.
//!
//! `CRONLATCH_BENCH_HOSTS` sets the number of daemons, and `CRONLATCH_BENCH_ROUNDS` how often each case is measured.
//! `CRONLATCH_BENCH_BASELINE` names the binary of another version, which is then measured with the larger number of jobs.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, thread};

use crate::compare::{Bound, figure, note, percentile};
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::{IS_SMOKE_TEST, server};

const MANY_JOBS: usize = if IS_SMOKE_TEST { 600 } else { 10_000 };
const FEW_JOBS: usize = MANY_JOBS / 10;

/// The length of each phase. It is one heartbeat, after which every daemon knows all others.
const PHASE: Duration = Duration::from_secs(if IS_SMOKE_TEST { 3 } else { 30 });

/// A run's start is recorded with its result, so the last triggers need this long to show it.
const RECORDING_TIME: Duration = Duration::from_secs(2);

/// One start of a fleet. The lateness is the 99th percentile. All figures are in seconds.
#[derive(Clone, Copy)]
struct Measured {
    until_up: f64,
    late_during_start: f64,
    late_after_start: f64,
    late_in_steady_state: f64,
}

pub fn measure() {
    let setting = |name, default| env::var(name).map_or(default, |value| value.parse().unwrap());
    let hosts = setting("CRONLATCH_BENCH_HOSTS", if IS_SMOKE_TEST { 3 } else { 30 });
    let rounds = setting("CRONLATCH_BENCH_ROUNDS", if IS_SMOKE_TEST { 1 } else { 3 });
    let mut cases = vec![(PathBuf::from(binary()), MANY_JOBS), (PathBuf::from(binary()), FEW_JOBS)];
    cases.extend(env::var_os("CRONLATCH_BENCH_BASELINE").map(|baseline| (baseline.into(), MANY_JOBS)));

    let round = |_| Vec::from_iter(cases.iter().map(|(binary, jobs)| start_fleet(binary, hosts, *jobs)));
    let measured = Vec::from_iter((0..rounds).map(round));
    let median = |case: usize, of: fn(Measured) -> f64| {
        percentile(&mut Vec::from_iter(measured.iter().map(|round| of(round[case]))), 50)
    };
    let after_start = |case| median(case, |it| it.late_after_start);
    let steady = |case| median(case, |it| it.late_in_steady_state);
    for (case, (binary, jobs)) in cases.iter().enumerate() {
        note(
            &format!(
                "{}, {hosts} hosts, {jobs} jobs: until up; lateness until then, after that and in steady state",
                binary.display()
            ),
            format!(
                "{:.1} s; {:.3}, {:.3} and {:.3} s",
                median(case, |it| it.until_up),
                median(case, |it| it.late_during_start),
                after_start(case),
                steady(case)
            ),
        );
    }
    let what = format!("{hosts} hosts, steady state: {MANY_JOBS} against {FEW_JOBS} jobs");
    figure(&what, steady(0) / steady(1), "times", Bound::AtMost(10.0));
    if cases.len() > 2 {
        let what = format!("{hosts} hosts, after the start: against the baseline");
        figure(&what, after_start(0) / after_start(2), "times", Bound::AtMost(0.5));
    }
}

/// Also prints the most expensive statements of the start and of the steady state to standard error.
fn start_fleet(binary: &Path, hosts: usize, jobs: usize) -> Measured {
    let cluster = server::start_durable();
    let (fleet, database) = (Fleet::new(), server::database(&cluster));
    let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
    for job in 0..jobs {
        schedule = schedule.job(&format!("job-{job}"), &format!("{} * * * * *", job % 60), "true", &[]);
    }
    let names = Vec::from_iter((0..hosts).map(|host| format!("host-{host}")));
    names.iter().for_each(|host| fleet.configure(host, &schedule.on(host)));
    let start = |names: &[String]| {
        let launch = |host: &String| {
            let mut command = Command::new(binary);
            command.args(["daemon", "--config"]).arg(fleet.config_path(host)).current_dir(fleet.folder());
            Daemon::from_command(host, &command)
        };
        let daemons = Vec::from_iter(names.iter().map(launch));
        daemons.iter().for_each(|daemon| drop(daemon.wait_for_event("daemon.started", |_| true)));
        daemons
    };
    let now = || server::number(&database, "SELECT extract(epoch FROM clock_timestamp())::text");
    let end_phase = |name: &str| {
        thread::sleep(PHASE);
        eprintln!("{}, {jobs} jobs, {name}:", binary.display());
        server::explain(&database);
        database.query("SELECT pg_stat_statements_reset()::text");
        now()
    };

    // The first one creates the schema and registers the jobs.
    let _first = start(&names[..1]);
    database.query("SELECT pg_stat_statements_reset()::text");
    let launched_at = now();
    let _others = start(&names[1..]);
    let up_at = now();
    let steady_from = end_phase("start");
    let steady_to = end_phase("steady state");
    thread::sleep(RECORDING_TIME);
    Measured {
        until_up: up_at - launched_at,
        late_during_start: lateness(&database, jobs, launched_at, up_at),
        late_after_start: lateness(&database, jobs, up_at, steady_from),
        late_in_steady_state: lateness(&database, jobs, steady_from, steady_to),
    }
}

/// Returns the 99th percentile for the triggers of a period. One that has not started counts as starting now.
fn lateness(database: &Database, jobs: usize, from: f64, to: f64) -> f64 {
    let sql = format!(
        "SELECT coalesce(percentile_disc(0.99) WITHIN GROUP (
                    ORDER BY extract(epoch FROM coalesce(r.started_at, now())) - at), 0)::text
         FROM generate_series(ceil({from})::bigint, ceil({to})::bigint - 1) AS at
         JOIN generate_series(0, {jobs} - 1) AS number ON number % 60 = at % 60
         LEFT JOIN runs r ON r.job = 'job-' || number AND r.scheduled_at = to_timestamp(at)"
    );
    let late = server::number(database, &sql);
    eprintln!("lateness of the {:.0} s from {from:.0}: {late:.3} s", to - from);
    late
}
