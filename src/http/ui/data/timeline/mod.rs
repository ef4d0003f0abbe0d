//! The data for the lock timeline: `query` parses the URL, `model` loads the lock history and `layout` positions it.

pub mod layout;
pub mod model;
pub mod palette;
pub mod query;
pub mod span;
