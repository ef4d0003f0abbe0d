//! Loads, caches and arranges the data that pages show.

pub mod cache;
pub mod jobs;
pub mod output;
pub mod recent;
pub mod reruns;
pub mod runs;
pub mod snapshot;
pub mod timeline;
