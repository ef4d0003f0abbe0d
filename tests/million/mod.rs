//! `migrate --from` with a large history: 10,000 runs, or a million with `--long`.
//!
//! `CRONLATCH_TEST_RUNS` sets the number of runs. `CRONLATCH_TEST_BINARY` names a release build whose time to print.
//! The speed of queries on such a history is measured by `benches/history`.
#![allow(clippy::print_stdout)]

mod copy;
mod rows;

use crate::support::length::is_long;

/// Names a release build to measure instead of the binary that was built with the tests.
const OTHER_BINARY: &str = "CRONLATCH_TEST_BINARY";

/// The number of runs to insert.
fn runs() -> u32 {
    match std::env::var("CRONLATCH_TEST_RUNS") {
        Ok(runs) => runs.parse().expect("CRONLATCH_TEST_RUNS is a number"),
        Err(_) if is_long() => 1_000_000,
        Err(_) => 10_000,
    }
}
