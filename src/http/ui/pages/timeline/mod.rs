//! The lock timeline page, which shows who held each lock and which triggers it blocked, as a chart and as a table.
//! Times are in UTC, as on the command line.

mod chart;
mod expected;
pub mod page;
mod summary;
mod table;
