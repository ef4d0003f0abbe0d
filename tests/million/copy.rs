//! The time and peak memory of `migrate --from`.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::{rows, runs};
use crate::support::cli::run_cli;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::eventually_some;

/// Several times the size of a batch, and far less than a large history.
const MAX_GROWTH_KIB: u64 = 16 * 1024;

#[test]
#[ignore = "needs PostgreSQL"]
fn copying_ten_times_the_runs_takes_no_more_memory() {
    let (small, large) = (peak_kib_of_copy(runs() / 10), peak_kib_of_copy(runs()));
    assert!(large < small + MAX_GROWTH_KIB, "{small} KiB grew to {large} KiB");
}

fn peak_kib_of_copy(runs: u32) -> u64 {
    let fleet = Fleet::new();
    let (source, target) = (Database::empty_sqlite_in(fleet.folder()), Database::empty_postgres());
    let (url, config) = (source.url().to_owned(), fleet.config_path("a"));
    fleet.configure("a", &Schedule::new(&fleet, &source).on("a"));
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    rows::fill(&source, runs, (runs / 1_000).clamp(100, 2_000), rows::SKEWED);
    drop(source);
    fleet.configure("a", &Schedule::new(&fleet, &target).on("a"));

    let mut command = Command::new(binary());
    command.args(["migrate", "--from", &url, "--config"]).arg(config).stdout(Stdio::null()).stderr(Stdio::null());
    let (started, mut copy, mut peak) = (Instant::now(), command.spawn().unwrap(), None);
    let status = eventually_some("the copy ends", Duration::from_secs(3_600), || {
        peak = peak_kib(copy.id()).or(peak);
        copy.try_wait().unwrap()
    });
    let (took, peak) = (started.elapsed(), peak.unwrap());
    assert!(status.success());
    assert_eq!(target.query("SELECT count(*)::text FROM runs"), [runs.to_string()]);
    println!("| `migrate --from` with {runs} runs | {took:.1?} | {} MiB |", peak / 1024);
    peak
}

/// The most memory that a process has had resident so far. `None` once it has exited.
fn peak_kib(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB")?.parse().ok())
}
