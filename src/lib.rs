//! A distributed cron daemon: each trigger runs on one host, under a lock in a shared SQLite or PostgreSQL database.
//!
//! The product is the `cronlatch` program. This library exists for it, its tests and its benchmarks, and has no stable API.
//! The modules follow the path of a trigger:
//!
//! 1. [`config`] reads the configuration into settings and [`job`]s.
//! 2. [`daemon`] emits each [`trigger`] when it is due by the database [`clock`], and ranks the hosts of the [`fleet`].
//! 3. [`store`] claims the run and its [`lock`] in one transaction.
//! 4. [`lease`] renews the lock and computes the deadline by which the job must have stopped.
//! 5. [`run`] supervises the job, which a [`shim`] starts and kills, then records the result and releases the lock.
//!
//! [`cli`] and [`http`] are the interfaces, and share [`operator`] and [`contention`]. [`events`], [`telemetry`] and
//! [`metrics`] report what happens, and [`selftest`] checks the guarantees under faults. `ARCHITECTURE.md` is the full map.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod alert;
mod certificates;
pub mod cli;
pub mod clock;
pub mod config;
pub mod contention;
mod crontab;
pub mod daemon;
mod env_file;
mod events;
pub mod fleet;
pub mod http;
pub mod job;
pub mod lease;
pub mod lock;
mod metrics;
pub mod operator;
pub mod run;
pub mod selftest;
mod shell;
pub mod shim;
#[cfg(test)]
#[path = "../tests/simulation/mod.rs"]
mod simulation;
pub mod store;
mod telemetry;
mod text;
pub mod trigger;
