//! A distributed cron daemon: each trigger runs on one host, under a lock in a shared SQLite or PostgreSQL database.
//!
//! Most users need only the `cronlatch` program. The modules follow the path of a trigger:
//!
//! 1. [`config`] reads the configuration into settings and [`job`]s.
//! 2. [`daemon`] emits each [`trigger`] when it is due by the database [`clock`], and ranks the hosts of the [`fleet`].
//! 3. [`store`] claims the run and its [`lock`] in one transaction.
//! 4. [`lease`] renews the lock and computes the deadline by which the job must have stopped.
//! 5. [`run`] supervises the job, which a [`shim`] starts and kills, then records the result and releases the lock.
//!
//! [`cli`] and [`http`] are the interfaces, and share [`operator`] and [`contention`]. [`events`], [`telemetry`] and
//! [`metrics`] report what happens, and [`selftest`] checks the guarantees under faults. `ARCHITECTURE.md` is the full map.
//!
//! # Example
//!
//! Acquire a lock, keep it while working, and release it:
//!
//! ```
//! use std::time::Duration;
//!
//! use cronlatch::job::OnLeaseLost;
//! use cronlatch::lease::{LeaseRenewer, LeaseTerms};
//! use cronlatch::lock::{LeaseTiming, Owner, Resource};
//! use cronlatch::store::{self, Acquire, Acquired, Location, OpenOptions, Released};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let directory = tempfile::tempdir()?;
//! let store = store::open(&OpenOptions {
//!     location: Location::Sqlite { path: directory.path().join("cronlatch.db") },
//!     create: true,
//!     max_connections: 1,
//!     listens: false,
//!     call_timeout: Duration::from_secs(30),
//!     heartbeat_timeout: Duration::from_secs(30),
//!     cluster: None,
//!     application: "example".to_owned(),
//! })?;
//! store.migrate().await?;
//!
//! let [ttl, heartbeat, kill_grace] = [180, 30, 15].map(Duration::from_secs);
//! let timing = LeaseTiming::new(ttl, heartbeat, kill_grace)?;
//! let (resource, owner) = (Resource::new("nightly-report")?, Owner::new("worker-1")?);
//! let request = Acquire { resource: resource.clone(), owner: owner.clone(), ttl: timing.ttl(), expected_now: None };
//! let Acquired::Granted(grant) = store.acquire(&request).await? else { panic!("the lock is free") };
//!
//! // Renew it in the background. Work must stop by the deadline that `lease.watch()` reports.
//! let renewer = LeaseRenewer::start(store.clone());
//! let terms = LeaseTerms { resource: resource.clone(), owner: owner.clone(), timing, on_lost: OnLeaseLost::Kill };
//! let lease = renewer.handle().start_renewing(grant.token, grant.valid_until, terms).await;
//!
//! // Another owner is refused meanwhile.
//! let rival = Acquire { owner: Owner::new("worker-2")?, ..request };
//! assert!(matches!(store.acquire(&rival).await?, Acquired::Held(_)));
//!
//! lease.stop().await;
//! assert_eq!(store.release(&resource, &owner, Some(grant.token)).await?, Released::Released);
//!
//! // Each grant has a higher fencing token.
//! assert!(matches!(store.acquire(&rival).await?, Acquired::Granted(next) if next.token > grant.token));
//! # Ok(())
//! # }
//! ```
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
mod shell;
pub mod shim;
#[cfg(test)]
#[path = "../tests/simulation/mod.rs"]
mod simulation;
pub mod store;
pub mod telemetry;
mod text;
pub mod trigger;
