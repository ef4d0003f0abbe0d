//! Shared support for the integration tests: real servers, real daemons and fault injection.
//!
//! | Module | Provides |
//! |---|---|
//! | [`postgres`] | a throwaway PostgreSQL that can be restarted, killed and paused |
//! | [`proxy`] | a TCP proxy that delays, stalls, drops responses and cuts connections |
//! | [`daemon`] | a daemon process, with its log as JSON values |
//! | [`output`] | the exit code and output of a command |
//! | [`client`] | a raw HTTP/1.1 client |
//! | [`fleet`] | several daemons with one schedule and different host names |
//! | [`ledger`] | a file that jobs append to, and the checks that read it |
//! | [`length`] | whether to run the long form of a test |
//! | [`schedule`] | a builder for configuration files |
//! | [`database`] | database queries that do not use the store |
//! | [`template`] | migrated databases to copy |
//! | [`events`] | the check that a log event exists |
//! | [`tools`] | the check that a test declares its tools |
//! | [`machine`] | the ledger's clock, process inspection and executable files |
//! | [`wait`] | polling for a condition, the only code that sleeps |
//! | [`cpu`] | limits on CPU time, relative to a reference input |
//! | [`scratch`] | directories and processes that are cleaned up when the test process exits |
//!
//! Everything here blocks its thread unless it is `async`. Nothing depends on the caller's runtime
//! to make progress, because the proxy and the log readers have their own threads.
#![allow(dead_code, reason = "the benchmarks include this module and use only part of it")]

pub mod cli;
pub mod client;
pub mod cpu;
pub mod daemon;
pub mod database;
pub mod disk;
pub mod events;
pub mod fleet;
pub mod ledger;
pub mod length;
pub mod machine;
pub mod output;
pub mod pgbouncer;
pub mod postgres;
pub mod proxy;
pub mod receiver;
pub mod schedule;
pub mod scratch;
pub mod template;
pub mod tools;
pub mod wait;
