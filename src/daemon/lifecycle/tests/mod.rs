//! Tests of the assembled components.

mod fixture;
mod supplied_jobs;
