//! Tests the guarantees of the real fork server and shims.
//!
//! Each test acts as the daemon: it requests starts and reads events. `tests/daemon` covers the death of a real daemon.

mod ending;
mod faults;
mod fixtures;
mod linger;
mod order;
mod setup;
mod starting;
