//! Host labels, which jobs use to select hosts.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A tag that describes a host's capabilities. It consists of letters, digits, `-`, `_`, `.`, `:` and `=`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Label(String);

/// The reason a string is not a valid label.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidLabel {
    /// It is empty or longer than [`Label::MAX_CHARS`].
    #[error("A label must have 1 to 64 characters, but this one has {0}.")]
    Length(usize),
    /// It contains a character that lists and metrics cannot represent.
    #[error("A label cannot contain {0:?}. Use only letters, digits, '-', '_', '.', ':' and '='.")]
    Forbidden(char),
}

impl Label {
    /// The maximum length in characters.
    pub(crate) const MAX_CHARS: usize = 64;

    /// Validates a label.
    pub fn new(label: impl Into<String>) -> Result<Self, InvalidLabel> {
        let label = label.into();
        let chars = label.chars().count();
        if chars == 0 || chars > Self::MAX_CHARS {
            return Err(InvalidLabel::Length(chars));
        }
        match label.chars().find(|c| !c.is_alphanumeric() && !matches!(c, '-' | '_' | '.' | ':' | '=')) {
            Some(c) => Err(InvalidLabel::Forbidden(c)),
            None => Ok(Self(label)),
        }
    }

    /// Returns the label.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
