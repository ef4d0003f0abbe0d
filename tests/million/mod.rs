//! How answers grow with the history: each listing, from the start of its process, each claim and what daemons ask again and
//! again take 50 ms at most with a million runs in the tables.
//!
//! With `cargo build --release` and `CRONLATCH_TEST_BINARY=$PWD/target/release/cronlatch tests/run --long --nocapture
//! million::`, which prints a table. `CRONLATCH_TEST_RUNS=50000000` makes as many runs instead; so many take 30 GB
//! and half an hour. `CRONLATCH_TEST_HISTORY=postgres://...` measures a database that was filled so before, and kept. The short
//! form makes a hundredth of a million, and the time of a debug build is only looked at roughly.
#![allow(clippy::print_stdout)]

pub mod claims;
pub mod figures;
pub mod rows;

use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::support::client::Door;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::length::is_long;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};
use figures::Figures;

#[test]
fn answers_from_a_million_runs_on_postgresql_come_at_once() {
    let kept = std::env::var("CRONLATCH_TEST_HISTORY");
    measure(&mut Fleet::new(), &kept.map_or_else(|_| Database::postgres(), Database::at));
}

#[test]
fn answers_from_a_million_runs_on_sqlite_come_at_once() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    measure(&mut fleet, &database);
}

/// How many runs there are.
fn runs() -> u32 {
    match std::env::var("CRONLATCH_TEST_RUNS") {
        Ok(runs) => runs.parse().expect("CRONLATCH_TEST_RUNS is a number"),
        Err(_) if is_long() => 1_000_000,
        Err(_) => 10_000,
    }
}

/// How long an answer may take, in milliseconds of an optimised build.
fn bound(ms: u64) -> Duration {
    let is_release = std::env::var_os(OTHER_BINARY).is_some() || !cfg!(debug_assertions);
    if is_release { Duration::from_millis(ms) } else { Duration::from_secs(2) }
}

/// A release build to ask instead of the binary that was built with the tests.
const OTHER_BINARY: &str = "CRONLATCH_TEST_BINARY";

/// One database at a time: each would slow the other down.
static ALONE: Mutex<()> = Mutex::new(());

fn measure(fleet: &mut Fleet, database: &Database) {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let mut schedule = Schedule::new(fleet, database);
    for job in 0..100 {
        schedule = schedule.job(&format!("hourly-{job}"), "*/13 * * * *", "true", &[]);
    }
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    let binary = std::env::var(OTHER_BINARY).unwrap_or_else(|_| BINARY.to_owned());
    let ask = |arguments: &[&str]| {
        let begun = Instant::now();
        let answer =
            Command::new(&binary).args(arguments).arg("--config").arg(&config).stdin(Stdio::null()).output().unwrap();
        let took = begun.elapsed();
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

/// What commands list. Returns the newest run and one that is old.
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
    let questions: [&[&str]; 26] = [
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
        &["logs", &newest],
    ];
    for arguments in questions {
        figures.usually(&format!("`{}`", arguments.join(" ")), bound(50), || ask(arguments));
    }
    (newest, middle)
}

/// The pages of a daemon, with many more jobs. Each first one waits for a new look at the tables.
fn pages(figures: &mut Figures, fleet: &mut Fleet, mut schedule: Schedule, of_runs: &[&str]) {
    for job in 0..(runs() / 100).min(10_000) {
        schedule = schedule.job(&format!("many-{job}"), NEVER, "true", &[]);
    }
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.wait_until_up();
    let door = Door::Unix(socket);
    let read = |path: &str| {
        let begun = Instant::now();
        let page = door.connect().ask("GET", path, &[("accept", "text/html")], None);
        let took = begun.elapsed();
        assert_eq!(page.status, 200, "{path}: {page:?}");
        (took, String::from_utf8(page.body).unwrap())
    };
    eventually("its jobs are known", PATIENCE, || read("/?job=many-1").1.contains("data-job=\"many-1\""));
    let of_all = [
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
    for path in of_all.iter().chain(of_runs) {
        figures.always(&format!("page `{path}`"), bound(100), || read(path).0);
    }
}
