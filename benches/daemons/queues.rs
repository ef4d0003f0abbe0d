//! What the queue of one lock costs with few and with many waiting runs: writes while they wait, and each handover.

use std::fs;
use std::thread;
use std::time::Duration;

use crate::compare::{Bound, figure, note, percentile};
use crate::handover::{HANDOVERS, gaps};
use crate::support::cli::{command, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule, once_in};
use crate::support::wait::eventually;
use crate::{IS_SMOKE_TEST, server};

const FEW: usize = 10;
const MANY: usize = if IS_SMOKE_TEST { 20 } else { 1_000 };
const HOSTS: [&str; 2] = ["a", "b"];
/// Long enough for the first check for late jobs, which writes a row for each.
const WARM_UP: Duration = Duration::from_secs(if IS_SMOKE_TEST { 1 } else { 70 });
const MEASUREMENT_TIME: Duration = Duration::from_secs(if IS_SMOKE_TEST { 1 } else { 60 });
const TIMEOUT: Duration = Duration::from_secs(600);

/// A name, a unit and a value.
type Cost = (&'static str, &'static str, f64);

pub fn measure() {
    let cluster = server::start();
    for (name, is_postgres) in [("PostgreSQL", true), ("SQLite", false)] {
        let [few, many] = [FEW, MANY].map(|waiters| {
            let fleet = Fleet::new();
            let database = if is_postgres { server::database(&cluster) } else { Database::sqlite_in(fleet.folder()) };
            costs(fleet, &database, waiters)
        });
        for ((what, unit, few), (_, _, many)) in few.into_iter().zip(many) {
            note(&format!("{what}, {FEW} / {MANY} waiters, {name}"), format!("{few:.1} / {many:.1} {unit}"));
            figure(&format!("{what}, {MANY} against {FEW} waiters, {name}"), many / few, "times", Bound::AtMost(2.0));
        }
    }
}

/// All jobs exist in both measurements, so that only the length of the queue differs.
fn costs(mut fleet: Fleet, database: &Database, waiters: usize) -> Vec<Cost> {
    let (config, log, release) = (fleet.config_path("a"), fleet.folder().join("holds"), fleet.folder().join("release"));
    // Each run joins the queue again, which therefore keeps its length.
    let shell = format!(
        "start=$(date +%s%N); {} --config {} start $CRONLATCH_JOB; sleep 0.2; echo $start $(date +%s%N) >> {}",
        env!("CARGO_BIN_EXE_cronlatch"),
        config.display(),
        log.display()
    );
    let (once, _) = once_in(Duration::from_secs(15));
    let mut schedule = Schedule::new(&fleet, database).timing(180_000, 30_000, 15_000);
    for job in 0..MANY {
        let keys = ["lock = 'db'", "overlap = 'wait'", "wait_for = '1h'"];
        schedule = schedule.job(&format!("job-{job}"), if job < waiters { &once } else { NEVER }, &shell, &keys);
    }
    fleet.start(&HOSTS, |host| schedule.on(host));
    fleet.wait_until_up();
    let hold = format!("until test -e {}; do sleep 0.5; done", release.display());
    let mut holder = command(&config, &["lock", "db"]).args(["--", "sh", "-c", &hold]).spawn().unwrap();
    let waiting = || server::number(database, "SELECT CAST(count(*) AS text) FROM lock_waiters") as usize;
    eventually("all runs wait", TIMEOUT, || waiting() == waiters);

    thread::sleep(WARM_UP);
    let before = written_bytes(&fleet, database);
    thread::sleep(MEASUREMENT_TIME);
    let per_second = (written_bytes(&fleet, database) - before) / MEASUREMENT_TIME.as_secs_f64();
    let mut costs = vec![("writes while waiting", "kB/s", per_second / 1e3)];

    let before = server_time(database);
    fs::write(release, "").unwrap();
    assert!(holder.wait().unwrap().success());
    eventually("enough handovers", TIMEOUT, || gaps(&log).len() >= HANDOVERS);
    let per_handover = server_time(database).zip(before).map(|(after, before)| (after - before) / HANDOVERS as f64);
    costs.push(("handover, median", "ms", percentile(&mut gaps(&log), 50)));
    costs.extend(per_handover.map(|time| ("server time for each run", "ms", time)));
    if database.is_postgres() {
        server::explain(database);
    }
    assert_eq!(run_cli(&config, &["pause", "--all", "--wait"]).code, 0);
    costs
}

/// Returns the WAL of PostgreSQL, or everything that the daemons have written with SQLite.
fn written_bytes(fleet: &Fleet, database: &Database) -> f64 {
    let of_process = |pid: i32| {
        let counters = fs::read_to_string(format!("/proc/{pid}/io")).unwrap();
        counters.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap().parse::<f64>().unwrap()
    };
    match database.is_postgres() {
        true => server::log_bytes(database),
        false => fleet.daemons().map(|daemon| of_process(daemon.pid())).sum(),
    }
}

/// Returns the milliseconds for which PostgreSQL has executed statements.
fn server_time(database: &Database) -> Option<f64> {
    let sql = "SELECT sum(total_exec_time)::text FROM pg_stat_statements s \
               JOIN pg_database d ON d.oid = s.dbid AND d.datname = current_database()";
    database.is_postgres().then(|| server::number(database, sql))
}
