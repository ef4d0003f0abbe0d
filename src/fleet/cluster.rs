use std::fmt;

use super::label::{InvalidLabel, Label};

/// The name of a cluster: all hosts that share one set of tables. It is written as a [`Label`] is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterName(Label);

/// Why a text can't name a cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidClusterName {
    /// Nothing there, or more than [`Label::MAX_CHARS`].
    #[error("A cluster name must have 1 to 64 characters, but this one has {0}.")]
    Length(usize),
    /// A character that lists and metrics could not show.
    #[error("A cluster name cannot contain {0:?}. Use only letters, digits, '-', '_', '.', ':' and '='.")]
    Forbidden(char),
}

impl ClusterName {
    /// Checks a name.
    ///
    /// # Errors
    /// [`InvalidClusterName`] says what is wrong with it.
    pub fn new(name: impl Into<String>) -> Result<Self, InvalidClusterName> {
        Label::new(name).map(Self).map_err(|error| match error {
            InvalidLabel::Length(chars) => InvalidClusterName::Length(chars),
            InvalidLabel::Forbidden(character) => InvalidClusterName::Forbidden(character),
        })
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
