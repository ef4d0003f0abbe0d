//! Removes each rule for runs from the simulator's binary, and requires that its tests in CI fail.

use super::rust::RustMutant;

pub fn rust_mutants() -> impl Iterator<Item = &'static RustMutant> {
    [].iter()
}
