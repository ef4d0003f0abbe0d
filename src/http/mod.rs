//! The daemon's HTTP server: a lock API, Prometheus metrics, health checks and a web UI.
//!
//! [`Server`] accepts connections and passes each request through shared middleware to one of two independent modules:
//! `api` serves programs and `ui` serves browsers. Both use [`Access`] for authentication and report errors as RFC 9457
//! problem details. [`App`] supplies their state.
//!
//! Requests use a separate database connection pool, so they cannot delay heartbeats. A request that exceeds
//! [`router::REQUEST_TIMEOUT`] or the concurrency limit receives a 503 response and can be retried.
//!
//! A request that received no response may still have acquired its lock. Repeat it with the same owner to find out.

mod api;
mod app;
mod auth;
mod body;
mod middleware;
mod prefix;
mod problem;
mod router;
mod server;
mod token_file;
mod ui;

pub use api::locks::validate_lock_body;
pub(crate) use api::metrics_cache::MetricsCache;
pub(crate) use api::state::Readiness;
pub(crate) use app::App;
pub(crate) use auth::Access;
pub(crate) use server::{BindError, HandoverSocket, Server, ServerStopReason};
pub(crate) use ui::state::PageData;
