//! Mutation fuzzing of external input: configuration files, expressions, crontabs, request bodies, shim messages and
//! log lines. No input may cause a panic or use excessive CPU time or memory.
//!
//! CI runs thousands of inputs. `tests/run --long --nocapture fuzz/` runs ten million and prints the counts. Each long
//! run picks a new seed and prints it; set `CRONLATCH_TEST_SEED` to repeat a run.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod bodies;
mod config_files;
#[path = "../support/cpu.rs"]
#[allow(dead_code, reason = "the integration tests use the rest")]
mod cpu;
mod crontabs;
mod expressions;
mod harness;
mod log_lines;
mod messages;
mod mutation;
