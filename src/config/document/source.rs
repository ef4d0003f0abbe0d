//! Reads a configuration file, checks its ownership, and maps byte offsets to lines and columns.

use std::cell::OnceCell;
use std::fs::{File, Metadata};
use std::io::{self, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::budget::{Budget, MAX_FILE_BYTES, MAX_TOTAL_BYTES};
use super::lexer::first_outside_comments;
use crate::config::problem::USE_SUDO;
use crate::config::problem::{Position, Problem, Scope};
use crate::text::{Text, describe_size, open_regular};

/// The distance in bytes between the positions that a [`Source`] remembers.
const CHECKPOINT_BYTES: usize = 256;

#[derive(Debug)]
pub struct Source {
    pub path: PathBuf,
    pub scope: Scope,
    pub text: String,
    /// Shared by all files of a configuration.
    pub(super) budget: Rc<Budget>,
    /// Computed on first use. Unlike a list of lines, they bound both the memory for very many lines and the time to
    /// find a column in a very long one.
    checkpoints: OnceCell<Vec<Position>>,
}

impl Source {
    /// Reads a whole file. A file with unsafe permissions is returned along with those problems, so that its other
    /// problems are reported too.
    pub fn read(path: &Path, scope: Scope, is_root: bool, budget: &Rc<Budget>) -> (Option<Rc<Self>>, Vec<Problem>) {
        let problem =
            |(message, remedy): (String, &str)| Problem::for_file(scope.clone(), path.to_owned(), message, remedy);
        let (file, metadata) = match open_regular(path) {
            Ok(opened) => opened,
            Err(error) => return (None, vec![problem(describe_read_error(&error, &scope))]),
        };
        let mut problems = if is_root { check_root_ownership(path, &scope, &metadata) } else { Vec::new() };
        let text = match read_text(file, metadata.len(), budget) {
            Ok(text) => text,
            Err(error) => {
                problems.push(problem(describe_read_error(&error, &scope)));
                return (None, problems);
            }
        };
        let invalid = first_outside_comments(text.as_str(), text.invalid_offsets());
        let source = Self::from_text(path, scope.clone(), text.into_string(), budget);
        let Some(at) = invalid else { return (Some(source), problems) };
        let not_utf8 = problem(("Invalid UTF-8 at this position.".to_owned(), "Save the file as UTF-8."));
        problems.push(Problem { position: Some(source.position(at)), ..not_utf8 });
        (None, problems)
    }

    /// Wraps text that is already decoded.
    pub fn from_text(path: &Path, scope: Scope, mut text: String, budget: &Rc<Budget>) -> Rc<Self> {
        text.shrink_to_fit();
        Rc::new(Self { path: path.to_owned(), scope, text, budget: Rc::clone(budget), checkpoints: OnceCell::new() })
    }

    pub fn position(&self, at: usize) -> Position {
        let (bytes, at) = (self.text.as_bytes(), self.text.floor_char_boundary(at));
        let checkpoints = self.checkpoints.get_or_init(|| {
            let mut position = Position { line: 1, column: 1 };
            let mut checkpoints = vec![position];
            for chunk in bytes.chunks(CHECKPOINT_BYTES) {
                position = advance(position, chunk);
                checkpoints.push(position);
            }
            checkpoints
        });
        advance(checkpoints[at / CHECKPOINT_BYTES], &bytes[at - at % CHECKPOINT_BYTES..at])
    }

    /// Returns the 1-based line of a byte offset.
    pub fn line(&self, at: usize) -> usize {
        self.position(at).line
    }
}

fn advance(mut position: Position, bytes: &[u8]) -> Position {
    for byte in bytes {
        match byte {
            b'\n' => position = Position { line: position.line + 1, column: 1 },
            // These continue a character.
            0x80..=0xbf => {}
            _ => position.column += 1,
        }
    }
    position
}

/// Rejects a path that a user other than root owns or can write, because that user could run commands as root.
pub fn check_root_ownership(path: &Path, scope: &Scope, metadata: &Metadata) -> Vec<Problem> {
    let problem = |message: String, command: &str| {
        let remedy = format!("Run `{command} {}`.", path.display());
        Problem::for_file(scope.clone(), path.to_owned(), message, remedy)
    };
    let owned = non_root_owner(metadata.uid()).map(|message| problem(message, "chown root"));
    let open = writable_by_others(metadata.mode()).map(|message| problem(message, "chmod go-w"));
    owned.into_iter().chain(open).collect()
}

fn non_root_owner(uid: u32) -> Option<String> {
    (uid != 0).then(|| format!("This path is owned by user ID {uid}, who could use it to run jobs as root."))
}

fn writable_by_others(mode: u32) -> Option<String> {
    const GROUP_OR_OTHERS: u32 = 0o022;
    (mode & GROUP_OR_OTHERS != 0).then(|| {
        format!(
            "This path is writable by its group or by other users (mode {:04o}), who could use it to run jobs as root.",
            mode & 0o7777
        )
    })
}

/// Checks the size first, so that a file over a limit is not read at all.
fn read_text(file: File, size: u64, budget: &Budget) -> io::Result<Text> {
    if size > MAX_FILE_BYTES {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    if !budget.admit_file(size) {
        return Err(io::ErrorKind::QuotaExceeded.into());
    }
    // Without a buffer, a small file takes several system calls.
    Text::read(BufReader::with_capacity(1024, file), MAX_FILE_BYTES)
}

/// Returns a message and a remedy.
fn describe_read_error(error: &io::Error, scope: &Scope) -> (String, &'static str) {
    match error.kind() {
        io::ErrorKind::FileTooLarge => (
            format!("The file is larger than {}.", describe_size(MAX_FILE_BYTES)),
            "Check that it is a cronlatch configuration file.",
        ),
        io::ErrorKind::QuotaExceeded => (
            format!("With this file, the configuration is larger than {}.", describe_size(MAX_TOTAL_BYTES)),
            "Remove jobs, or move long scripts and input to separate files.",
        ),
        kind => (format!("Cannot read the file: {error}."), read_error_remedy(kind, scope)),
    }
}

fn read_error_remedy(kind: io::ErrorKind, scope: &Scope) -> &'static str {
    match (kind, scope) {
        (io::ErrorKind::NotFound, Scope::Settings) => "Create it, or specify another file with `--config FILE`.",
        (io::ErrorKind::PermissionDenied, _) => USE_SUDO,
        (_, Scope::Settings) => "Specify a configuration file with `--config FILE`.",
        (_, Scope::JobFile(_)) => "Replace it with a TOML file, or remove it.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_and_lines_count_from_one() {
        let position = |text: &str, at| {
            Source::from_text(Path::new("a"), Scope::Settings, text.to_owned(), &Rc::default()).position(at)
        };
        assert_eq!(position("", 0), Position { line: 1, column: 1 });
        assert_eq!(position("a\nüüx\n", 6), Position { line: 2, column: 3 });
        assert_eq!(position("a\nüüx\n", 7), Position { line: 2, column: 4 });
        assert_eq!(position("a\n", 2), Position { line: 2, column: 1 });
        assert_eq!(position("a\n\n", 99), Position { line: 3, column: 1 }, "past the end is the end");
        let long = format!("{}{}", "a\n".repeat(200), "€".repeat(300));
        for column in 1..=301 {
            assert_eq!(position(&long, 400 + 3 * (column - 1)), Position { line: 201, column });
        }
    }

    #[test]
    fn root_rejects_files_that_others_own_or_can_write() {
        assert!(writable_by_others(0o100664).is_some() && writable_by_others(0o100646).is_some());
        assert!(writable_by_others(0o100644).is_none() && writable_by_others(0o100600).is_none());
        assert!(non_root_owner(1000).is_some_and(|message| message.contains("1000")) && non_root_owner(0).is_none());
    }
}
