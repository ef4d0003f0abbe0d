//! The time and memory needed to load 10,000 jobs and compute their first scheduled times.
//!
//! ```sh
//! cargo bench --bench loading
//! ```
//! Each layout is loaded several times in its own process. The results are the minimum CPU time, which is less
//! sensitive to other work on the machine, and the peak memory at the end of the first load.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use chrono::Utc;
use cronlatch::config;
use rustix::time::{ClockId, clock_gettime};

use compare::{Bound, figure};

const JOBS: usize = 10_000;
const ROUNDS: usize = if cfg!(debug_assertions) { 1 } else { 15 };
const HEAD: &str = "[database]\nurl = \"sqlite:///tmp/a.db\"\n[daemon]\ntimezone = \"Europe/Berlin\"\n";

/// Each layout's name and jobs per file in `jobs.d`. `None` puts all jobs in the main file.
const LAYOUTS: [(&str, Option<usize>); 3] =
    [("one file", None), ("100 jobs a file", Some(100)), ("one job a file", Some(1))];

fn main() {
    match env::var("CRONLATCH_BENCH_FOLDER") {
        Ok(folder) => measure(Path::new(&folder)),
        Err(_) => LAYOUTS.iter().for_each(|(name, jobs_per_file)| run(name, *jobs_per_file)),
    }
}

/// Writes the files and measures in a fresh process.
fn run(name: &str, jobs_per_file: Option<usize>) {
    let folder = tempfile::tempdir().unwrap();
    let main = folder.path().join("cronlatch.toml");
    match jobs_per_file {
        None => fs::write(main, format!("{HEAD}{}", jobs(0, JOBS))).unwrap(),
        Some(jobs_per_file) => {
            fs::write(main, HEAD).unwrap();
            fs::create_dir(folder.path().join("jobs.d")).unwrap();
            for first in (0..JOBS).step_by(jobs_per_file) {
                let file = folder.path().join(format!("jobs.d/{first:05}.toml"));
                fs::write(file, jobs(first, jobs_per_file)).unwrap();
            }
        }
    }
    let measured =
        Command::new(env::current_exe().unwrap()).env("CRONLATCH_BENCH_FOLDER", folder.path()).output().unwrap();
    assert!(measured.status.success(), "{measured:?}");
    let stdout = String::from_utf8(measured.stdout).unwrap();
    let figures: Vec<f64> = stdout.split_whitespace().map(|figure| figure.parse().unwrap()).collect();
    let what = format!("{JOBS} jobs read, {name}");
    figure(&format!("{what}: least time of the processor"), figures[0], "ms", Bound::AtMost(300.0));
    figure(&format!("{what}: most memory"), figures[1], "MB", Bound::AtMost(40.0));
}

fn jobs(first: usize, number: usize) -> String {
    let mut text = String::new();
    for n in first..first + number {
        let schedule = match n % 4 {
            0 => format!("*/{} * * * *", 1 + n % 30),
            1 => format!("{} {} * * *", n % 60, n % 24),
            2 => format!("{} 9-17 * * MON-FRI", n % 60),
            _ => format!("{} 3 {} * *", n % 60, 1 + n % 28),
        };
        let command = format!("[\"/usr/local/bin/job\", \"--number\", \"{n}\"]");
        writeln!(text, "[jobs.job-{n}]\nschedule = \"{schedule}\"\ncommand = {command}\ntimeout = \"1h\"\n").unwrap();
    }
    text
}

fn measure(folder: &Path) {
    let main = folder.join("cronlatch.toml");
    let mut least = Duration::MAX;
    let mut memory = 0;
    for round in 0..ROUNDS {
        let started = cpu_time();
        let loaded = config::load(&main);
        let now = Utc::now();
        let queued = loaded.jobs.iter().filter_map(|job| job.schedule.next_after(now)).count();
        least = least.min(cpu_time() - started);
        assert_eq!((queued, loaded.problems.len()), (JOBS, 0));
        if round == 0 {
            memory = peak_memory_kib() / 1024;
        }
    }
    println!("{} {memory}", least.as_secs_f64() * 1e3);
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap()
}

/// `VmHWM` of this process.
fn peak_memory_kib() -> usize {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}
