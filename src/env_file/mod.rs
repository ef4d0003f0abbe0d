//! Reads the file of a job's `env_file` key, for the shim, `cronlatch env` and `cronlatch check`.
//!
//! The syntax is what systemd's `EnvironmentFile=` and the dotenv libraries have in common. Where they disagree, the
//! text is taken literally and a warning is recorded. Variables are never expanded.
//!
//! Any part of the file may be a secret, including text that was mistaken for a name. A [`Finding`] therefore holds only
//! a line number.

pub(crate) mod exec_limits;
mod finding;
mod parser;
#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::io::{self, Read};

use crate::text::Text;
use exec_limits::Excess;
pub(crate) use finding::Finding;

/// Room for 100,000 long lines. Linux passes at most 6 MiB to a program.
pub(crate) const MAX_BYTES: u64 = 16 << 20;

/// Bounds the memory that a file of very short lines needs.
const MAX_ASSIGNMENTS: usize = 200_000;

/// The number of errors, and of warnings, that are reported individually.
const MAX_FINDINGS: usize = 20;

/// A parsed file. Not `Debug`, because it holds secrets.
#[derive(Default)]
pub(crate) struct EnvFile {
    /// In file order. The last assignment of a name takes effect.
    pub(crate) assignments: Vec<Assignment>,
    /// The first errors. If there is one, `assignments` must not be used.
    pub(crate) errors: Vec<Finding>,
    /// The first warnings.
    pub(crate) warnings: Vec<Finding>,
    /// The number of warnings beyond those in `warnings`.
    pub(crate) omitted_warnings: usize,
}

/// One `NAME=VALUE` statement.
pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) value: String,
    /// The line on which it starts.
    pub(crate) line: usize,
    /// Whether the line may have been meant as part of an earlier value, so that the name is as secret as a value.
    pub(crate) may_be_fragment: bool,
}

impl EnvFile {
    /// Reads to the end. Input longer than [`MAX_BYTES`] is an error of kind [`io::ErrorKind::FileTooLarge`].
    pub(crate) fn read(reader: impl Read) -> io::Result<Self> {
        Ok(parser::parse(&Text::read(reader, MAX_BYTES)?))
    }

    /// Returns the kernel limit that the variables exceed by themselves, if any, and a sentence that describes it.
    pub(crate) fn exec_excess(&self) -> Option<(Excess, String)> {
        let mut seen = HashSet::new();
        let effective: Vec<_> = self.assignments.iter().rev().filter(|one| seen.insert(one.name.as_str())).collect();
        let excess = Excess::of(effective.iter().map(|one| one.name.len() + "=".len() + one.value.len()))?;
        let subject = match excess {
            Excess::String { index, .. } => format!("The variable on line {} takes", effective[index].line),
            Excess::Total { .. } => "The variables take".to_owned(),
        };
        Some((excess, format!("{subject} {excess}.")))
    }
}
