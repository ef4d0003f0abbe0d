//! Markup that several pages share.

pub mod components;
pub mod duration_chart;
pub mod forms;
pub mod layout;
pub mod linked_text;
pub mod notes;
pub mod output;
pub mod problems;
pub mod prose;
pub mod run_table;
pub mod triggers;
