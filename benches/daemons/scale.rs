//! How late jobs start in a large fleet whose daemons have all just started.
//!
//! `CRONLATCH_BENCH_HOSTS` sets the number of daemons. `CRONLATCH_BENCH_BASELINE` names the binary of another version,
//! which is then measured at the higher rate too.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, thread};

use crate::compare::{Bound, figure, note};
use crate::support::daemon::{BINARY, Daemon};
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::Schedule;
use crate::{IS_SMOKE_TEST, server};

const JOBS: usize = if IS_SMOKE_TEST { 60 } else { 10_000 };
const MEASUREMENT_TIME: Duration = Duration::from_secs(if IS_SMOKE_TEST { 3 } else { 45 });

pub fn measure() {
    let cluster = server::start();
    let default = if IS_SMOKE_TEST { 3 } else { 50 };
    let hosts = env::var("CRONLATCH_BENCH_HOSTS").map_or(default, |hosts| hosts.parse().unwrap());
    let [light, heavy] = [10, 1].map(|minutes| lateness(&cluster, Path::new(BINARY), hosts, minutes));
    figure(&format!("{hosts} hosts: start lateness at the higher rate, 99 %"), heavy, "s", Bound::AtMost(1.0));
    figure(&format!("{hosts} hosts: the same against the lower rate"), heavy / light, "times", Bound::AtMost(10.0));
    if let Some(baseline) = env::var_os("CRONLATCH_BENCH_BASELINE") {
        let ratio = heavy / lateness(&cluster, Path::new(&baseline), hosts, 1);
        figure(&format!("{hosts} hosts: the same against the baseline"), ratio, "times", Bound::AtMost(1.0));
    }
}

/// Returns the 99th percentile in seconds, with each job due once in `minutes`.
fn lateness(cluster: &Cluster, binary: &Path, hosts: usize, minutes: usize) -> f64 {
    let (fleet, database) = (Fleet::new(), server::database(cluster));
    let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
    for job in 0..JOBS {
        let (second, minute) = (job % 60, job / 60 % minutes);
        schedule = schedule.job(&format!("job-{job}"), &format!("{second} {minute}/{minutes} * * * *"), "true", &[]);
    }
    let names: Vec<_> = (0..hosts).map(|host| format!("host-{host}")).collect();
    names.iter().for_each(|host| fleet.configure(host, &schedule.on(host)));
    let launch = |host: &String| {
        Daemon::from_command(host, Command::new(binary).args(["daemon", "--config"]).arg(fleet.config_path(host)))
    };
    // The first one creates the schema.
    let mut daemons = Vec::new();
    for group in [&names[..1], &names[1..]] {
        daemons.extend(group.iter().map(launch));
        daemons.iter().for_each(|daemon| drop(daemon.wait_for_event("daemon.started", |_| true)));
    }
    let now = || server::number(&database, "SELECT extract(epoch FROM clock_timestamp())::text");
    let (from, statements, log) = (now(), server::statements(&database, "%"), server::log_bytes(&database));
    thread::sleep(MEASUREMENT_TIME);
    let (to, statements, log) =
        (now(), server::statements(&database, "%") - statements, server::log_bytes(&database) - log);
    let of_period = |value: &str| {
        let period = format!("BETWEEN to_timestamp({from}) AND to_timestamp({})", to - 1.0);
        server::number(&database, &format!("SELECT coalesce({value}, 0)::text FROM runs WHERE scheduled_at {period}"))
    };
    let late = of_period(
        "percentile_disc(0.99) WITHIN GROUP (ORDER BY extract(epoch FROM coalesce(started_at, now()) - scheduled_at))",
    );
    // Triggers without a run have no lateness, so the figure means little unless nearly all have one.
    let (runs, due) = (of_period("count(*)"), (to - 1.0 - from) * JOBS as f64 / (60 * minutes) as f64);
    let what = format!("{}, {hosts} hosts, {} triggers a minute", binary.display(), JOBS / minutes);
    note(&format!("{what}: start lateness, 99 %"), format!("{late:.3} s, {runs} runs of about {due:.0} triggers"));
    note(
        &format!("{what}: a trigger"),
        format!("{:.1} statements, {:.1} KB of log", statements / runs, log / runs / 1e3),
    );
    server::explain(&database);
    late
}
