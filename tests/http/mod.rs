//! Tests the lock API, metrics and web UI against a real daemon and real databases, using a client that can send
//! arbitrary bytes.

mod access;
mod actions;
mod activity;
mod alert_rules;
pub mod browser;
mod chromium;
mod conformity;
mod contract;
mod dashboard;
mod dead_hosts;
mod exclusion;
pub mod fixtures;
mod fuzz;
mod health;
mod in_flight;
mod job_api;
mod job_pages;
mod listening;
mod live_updates;
mod lock_clients;
mod lock_queue;
mod lock_refusals;
mod malformed;
mod metrics;
mod openapi;
mod pages;
mod proxied;
mod python_client;
mod redaction;
mod renewal_margin;
mod scopes;
mod signing_in;
mod situations;
mod timeline;
