//! Configuration errors and warnings, with their positions.

use std::collections::HashSet;
use std::fmt::{self, Write};
use std::path::PathBuf;

use crate::text::escape;

/// The number of problems after which only the first one of each further file is reported. Code that can find very many
/// stops when it has more than this.
pub(super) const MAX_PROBLEMS: usize = 10_000;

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
    const NO_JOBS: &str = "No jobs are defined.";

    pub(super) fn no_jobs(main: PathBuf, remedy: impl Into<String>) -> Self {
        Self::for_file(Scope::Settings, main, Self::NO_JOBS, remedy)
    }

    /// Only a daemon needs jobs. The type is released, so it cannot have a field for its kind.
    pub(crate) fn is_lack_of_jobs(&self) -> bool {
        self.wrong == Self::NO_JOBS
    }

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
        let f = &mut EscapeControls(f);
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

/// Keeps file names and keys from breaking the line or controlling the terminal.
struct EscapeControls<W>(W);

impl<W: Write> Write for EscapeControls<W> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write_str(&escape::line(text))
    }
}

/// A list of problems without duplicates and of bounded size. A problem in `[defaults]` is found once for every job.
///
/// The first problem of a scope is always kept, because it is what disables the jobs in that scope.
#[derive(Debug, Default)]
pub(super) struct Problems {
    kept: Vec<Problem>,
    /// The first `MAX_PROBLEMS` of `kept`.
    seen: HashSet<Problem>,
    scopes: HashSet<Scope>,
    is_truncated: bool,
}

impl Problems {
    pub(super) fn push(&mut self, problem: Problem) {
        if self.seen.contains(&problem) {
            return;
        }
        let is_first = !self.scopes.contains(&problem.scope) && self.scopes.insert(problem.scope.clone());
        if self.seen.len() < MAX_PROBLEMS {
            self.seen.insert(problem.clone());
            self.kept.push(problem);
        } else if is_first {
            self.kept.push(problem);
        } else if !std::mem::replace(&mut self.is_truncated, true) {
            let message = format!("After {MAX_PROBLEMS} messages, only the first one for each file is shown.");
            let remedy = "Fix those that are shown, and check again.";
            self.kept.push(Problem::for_file(problem.scope, problem.file, message, remedy));
        }
    }

    pub(super) fn extend(&mut self, problems: impl IntoIterator<Item = Problem>) {
        problems.into_iter().for_each(|problem| self.push(problem));
    }

    pub(super) fn as_slice(&self) -> &[Problem] {
        &self.kept
    }

    pub(super) fn into_vec(self) -> Vec<Problem> {
        self.kept
    }
}

/// The remedy if permission to read a file is denied. A file with secrets is refused if all users can read it.
pub(super) const USE_SUDO: &str = "Run the command with `sudo`. If the daemon cannot read it, give its group access.";

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(file: &str, message: impl ToString) -> Problem {
        Problem::for_file(Scope::JobFile(file.into()), file.into(), message.to_string(), "Fix it.")
    }

    #[test]
    fn a_full_list_still_keeps_one_problem_for_each_file() {
        let mut problems = Problems::default();
        problems.extend((0..MAX_PROBLEMS + 5).flat_map(|n| [problem("a", n), problem("a", 0)]));
        problems.extend([problem("b", 1), problem("b", 2)]);
        let [note, other] = &problems.as_slice()[MAX_PROBLEMS..] else { panic!("two more problems") };
        assert!(note.wrong.starts_with("After 10000 messages"), "{note}");
        assert_eq!(*other, problem("b", 1));
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(problem("a\n\x1b[2J", "Bad.").to_string(), "a\\n\\u{1b}[2J: Bad. Fix it.");
    }
}
