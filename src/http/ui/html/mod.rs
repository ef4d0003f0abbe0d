//! Markup that several pages share.

pub mod components;
pub mod forms;
pub mod layout;
pub mod run_table;
