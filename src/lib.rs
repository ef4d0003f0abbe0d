//! cron for several hosts: every trigger runs once, under a lock that lives by heartbeats.
//!
//! A tour in the order of the data's path (ARCHITECTURE.md is the map):
//!
//! 1. [`config`] reads the schedule file into settings and [`job`]s;
//! 2. [`daemon`] lets each job tick by the database's [`clock`], and ranks this host for the
//!    [`trigger`] among the [`fleet`];
//! 3. [`store`] claims the run and its [`lock`] in the shared tables;
//! 4. [`lease`] turns the grant into a timed hold and renews it;
//! 5. [`run`] supervises the job, which [`shim`] starts and kills, and writes how it ended.
//!
//! [`contention`] tells who had which lock and whom that held off, by the tables or by the logs alone; [`operator`] is what
//! else somebody is told and may ask for.
//! [`events`] says all of it to operators, [`telemetry`] says where, and [`metrics`] counts it; [`cli`] has the commands, [`http`] the same for programs.
//! [`selftest`] breaks all of it on purpose, and judges what becomes of that.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod cli;
pub mod clock;
pub mod config;
pub mod contention;
mod crontab;
pub mod daemon;
pub mod events;
pub mod fleet;
pub mod http;
pub mod job;
pub mod lease;
pub mod lock;
pub mod metrics;
pub mod operator;
pub mod run;
pub mod selftest;
pub mod shim;
pub mod store;
pub mod telemetry;
pub mod trigger;
