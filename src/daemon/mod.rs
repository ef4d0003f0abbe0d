//! The daemon: it schedules triggers, claims them in the database and runs the ones that are granted.
//!
//! # The path of a trigger
//!
//! 1. `scheduler` emits each trigger shortly before its scheduled time, by the database clock.
//! 2. `dispatch::dispatcher` ranks the live hosts for it. The first host claims at once; the others wait, and claim
//!    only if nobody has.
//! 3. `dispatch::admission` waits for one of this host's run `slots`.
//! 4. `dispatch::claim` sends the claim until the database answers. One transaction inserts the run and takes its lock.
//! 5. `dispatch::executor` verifies the grant and passes it to [`Runner::supervise`](crate::run::Runner::supervise),
//!    which renews the lease, runs the job, records the result and releases the lock.
//!
//! A trigger that drops out of this path is not lost: `maintenance::catch_up` finds it missing from the run history
//! and either runs it late or records it as missed.
//!
//! # Components
//!
//! | Module | Responsibility |
//! |---|---|
//! | `context` | This daemon's identity, clock, stop level and wake-up signals |
//! | `cluster_log` | The log lines about what no daemon does itself, such as operators' actions |
//! | `database` | Whether the database is reachable, and whether it has lost commits |
//! | `jobs` | The loaded jobs: reloads, registration and time zone rules |
//! | `membership` | The host heartbeat; live and drained hosts |
//! | `requests` | Polls for cancellations, manual triggers and drains |
//! | `maintenance` | Catch-up, recovery of lost runs, and pruning |
//! | `alerts` | The tasks that drive `crate::alert` |
//! | `monitoring` | systemd notifications, health pings and metrics |
//! | `lifecycle` | Builds and starts the components; shutdown and in-place upgrades |
//!
//! Each component owns its state and holds only the handles that it uses. Only `lifecycle` knows all of them.
//!
//! Database outages are not fatal. Tasks retry, and catch-up handles missed triggers afterwards. Ranking and the cached
//! peer and drain lists only avoid useless claims; mutual exclusion comes from the database alone.

mod alerts;
mod cluster_log;
mod context;
mod database;
mod dispatch;
mod holders;
mod jobs;
mod lifecycle;
mod maintenance;
mod membership;
mod monitoring;
mod options;
mod requests;
mod scheduler;
mod slots;
#[cfg(test)]
pub(crate) mod test_support;
mod wakeups;

pub(crate) use holders::holder_name;
pub(crate) use jobs::{ConfigValidity, JobSet};
pub(crate) use lifecycle::SwitchRequest;
pub(crate) use lifecycle::{ControlMessage, Daemon, DaemonError, DaemonExit, PreparedUpgrade};
pub use lifecycle::{HandoverState, STATE_VERSION};
pub(crate) use maintenance::unknown_triggers;
pub(crate) use monitoring::{SystemdNotifier, Vitals};
pub(crate) use options::{HealthPing, Options};
