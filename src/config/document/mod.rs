//! A TOML reader that keeps the location of every value and collects all errors.
//!
//! A file is read into a [`Source`] and parsed into a table with spans. A [`Section`] then reads the keys of one table
//! as [`Field`]s. This module knows which keys exist, but not what they mean. A [`Budget`] limits the size of
//! all files together.

mod budget;
mod field;
mod foreign_names;
mod group;
mod headers;
mod keys;
mod lexer;
mod location;
mod lookalikes;
mod section;
mod source;
mod syntax;
mod value;

pub use budget::Budget;
pub use field::{Field, Located};
pub(crate) use group::key_group;
pub use group::{key, secret_key};
pub use keys::{
    ALL, BLACKOUT, DAEMON, DATABASE, EXPECT_DURATION, HISTORY, HTTP, JOB, JOB_FILE, Keys, LIMITS, LOCK, LOCKS, LOG,
    MAIN_FILE, NOTIFY, OUTPUT, OUTPUT_KEEP, PARAMETER, STDIN,
};
pub use location::Location;
pub use lookalikes::{Expansion, describe_lookalike, find_expansion, is_job_variable};
pub use section::Section;
pub use source::{Source, check_root_ownership};
pub use syntax::{SyntaxErrors, TableEntry, parse};
pub use value::{InvalidValue, Value, all};
