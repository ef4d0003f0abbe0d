//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

pub use super::OUTPUT_TARGET as OUTPUT;
pub use super::colours_enabled as colours;
