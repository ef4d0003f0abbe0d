//! Job names and name patterns as operators type them.

use std::fmt;

use wildmatch::WildMatch;

use super::{InvalidJobName, JobName};

/// A job name, or a pattern in which `*` matches any characters and `?` matches one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JobSelector {
    Name(JobName),
    Pattern(String),
}

impl JobSelector {
    /// A job name can contain wildcards too. The caller decides whether such a job takes precedence.
    pub(crate) fn parse(text: &str) -> Result<Self, InvalidJobName> {
        if text.contains(['*', '?']) {
            return Ok(Self::Pattern(text.to_owned()));
        }
        JobName::new(text).map(Self::Name)
    }

    pub(crate) fn matches(&self, job: &str) -> bool {
        match self {
            Self::Name(name) => name.as_str() == job,
            Self::Pattern(pattern) => WildMatch::new(pattern).matches(job),
        }
    }
}

impl fmt::Display for JobSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => name.fmt(f),
            Self::Pattern(pattern) => f.write_str(pattern),
        }
    }
}
