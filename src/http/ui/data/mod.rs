//! Loads, caches and arranges the data that pages show.

pub mod cache;
pub mod jobs;
pub mod runs;
pub mod snapshot;
pub mod timeline;
