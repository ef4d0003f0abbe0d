//! Reports the daemon's health to systemd, to a monitoring service and to the HTTP endpoints.

mod health_ping;
mod status;
mod systemd;

pub(crate) use health_ping::send_health_pings;
pub use status::Vitals;
pub(crate) use status::{StatusReporter, Watchdogs};
pub use systemd::SystemdNotifier;
