//! Compatibility with the released version: its data opens and its interfaces still exist.
//!
//! The directory named after the release's commit holds what that release wrote. Never edit those files to make
//! a test pass. `docs/compatibility.md` describes them; `tests/released_api` checks the Rust API.

mod build;
mod fixture;
mod interface;
mod json;
mod record;
mod rolling_upgrade;
mod scenario;
mod stored_data;
