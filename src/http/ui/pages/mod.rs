//! One module per page.

pub mod activity;
pub mod download;
pub mod error;
pub mod job;
mod job_definition;
mod job_output;
pub mod overview;
pub mod run;
pub mod runs;
pub mod sign_in;
pub mod timeline;
