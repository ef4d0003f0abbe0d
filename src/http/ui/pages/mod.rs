//! One module per page.

pub mod error;
pub mod job;
pub mod overview;
pub mod run;
pub mod runs;
pub mod sign_in;
pub mod timeline;
