//! Query latency with a large history. With a million runs, each listing (including process startup), claim and
//! periodic daemon query must take at most 50 ms.
//!
//! To print a table, run `cargo build --release` and then `CRONLATCH_TEST_BINARY=$PWD/target/release/cronlatch
//! tests/run --long --nocapture million::`. `CRONLATCH_TEST_RUNS` sets the number of runs; 50000000 take 30 GB and half
//! an hour. `CRONLATCH_TEST_HISTORY=postgres://...` reuses a database that was filled earlier. The short form inserts
//! 10,000 runs, and debug builds have only a loose bound.
#![allow(clippy::print_stdout)]

pub mod claims;
mod copy;
pub mod figures;
pub mod rows;

use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::support::client::Endpoint;
use crate::support::daemon::BINARY;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::length::is_long;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};
use figures::Figures;

#[test]
#[ignore = "needs PostgreSQL"]
fn queries_on_a_million_runs_are_fast_on_postgresql() {
    let kept = std::env::var("CRONLATCH_TEST_HISTORY");
    measure(&mut Fleet::new(), &kept.map_or_else(|_| Database::empty_postgres(), Database::at));
}

#[test]
fn queries_on_a_million_runs_are_fast_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    measure(&mut fleet, &database);
}

/// The number of runs to insert.
fn runs() -> u32 {
    match std::env::var("CRONLATCH_TEST_RUNS") {
        Ok(runs) => runs.parse().expect("CRONLATCH_TEST_RUNS is a number"),
        Err(_) if is_long() => 1_000_000,
        Err(_) => 10_000,
    }
}

/// The latency bound: `ms` for an optimised build, and two seconds otherwise.
fn bound(ms: u64) -> Duration {
    let is_release = std::env::var_os(OTHER_BINARY).is_some() || !cfg!(debug_assertions);
    if is_release { Duration::from_millis(ms) } else { Duration::from_secs(2) }
}

/// Names a release build to measure instead of the binary that was built with the tests.
const OTHER_BINARY: &str = "CRONLATCH_TEST_BINARY";

/// Measures one database at a time, because each would slow the other down.
static SERIAL: Mutex<()> = Mutex::new(());

fn measure(fleet: &mut Fleet, database: &Database) {
    let _serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
    let mut schedule = Schedule::new(fleet, database);
    for job in 0..100 {
        schedule = schedule.job(&format!("hourly-{job}"), "*/13 * * * *", "true", &[]);
    }
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let binary = std::env::var(OTHER_BINARY).unwrap_or_else(|_| BINARY.to_owned());
    let ask = |arguments: &[&str]| {
        let started = Instant::now();
        let answer =
            Command::new(&binary).args(arguments).arg("--config").arg(&config).stdin(Stdio::null()).output().unwrap();
        let took = started.elapsed();
        assert!(answer.status.success(), "{arguments:?}: {answer:?}");
        took
    };
    ask(&["migrate"]);
    if database.query("SELECT job FROM runs LIMIT 1").is_empty() {
        rows::fill(database, runs());
    }
    let runs = database.query("SELECT CAST(count(*) AS text) FROM runs").remove(0);
    println!("| of {runs} runs in {} | took | bound | |\n|---|---|---|---|", rows::kind(database));
    let mut figures = Figures::default();
    let (newest, middle) = listings(&mut figures, database, ask);
    claims::measure(&mut figures, database, bound(50));
    pages(&mut figures, fleet, schedule, &[&format!("/runs/{newest}"), &format!("/runs/{middle}")]);
    figures.judge();
}

/// Measures the CLI listings. Returns the IDs of the newest run and an old one.
fn listings(figures: &mut Figures, database: &Database, ask: impl Fn(&[&str]) -> Duration) -> (String, String) {
    let one = |sql: &str| database.query(sql).remove(0);
    let newest = one("SELECT CAST(id AS text) FROM runs ORDER BY id DESC LIMIT 1");
    let middle = one("SELECT CAST(id AS text) FROM runs WHERE job = 'often-0' ORDER BY scheduled_at LIMIT 1 OFFSET 50");
    let at = match rows::kind(database) {
        "PostgreSQL" => "to_char(scheduled_at AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')",
        _ => "scheduled_at",
    };
    let at = one(&format!("SELECT {at} FROM runs WHERE id = '{middle}'"));
    let end = &middle[middle.len() - 12..];
    let commands: [&[&str]; 27] = [
        &["status"],
        &["runs"],
        &["runs", "--before", &middle],
        &["runs", "often-0"],
        &["runs", "often-0", "--before", &middle],
        &["runs", "often-0", "--state", "failed"],
        &["runs", "often-0", "--state", "cancelled"],
        &["runs", "daily-0", "--state", "skipped"],
        &["runs", "daily-0", "--state", "cancelled"],
        &["runs", "daily-0", "--since", "80d", "--state", "lost"],
        &["runs", "--state", "failed"],
        &["runs", "--state", "lost"],
        &["runs", "--state", "failed,lost", "--before", &middle],
        &["runs", "--state", "running"],
        &["runs", "--since", "1m"],
        &["runs", "--since", "80d"],
        &["runs", "--since", "80d", "--before", &middle],
        &["runs", "show", &newest],
        &["runs", "show", &middle[..13]],
        &["runs", "show", end],
        &["runs", "show", "often-0"],
        &["locks"],
        &["hosts"],
        &["why", "often-0", &at],
        &["contention", "--since", "1h"],
        &["forecast", "--for", "1m"],
        &["logs", &newest],
    ];
    // The short form covers these queries through the API, which costs no process.
    let long_only: [&[&str]; 10] = [
        &["runs", "--state", "succeeded"],
        &["runs", "--host", "web-1"],
        &["runs", "--host", "retired"],
        &["runs", "--host", "web-1", "--state", "cancelled"],
        &["runs", "--host", "web-1", "--before", &middle],
        &["runs", "often-0", "--host", "retired"],
        &["runs", "daily-0", "--host", "web-1"],
        &["runs", "--until", "80d"],
        &["runs", "--since", "80d", "--until", "40d", "--state", "failed,lost"],
        &["jobs"],
    ];
    for arguments in commands.into_iter().chain(long_only.into_iter().filter(|_| is_long())) {
        figures.usually(&format!("`{}`", arguments.join(" ")), bound(50), || ask(arguments));
    }
    (newest, middle)
}

/// Measures the web pages and the API of a daemon with many more jobs. The first request for each page waits for a fresh database
/// query.
fn pages(figures: &mut Figures, fleet: &mut Fleet, mut schedule: Schedule, run_pages: &[&str]) {
    for job in 0..(runs() / 100).min(10_000) {
        schedule = schedule.job(&format!("many-{job}"), NEVER, "true", &[]);
    }
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.wait_until_up();
    let endpoint = Endpoint::Unix(socket);
    let read = |path: &str| {
        let started = Instant::now();
        let page = endpoint.connect().ask("GET", path, &[("accept", "text/html")], None);
        let took = started.elapsed();
        assert_eq!(page.status, 200, "{path}: {page:?}");
        (took, String::from_utf8(page.body).unwrap())
    };
    eventually("the daemon lists its jobs", WAIT_TIMEOUT, || read("/?job=many-1").1.contains("data-job=\"many-1\""));
    let general_pages = [
        "/",
        "/?page=7",
        "/?state=wrong",
        "/?job=9",
        "/jobs/hourly-7",
        "/jobs/hourly-7?state=failed",
        "/runs",
        "/runs?state=lost",
        "/timeline?since=24h",
        "/timeline?since=24h&lock=job%3Ahourly-7",
    ];
    for path in general_pages.iter().chain(run_pages) {
        figures.always(&format!("page `{path}`"), bound(100), || read(path).0);
    }
    let old: serde_json::Value = serde_json::from_str(&read("/api/v1/runs?until=80d&limit=1").1).unwrap();
    let deep = format!("cursor={}", old["next_cursor"].as_str().unwrap());
    let filters = ["", "job=often-0", "host=web-1", "host=retired", "job=often-0&host=retired", "state=cancelled"];
    for query in filters.into_iter().flat_map(|filter| [filter.to_owned(), format!("{filter}&{deep}")]) {
        let path = format!("/api/v1/runs?{query}");
        figures.usually(&format!("`GET {path}`"), bound(50), || read(&path).0);
    }
}
