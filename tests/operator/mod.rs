//! What an operator types at night, and what they are told: the real binary on real databases, a file a subject.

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

/// What a command refused says on standard error.
#[track_caller]
fn refused(config: &Path, arguments: &[&str], code: i32) -> String {
    let said = ask(config, arguments);
    assert_eq!((said.code, said.stdout.as_str()), (code, ""), "{arguments:?}: {said:?}");
    said.stderr
}
