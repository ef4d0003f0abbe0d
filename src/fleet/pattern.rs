//! Wildcard patterns for a job's `hosts` key.

use std::fmt;

use serde::{Deserialize, Serialize};
use wildmatch::WildMatch;

use super::HostName;

/// A case-sensitive host name pattern. `*` matches zero or more characters, and `?` matches exactly one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HostPattern(String);

/// The reason a string is not a valid host pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHostPattern {
    /// It is empty or longer than [`HostPattern::MAX_CHARS`].
    #[error("A host pattern must have 1 to 128 characters, but this one has {0}.")]
    Length(usize),
    /// It contains a character that is not allowed in host names, or unsupported glob syntax (brackets or braces).
    #[error("{}", describe_forbidden(*.0))]
    Forbidden(char),
}

fn describe_forbidden(c: char) -> String {
    if matches!(c, '[' | ']' | '{' | '}') {
        return format!("Host patterns do not support {c:?}. List each host, or use `*` and `?` as wildcards.");
    }
    format!(
        "This pattern can never match because host names cannot contain {c:?}. Use a host name, with `*` and `?` as \
         wildcards."
    )
}

impl HostPattern {
    /// The maximum length in characters.
    pub const MAX_CHARS: usize = 128;

    /// Validates a pattern.
    pub fn new(pattern: impl Into<String>) -> Result<Self, InvalidHostPattern> {
        let pattern = pattern.into();
        let chars = pattern.chars().count();
        if chars == 0 || chars > Self::MAX_CHARS {
            return Err(InvalidHostPattern::Length(chars));
        }
        let forbidden =
            |c: &char| matches!(c, '/' | '@' | '[' | ']' | '{' | '}') || c.is_whitespace() || c.is_control();
        match pattern.chars().find(forbidden) {
            Some(c) => Err(InvalidHostPattern::Forbidden(c)),
            None => Ok(Self(pattern)),
        }
    }

    /// Returns the pattern as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the pattern matches the whole host name.
    pub fn matches(&self, host: &HostName) -> bool {
        WildMatch::new(&self.0).matches(host.as_str())
    }
}

impl fmt::Display for HostPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stars_and_question_marks_match() {
        let matches = |pattern: &str, host: &str| {
            HostPattern::new(pattern).expect("a pattern").matches(&HostName::new(host).expect("a name"))
        };
        for (pattern, host) in [
            ("web-1", "web-1"),
            ("web-*", "web-1"),
            ("web-*", "web-"),
            ("*", "a"),
            ("*-eu-*", "web-us-eu-3"),
            ("db?", "db1"),
            ("*a*b", "xaxbxb"),
            ("a**?", "aä"),
        ] {
            assert!(matches(pattern, host), "{pattern} {host}");
        }
        for (pattern, host) in
            [("web-1", "web-10"), ("web-*", "db-1"), ("db?", "db"), ("*a*b", "xaxbx"), ("WEB", "web")]
        {
            assert!(!matches(pattern, host), "{pattern} {host}");
        }
    }

    #[test]
    fn blames_host_names_only_for_characters_that_they_cannot_contain() {
        for c in "/@ []{}".chars() {
            let message = HostPattern::new(c).expect_err("a forbidden character").to_string();
            assert_eq!(message.contains("host names cannot contain"), HostName::new(c).is_err(), "{message}");
        }
    }

    #[test]
    fn rejects_invalid_patterns() {
        for pattern in ["", "web 1", "web/1", "web-[12]", "{a,b}"] {
            assert!(HostPattern::new(pattern).is_err(), "{pattern}");
        }
    }
}
