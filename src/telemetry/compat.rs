//! Names from release 238661b, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::OUTPUT_TARGET as OUTPUT;
pub use super::colours_enabled as colours;
