//! The data for the lock timeline: `query` parses the URL, `model` loads the lock history, `tracks` sorts it by
//! lock and slot, and `layout` positions it.

pub mod future;
pub mod layout;
pub mod model;
pub mod palette;
pub mod query;
pub mod span;
pub mod tracks;
