//! Runs CLI commands with a configuration file.

use std::path::Path;
use std::process::{Command, Stdio};

use super::daemon::binary;
use super::output::CommandOutput;

/// Builds a command with `--config` and an empty standard input.
pub fn command(config: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(arguments).arg("--config").arg(config).stdin(Stdio::null());
    command
}

/// Runs a command and returns its exit code and output.
pub fn run_cli(config: &Path, arguments: &[&str]) -> CommandOutput {
    command(config, arguments).output().unwrap().into()
}
