//! Configuration errors and warnings, with their positions.

use std::fmt;
use std::path::PathBuf;

/// The part of the configuration that a problem disables.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// The main file. The daemon cannot start.
    Settings,
    /// A file in `jobs.d`, or that directory. Its jobs are omitted, and other jobs are unaffected.
    JobFile(PathBuf),
}

impl Scope {
    /// Returns whether `other` is this scope or a file inside it.
    pub fn contains(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Settings, Self::Settings) => true,
            (Self::JobFile(path), Self::JobFile(other)) => other.starts_with(path),
            _ => false,
        }
    }
}

/// A position in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The line, starting at 1.
    pub line: usize,
    /// The column in characters, starting at 1.
    pub column: usize,
}

/// An error or warning in a configuration file, with a suggested fix.
///
/// It is displayed on one line, `FILE:LINE:COLUMN: KEY = VALUE: Message. Remedy.`, which editors can jump to. No field
/// ever contains a password.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Problem {
    /// What the problem disables.
    pub scope: Scope,
    /// The path of the file.
    pub file: PathBuf,
    /// The position, or `None` if the problem concerns the whole file.
    pub position: Option<Position>,
    /// The dotted path of the key, such as `jobs.backup.overlap`.
    pub key: Option<String>,
    /// The value as written, truncated. Omitted if it could be a secret.
    pub value: Option<String>,
    /// The message that describes the problem.
    pub wrong: String,
    /// The suggested fix, or `None` if the message includes it.
    pub remedy: Option<String>,
    /// Whether the problem depends on another key or on a missing one. Such problems are not reported for a file with
    /// syntax errors, because the other key may be in the text that could not be parsed.
    pub(super) is_cross_key: bool,
}

impl Problem {
    /// Creates a problem that concerns a whole file.
    pub(super) fn for_file(scope: Scope, file: PathBuf, message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self {
            scope,
            file,
            position: None,
            key: None,
            value: None,
            wrong: message.into(),
            remedy: Some(remedy.into()),
            is_cross_key: false,
        }
    }

    /// Marks the problem as depending on another key or on a missing one.
    pub(super) fn cross_key(mut self) -> Self {
        self.is_cross_key = true;
        self
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.file.display())?;
        if let Some(Position { line, column }) = self.position {
            write!(f, "{line}:{column}:")?;
        }
        if let Some(key) = &self.key {
            write!(f, " {key}")?;
            if let Some(value) = &self.value {
                write!(f, " = {value}")?;
            }
            f.write_str(":")?;
        }
        write!(f, " {}", self.wrong)?;
        if let Some(remedy) = &self.remedy {
            write!(f, " {remedy}")?;
        }
        Ok(())
    }
}
