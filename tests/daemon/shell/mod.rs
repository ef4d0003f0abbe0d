//! Ordinary scripts behave under the daemon as they do in a shell.

mod failures;
mod hidepid;
mod linger;
mod mail;
mod users;
