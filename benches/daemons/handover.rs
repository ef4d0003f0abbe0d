//! How long a lock stays idle between one holder's process and that of the next waiter.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::IS_SMOKE_TEST;
use crate::compare::{Bound, figure, note, percentile};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::eventually;

pub const HANDOVERS: usize = if IS_SMOKE_TEST { 4 } else { 100 };
const WAITERS: usize = 6;
const HOSTS: [&str; 3] = ["a", "b", "c"];

pub fn measure() {
    // Both commits of a handover are flushed, as in production.
    let cluster = Cluster::start_durable();
    for (waiters, run) in
        [("jobs on three hosts", jobs as fn(&mut Fleet, Schedule, &str, &Path)), ("commands", commands)]
    {
        for is_postgres in [true, false] {
            let mut fleet = Fleet::new();
            let database =
                if is_postgres { Database::postgres_in(&cluster) } else { Database::empty_sqlite_in(fleet.folder()) };
            let schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
            let log = fleet.folder().join("holds");
            // Six holds take longer than the jobs' interval, so there is always a waiter.
            let shell = format!("start=$(date +%s%N); sleep 0.37; echo $start $(date +%s%N) >> {}", log.display());
            run(&mut fleet, schedule, &shell, &log);
            let mut gaps = gaps(&log);
            let what =
                format!("lock handover between {waiters}, {}", if is_postgres { "PostgreSQL" } else { "SQLite" });
            let bound = Bound::AtMost(if is_postgres { 50.0 } else { 25.0 });
            figure(&format!("{what}, median"), percentile(&mut gaps, 50), "ms", bound);
            note(&format!("{what}, 99 %"), format!("{:.0} ms", percentile(&mut gaps, 99)));
        }
    }
}

/// Each job is bound to one host, so that most handovers cross hosts.
fn jobs(fleet: &mut Fleet, mut schedule: Schedule, shell: &str, log: &Path) {
    for (number, host) in HOSTS.iter().cycle().take(WAITERS).enumerate() {
        let keys = ["lock = \"db\"", "overlap = \"wait\"", &format!("hosts = [{host:?}]")];
        schedule = schedule.job(&format!("job-{number}"), EVERY_SECOND, shell, &keys);
    }
    fleet.start(&HOSTS, |host| schedule.on(host));
    eventually("enough handovers", Duration::from_secs(300), || gaps(log).len() >= HANDOVERS);
}

fn commands(fleet: &mut Fleet, schedule: Schedule, shell: &str, log: &Path) {
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let cronlatch = |arguments: &[&str]| {
        let output =
            Command::new(env!("CARGO_BIN_EXE_cronlatch")).arg("--config").arg(&config).args(arguments).output();
        assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    };
    cronlatch(&["migrate"]);
    std::thread::scope(|scope| {
        for _ in 0..WAITERS {
            scope.spawn(|| {
                while gaps(log).len() < HANDOVERS {
                    cronlatch(&["lock", "db", "--wait", "infinite", "--", "sh", "-c", shell]);
                }
            });
        }
    });
}

/// The milliseconds from the end of each hold to the start of the next.
pub fn gaps(log: &Path) -> Vec<f64> {
    let text = fs::read_to_string(log).unwrap_or_default();
    let times =
        |line: &str| line.split_once(' ').and_then(|(start, end)| Some((start.parse().ok()?, end.parse().ok()?)));
    let holds: Vec<(f64, f64)> = text.lines().filter_map(times).collect();
    holds.windows(2).map(|pair| (pair[1].0 - pair[0].1) / 1e6).take(HANDOVERS).collect()
}
