//! `cronlatch selftest`: the guarantees hold under faults, and the command cleans up after itself.

mod command;
mod disk;
mod fixtures;
mod server;
