//! Tests operator commands and their output, using the real binary and real databases.

pub mod certificates;
mod check;
mod cluster;
mod contention;
mod dead_hosts;
mod forecast;
mod health;
mod libpq;
mod listings;
mod names;
mod outcomes;
mod roles;
mod secrets;
mod shared_database;
mod time_formats;
mod unclaimed;
mod why;

use std::path::Path;

use crate::support::cli::run_cli;
use crate::support::schedule::NEVER;

/// Asserts that a command exits with `code` and prints nothing to stdout. Returns its stderr.
#[track_caller]
fn refused(config: &Path, arguments: &[&str], code: i32) -> String {
    let output = run_cli(config, arguments);
    assert_eq!((output.code, output.stdout.as_str()), (code, ""), "{arguments:?}: {output:?}");
    output.stderr
}
