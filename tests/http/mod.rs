//! Tests the lock API, metrics and web UI against a real daemon and real databases, using a client that can send
//! arbitrary bytes.

mod access;
mod acting;
mod browser;
mod chromium;
mod conformity;
mod contract;
mod description;
mod exclusion;
mod fuzz;
mod health;
mod listening;
mod malformed;
mod margin;
mod metrics;
mod news;
mod pages;
mod signing_in;
mod stage;
mod timeline;
mod under_way;
