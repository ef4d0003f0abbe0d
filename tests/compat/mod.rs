//! Compatibility with every release: its data opens and its interfaces still exist.
//!
//! The directory named after a release's commit holds what that release wrote. Never edit those files to make
//! a test pass. `docs/internals/compatibility.md` describes them.

mod build;
mod copying;
mod fixture;
mod host_state;
mod interface;
mod json;
mod pending_holds;
mod pending_monitoring;
mod pending_operations;
mod pending_work;
mod record;
mod release;
mod scenario;
mod stored_data;
mod upgrade;
mod waiting;
