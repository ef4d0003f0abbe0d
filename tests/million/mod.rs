//! `migrate --from` with a large history: 10,000 runs, or a million with `--long`.
//!
//! `CRONLATCH_TEST_RUNS` sets the number of runs. To time a release build, add `--binary` to `tests/run`.
//! The speed of queries on such a history is measured by `benches/history`.
#![allow(clippy::print_stdout)]

mod copy;
mod rows;

use crate::support::length::is_long;

/// The number of runs to insert.
fn runs() -> u32 {
    match std::env::var("CRONLATCH_TEST_RUNS") {
        Ok(runs) => runs.parse().expect("CRONLATCH_TEST_RUNS is a number"),
        Err(_) if is_long() => 1_000_000,
        Err(_) => 10_000,
    }
}
