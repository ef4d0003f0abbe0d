//! What comes from outside, cut and twisted: schedule files, expressions, crontabs, bodies of requests, messages to shims, lines
//! of logs. None may make its reader panic, take a second, or take memory beyond all measure.
//!
//! Some thousands in CI; ten million with `tests/run --long --nocapture fuzz/`, which says how many there were. The
//! seed is another one in each long run, and told; `CRONLATCH_TEST_SEED` sets it.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod bodies;
mod crontabs;
mod expressions;
mod log_lines;
mod messages;
mod mutation;
mod schedule_files;
mod trial;
