//! The overview page, which shows at a glance whether anything needs attention.

mod fleet;
mod jobs;
pub mod page;
mod runs;
mod view;
