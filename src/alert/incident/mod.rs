//! Incidents, each of which lasts from an alert to its recovery.

pub(super) mod ending;
pub(super) mod local;
mod name;
pub(super) mod review;
pub(super) mod sink;
mod step;
#[cfg(test)]
mod tests;

pub(super) use name::{ClusterAlert, Incident};
