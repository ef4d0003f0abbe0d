//! Shows that the time and memory needed for an `env_file` and for `cronlatch import` are linear in the number of lines.
//!
//! ```sh
//! cargo bench --bench inputs
//! ```
//! Each result is the minimum of several runs of the real binary.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;

use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;

use compare::{Bound, figure};

const LINES: [usize; 2] = if cfg!(debug_assertions) { [100, 1_000] } else { [10_000, 100_000] };
const ROUNDS: usize = if cfg!(debug_assertions) { 1 } else { 3 };

/// Ten for linear growth, with room for cache effects. Quadratic growth gives a hundred.
const MAX_RATIO: f64 = 15.0;

const ENV: &str = "env j --config cronlatch.toml";
const IMPORT: &str = "import input --user root --timezone Europe/Berlin";

fn main() {
    if let Ok(arguments) = env::var("CRONLATCH_BENCH_ARGUMENTS") {
        return report_usage(&arguments);
    }
    compare_sizes("env_file", ENV, |n| format!("V{n}=x\n"));
    compare_sizes("import", IMPORT, |n| format!("{} {} * * * /usr/local/bin/task {n}\n", n % 60, n / 60 % 24));
}

fn compare_sizes(name: &str, arguments: &str, line: fn(usize) -> String) {
    let folder = tempfile::tempdir().unwrap();
    let input = folder.path().join("input");
    let job = format!("schedule = \"@daily\"\nshell = \"true\"\nuser = \"@daemon\"\nenv_file = {input:?}\n");
    fs::write(folder.path().join("cronlatch.toml"), format!("[database]\nurl = \"sqlite:///a.db\"\n[jobs.j]\n{job}"))
        .unwrap();
    let [small, large] = LINES.map(|lines| {
        fs::write(&input, (0..lines).map(line).collect::<String>()).unwrap();
        let runs = (0..ROUNDS).map(|_| measure(folder.path(), arguments));
        runs.reduce(|best, run| [best[0].min(run[0]), best[1].min(run[1])]).unwrap()
    });
    for (index, (quantity, unit)) in [("CPU time", "ms"), ("peak memory", "MB")].into_iter().enumerate() {
        let what = format!("{name}, {quantity}: {:.0} {unit} for {} lines; for {}", small[index], LINES[0], LINES[1]);
        figure(&what, large[index], unit, Bound::AtMost((small[index] * MAX_RATIO).round()));
    }
}

/// Measures through a fresh process, because the peak memory of a process's children cannot be reset.
fn measure(folder: &Path, arguments: &str) -> [f64; 2] {
    let mut command = Command::new(env::current_exe().unwrap());
    let output = command.env("CRONLATCH_BENCH_ARGUMENTS", arguments).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn report_usage(arguments: &str) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cronlatch"));
    command.args(arguments.split(' ')).stdout(Stdio::null()).stderr(Stdio::null());
    assert!(command.status().unwrap().success(), "cronlatch {arguments}");
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap();
    let microseconds = (usage.user_time() + usage.system_time()).num_microseconds();
    println!("[{}, {}]", microseconds as f64 / 1e3, usage.max_rss() as f64 * 1024.0 / 1e6);
}
