//! `cronlatch selftest`: hosts under faults keep their promises, and nothing of it stays.

mod command;
mod corner;
mod disk;
mod server;
