//! How long it takes from typing `cronlatch trigger` until the job runs.

use std::time::{Duration, SystemTime};
use std::{fs, thread};

use crate::IS_SMOKE_TEST;
use crate::compare::{Bound, figure, note, percentile};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const TRIGGERS: usize = if IS_SMOKE_TEST { 2 } else { 20 };

pub fn measure() {
    let cluster = Cluster::start_durable();
    for name in ["PostgreSQL", "SQLite"] {
        let mut fleet = Fleet::new();
        let database =
            if name == "SQLite" { Database::empty_sqlite_in(fleet.folder()) } else { Database::postgres_in(&cluster) };
        let log = fleet.folder().join("starts");
        let shell = format!("date +%s%N >> {}", log.display());
        let schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000).job("job", NEVER, &shell, &[]);
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.wait_until_up();
        let mut delays = Vec::new();
        for number in 0..TRIGGERS {
            // Each trigger falls at another point between two polls.
            thread::sleep(Duration::from_millis(fastrand::u64(200..1_200)));
            let typed = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs_f64();
            fleet.trigger("a", "job");
            let started = || fs::read_to_string(&log).ok()?.lines().nth(number)?.parse::<f64>().ok();
            eventually("the job starts", WAIT_TIMEOUT, || started().is_some());
            delays.push(started().unwrap() / 1e6 - typed * 1e3);
        }
        let what = format!("start of a manual trigger, {name}");
        figure(&format!("{what}, median"), percentile(&mut delays, 50), "ms", Bound::AtMost(100.0));
        note(&format!("{what}, worst"), format!("{:.0} ms", percentile(&mut delays, 100)));
    }
}
