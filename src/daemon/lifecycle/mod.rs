//! Builds, starts and stops the daemon.
//!
//! `daemon` is the entry point. It creates the `components`, connects in `startup`, and then runs the `tasks` until a
//! control message leads to `shutdown` or to an in-place `upgrade`, which passes the `handover` state to the next version.

mod components;
mod daemon;
mod handover;
mod shutdown;
mod startup;
mod tasks;
mod upgrade;

pub use daemon::{Daemon, DaemonError};
pub use handover::{HandoverState, PreparedUpgrade, STATE_VERSION};
pub use shutdown::ControlMessage;
pub use tasks::DaemonExit;
pub(crate) use tasks::SwitchRequest;
