//! Validated job names.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::lock::Resource;

/// The name of a job: 1 to 190 characters, not blank, and without control characters.
///
/// The limit keeps the default lock name `job:NAME` within [`Resource::MAX_CHARS`]. A job that runs on every host needs
/// a shorter name or an explicit lock; see [`Resource::MAX_CHARS_OF_EVERY_HOST`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JobName(String);

/// The reason why a job name is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidJobName {
    /// Empty, or white space only.
    #[error("A job name cannot be blank.")]
    Blank,
    /// More than [`JobName::MAX_CHARS`].
    #[error("A job name can have at most 190 characters, but this one has {0}.")]
    TooLong(usize),
    /// A control character at this position, counted from 1.
    #[error("A job name cannot contain control characters (found one at position {0}).")]
    Control(usize),
}

impl JobName {
    /// The longest name, in characters.
    pub(crate) const MAX_CHARS: usize = 190;

    /// Validates a name.
    pub fn new(name: impl Into<String>) -> Result<Self, InvalidJobName> {
        let name = name.into();
        if name.trim().is_empty() {
            return Err(InvalidJobName::Blank);
        }
        let chars = name.chars().count();
        if chars > Self::MAX_CHARS {
            return Err(InvalidJobName::TooLong(chars));
        }
        if let Some(at) = name.chars().position(char::is_control) {
            return Err(InvalidJobName::Control(at + 1));
        }
        Ok(Self(name))
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The prefix of default lock names.
    pub(crate) const LOCK_PREFIX: &str = "job:";

    /// Returns the lock that the job uses unless it configures one.
    pub fn own_lock(&self) -> Resource {
        Resource::new(format!("{}{self}", Self::LOCK_PREFIX)).expect("a valid job name is a valid lock name")
    }
}

impl fmt::Display for JobName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
