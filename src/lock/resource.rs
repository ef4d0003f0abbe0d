//! Lock names.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::fleet::HostName;

/// The name of a lock: 1 to 255 characters, not blank, without control characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Resource(String);

/// The reason why a string is not a valid [`Resource`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidResource {
    /// The name is empty or contains only white space.
    #[error("A resource name cannot be blank.")]
    Blank,
    /// The name has this many characters, which exceeds [`Resource::MAX_CHARS`].
    #[error("A resource name can have at most 255 characters, but this one has {0}.")]
    TooLong(usize),
    /// The name has a control character at this position, counted from 1.
    #[error("A resource name cannot contain control characters (found at position {0}).")]
    Control(usize),
}

impl Resource {
    /// The maximum length in characters.
    pub(crate) const MAX_CHARS: usize = 255;

    /// The maximum length for a job with `run_on = "every"`, which leaves space for the `@HOST` suffix.
    pub(crate) const MAX_CHARS_OF_EVERY_HOST: usize = Self::MAX_CHARS - 1 - HostName::MAX_CHARS;

    /// Validates a name.
    pub fn new(name: impl Into<String>) -> Result<Self, InvalidResource> {
        let name = name.into();
        if name.trim().is_empty() {
            return Err(InvalidResource::Blank);
        }
        let chars = name.chars().count();
        if chars > Self::MAX_CHARS {
            return Err(InvalidResource::TooLong(chars));
        }
        if let Some(at) = name.chars().position(char::is_control) {
            return Err(InvalidResource::Control(at + 1));
        }
        Ok(Self(name))
    }

    /// Returns `NAME@HOST`, the per-host lock of a job with `run_on = "every"`.
    ///
    /// # Panics
    /// Panics if the result is too long. Configuration validation prevents this by limiting such names to
    /// [`Self::MAX_CHARS_OF_EVERY_HOST`].
    pub fn on_host(&self, host: &HostName) -> Self {
        Self::new(format!("{self}@{host}")).expect("the name is short enough to append a host name")
    }

    /// Returns the name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_is_counted_in_characters() {
        assert!(Resource::new("ß".repeat(255)).is_ok());
        assert_eq!(Resource::new("ß".repeat(256)), Err(InvalidResource::TooLong(256)));
    }

    #[test]
    fn blank_and_control_characters_are_refused() {
        assert_eq!(Resource::new(" \t"), Err(InvalidResource::Blank));
        assert_eq!(Resource::new("a\0b"), Err(InvalidResource::Control(2)));
    }
}
