//! Cluster names.

use std::fmt;

use super::label::{InvalidLabel, Label};

/// The name shared by all hosts that use the same database. It has the syntax of a [`Label`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterName(Label);

/// The reason a string is not a valid cluster name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidClusterName {
    /// It is empty or longer than [`Label::MAX_CHARS`].
    #[error("A cluster name must have 1 to 64 characters, but this one has {0}.")]
    Length(usize),
    /// It contains a character that lists and metrics cannot represent.
    #[error("A cluster name cannot contain {0:?}. Use only letters, digits, '-', '_', '.', ':' and '='.")]
    Forbidden(char),
}

impl ClusterName {
    /// Validates a cluster name.
    pub fn new(name: impl Into<String>) -> Result<Self, InvalidClusterName> {
        Label::new(name).map(Self).map_err(|error| match error {
            InvalidLabel::Length(chars) => InvalidClusterName::Length(chars),
            InvalidLabel::Forbidden(character) => InvalidClusterName::Forbidden(character),
        })
    }

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
