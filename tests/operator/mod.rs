//! Tests operator commands and their output, using the real binary and real databases.

mod certificates;
mod check;
mod cluster;
mod contention;
mod dead_hosts;
mod instants;
mod libpq;
mod names;
mod roles;
mod secrets;
mod untaken;

use std::path::Path;

use crate::support::asking::ask;
use crate::support::schedule::NEVER;

/// Asserts that a command exits with `code` and prints nothing to stdout. Returns its stderr.
#[track_caller]
fn refused(config: &Path, arguments: &[&str], code: i32) -> String {
    let output = ask(config, arguments);
    assert_eq!((output.code, output.stdout.as_str()), (code, ""), "{arguments:?}: {output:?}");
    output.stderr
}
