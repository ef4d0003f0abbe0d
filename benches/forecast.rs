//! The time that `cronlatch forecast` takes for hourly jobs, including process startup and its output.
//!
//! ```sh
//! cargo bench --bench forecast
//! ```
//! The jobs take one to three minutes by their `expect_duration`. Each figure is the best of several rounds.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::fmt::Write;
use std::process::Command;
use std::time::Instant;

use compare::{Bound, figure};

const ROUNDS: usize = if cfg!(debug_assertions) { 1 } else { 5 };

fn main() {
    for (name, jobs_per_lock) in [("own locks", 1), ("20 to a lock", 20), ("one lock", usize::MAX)] {
        let [day, week] = ["24h", "7d"].map(|period| milliseconds(jobs_per_lock, period));
        figure(&format!("forecast of 1,000 hourly jobs for a day, {name}"), day, "ms", Bound::AtMost(1_000.0));
        figure(&format!("the same for a week, {name}"), week, "ms", Bound::AtMost(7_000.0));
    }
}

fn milliseconds(jobs_per_lock: usize, period: &str) -> f64 {
    let folder = tempfile::tempdir().unwrap();
    let mut text = format!("[database]\nurl = \"sqlite://{}/a.db\"\n", folder.path().display());
    for job in 0..1_000 {
        let (lock, minutes, overlap) = (job / jobs_per_lock, 1 + job % 3, ["skip", "wait"][job % 2]);
        let keys = format!("lock = 'lock-{lock}'\noverlap = '{overlap}'\nexpect_duration.max = '{minutes}m'");
        writeln!(text, "[jobs.job-{job}]\ncommand = ['true']\nschedule = 'H * * * *'\n{keys}").unwrap();
    }
    let config = folder.path().join("cronlatch.toml");
    std::fs::write(&config, text).unwrap();
    let run = |arguments: &[&str]| {
        let began = Instant::now();
        let output =
            Command::new(env!("CARGO_BIN_EXE_cronlatch")).arg("--config").arg(&config).args(arguments).output();
        assert!(output.as_ref().unwrap().status.success(), "{output:?}");
        began.elapsed().as_secs_f64() * 1e3
    };
    run(&["migrate"]);
    (0..ROUNDS).map(|_| run(&["forecast", "--for", period])).fold(f64::INFINITY, f64::min)
}
