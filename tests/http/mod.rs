//! Locks and metrics over HTTP, as programs see them, and pages, as people do: the real daemon on real databases, and a
//! client that sends any bytes.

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
