//! The command line interface: parses arguments, calls the lower layers and prints the results.
//!
//! Each subcommand is a module in `commands`. The other modules are shared by the commands. Results go
//! to standard output and diagnostics to standard error. A command that fails returns a [`Failure`], which determines
//! the exit code.
//!
//! Exit codes and `--json` output are stable. Text for humans may change between releases.

mod args;
mod commands;
mod database;
mod escape;
mod failure;
mod foreground;
mod help;
mod lookup;
mod output;
mod process;
mod table;
mod time_column;
mod wrap;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::FromArgMatches;

pub use commands::import::import;
pub(crate) use failure::Failure;

use self::commands::Arguments;
use self::database::Database;
use self::failure::internal_error;
use self::output::{print, print_json, print_notice};
use crate::operator::timestamp;

/// Parses the process's arguments, runs the selected command and returns its exit code.
pub fn main() -> ExitCode {
    if let Some(code) = crate::shim::run_fork_server_if_requested() {
        return code;
    }
    let code = run(std::env::args_os());
    database::checkpoint_before_exit();
    code
}

/// Runs a command line, which begins with the program's name.
pub(crate) fn run(arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let mut parser = args::allow_negative_times(help::parser());
    let parsed = parser.try_get_matches_from_mut(arguments);
    match parsed.and_then(|matches| Ok((Arguments::from_arg_matches(&matches)?, matches))) {
        Ok((arguments, matches)) => {
            let is_json = matches!(args::selected_arguments(&matches).try_get_one("json"), Ok(Some(&true)));
            arguments.run(is_json).unwrap_or_else(Failure::report)
        }
        Err(error) => match help::redirection(&error) {
            Some(advice) => Failure::usage(advice).report(),
            None => failure::report_clap_error(error),
        },
    }
}
