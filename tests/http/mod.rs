//! Tests the lock API, metrics and web UI against a real daemon and real databases, using a client that can send
//! arbitrary bytes.

mod access;
mod actions;
mod browser;
mod chromium;
mod conformity;
mod contract;
mod openapi;
mod exclusion;
mod fuzz;
mod health;
mod listening;
mod malformed;
mod renewal_margin;
mod metrics;
mod live_updates;
mod pages;
mod signing_in;
mod fixtures;
mod timeline;
mod in_flight;
