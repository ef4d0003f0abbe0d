//! Mutation fuzzing of external input: configuration files, expressions, crontabs, request bodies, shim messages and
//! log lines. No input may cause a panic, take a second of CPU time or use excessive memory.
//!
//! CI runs thousands of inputs. `tests/run --long --nocapture fuzz/` runs ten million and prints the counts. Each long
//! run picks a new seed and prints it; set `CRONLATCH_TEST_SEED` to repeat a run.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod bodies;
mod config_files;
mod crontabs;
mod expressions;
mod harness;
mod log_lines;
mod messages;
mod mutation;
