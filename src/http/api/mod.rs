//! The endpoints for programs: jobs and runs, locks, metrics, health checks and their OpenAPI description.
//!
//! utoipa publishes the doc comments of handlers and the names and doc comments of schema types, so changing them
//! changes `/openapi.json`.

mod guard;
pub mod locks;
pub mod metrics_cache;
mod monitoring;
mod openapi;
pub mod refusals;
pub mod routes;
mod schema;
pub mod state;
mod turn;
pub mod v1;
