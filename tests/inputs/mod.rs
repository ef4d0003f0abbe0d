//! Files, URLs and environments as users really have them. The sample files are in `tests/data/inputs`.

mod config_files;
mod containers;
mod crontabs;
mod env_files;
mod log_files;
mod overrides;
mod reloading;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Returns the path of a file in `tests/data/inputs`.
fn sample(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/inputs").join(name)
}

/// Runs `cronlatch` with its address space limited to 1 GB.
fn run_with_memory_cap(arguments: &[&str]) -> Output {
    let script = r#"ulimit -v 1000000 && exec "$0" "$@""#;
    Command::new("sh").args(["-c", script, crate::support::daemon::binary()]).args(arguments).output().unwrap()
}
