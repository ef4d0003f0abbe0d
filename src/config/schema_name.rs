//! The name of the PostgreSQL schema that holds the tables.

use std::fmt;

/// PostgreSQL truncates longer identifiers.
const MAX_LENGTH: usize = 63;

/// Contains only characters that need no escaping in a quoted identifier, a string literal or a startup option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SchemaName(String);

impl SchemaName {
    pub(super) fn new(name: String) -> Result<Self, &'static str> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
        if !(1..=MAX_LENGTH).contains(&name.len()) || !name.bytes().all(is_allowed) {
            return Err("A schema name must consist of 1 to 63 ASCII letters, digits, `_` and `-`.");
        }
        if name.starts_with("pg_") || name == "information_schema" {
            return Err("This schema name is reserved by PostgreSQL.");
        }
        Ok(Self(name))
    }
}

impl fmt::Display for SchemaName {
    /// Writes a quoted identifier, which keeps its case.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0)
    }
}
