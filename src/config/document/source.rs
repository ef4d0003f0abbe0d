//! Reads a configuration file, checks its ownership, and maps byte offsets to lines and columns.

use std::cell::OnceCell;
use std::fs::{self, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use rustix::fs::OFlags;

use crate::config::problem::{Position, Problem, Scope};

#[derive(Debug)]
pub struct Source {
    pub path: PathBuf,
    pub scope: Scope,
    pub text: String,
    /// The byte offset of each line. Computed on first use and cached, because there may be thousands of problems.
    lines: OnceCell<Vec<usize>>,
}

impl Source {
    /// Far more than any configuration needs. Keeps a file named by mistake, such as a log, from exhausting memory.
    const MAX_BYTES: u64 = 16 * 1024 * 1024;

    /// Reads a whole file. A file with unsafe permissions is returned along with those problems, so that its other
    /// problems are reported too.
    pub fn read(path: &Path, scope: Scope, is_root: bool) -> (Option<Rc<Self>>, Vec<Problem>) {
        let problem =
            |message: String, remedy: &str| Problem::for_file(scope.clone(), path.to_owned(), message, remedy);
        let (metadata, bytes) = match read_bytes(path) {
            Ok(read) => read,
            Err(error) => {
                let unreadable =
                    problem(format!("Cannot read the file: {error}."), read_error_remedy(error.kind(), &scope));
                return (None, vec![unreadable]);
            }
        };
        let mut problems = if is_root { check_root_ownership(path, &scope, &metadata) } else { Vec::new() };
        if bytes.len() as u64 > Self::MAX_BYTES {
            let remedy = "Check that it is a cronlatch configuration file.";
            problems.push(problem("The file is larger than 16 MiB.".to_owned(), remedy));
            return (None, problems);
        }
        match String::from_utf8(bytes) {
            Ok(text) => (Some(Self::from_text(path, scope, text)), problems),
            Err(error) => {
                let at = error.utf8_error().valid_up_to();
                let readable = String::from_utf8_lossy(&error.as_bytes()[..at]).into_owned();
                let position = Some(Self::from_text(path, scope.clone(), readable).position(at));
                let not_utf8 = problem("Invalid UTF-8 at this position.".to_owned(), "Save the file as UTF-8.");
                problems.push(Problem { position, ..not_utf8 });
                (None, problems)
            }
        }
    }

    /// Wraps text that does not come from a file.
    pub fn from_text(path: &Path, scope: Scope, text: String) -> Rc<Self> {
        Rc::new(Self { path: path.to_owned(), scope, text, lines: OnceCell::new() })
    }

    pub fn position(&self, at: usize) -> Position {
        let line = self.line(at);
        let before = &self.text[self.line_starts()[line - 1]..self.text.floor_char_boundary(at)];
        Position { line, column: 1 + before.chars().count() }
    }

    /// Returns the 1-based line of a byte offset. Unlike [`Self::position`], the cost does not depend on line length.
    pub fn line(&self, at: usize) -> usize {
        self.line_starts().partition_point(|start| *start <= at)
    }

    fn line_starts(&self) -> &[usize] {
        self.lines.get_or_init(|| {
            let newlines = self.text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
            std::iter::once(0).chain(newlines.map(|(newline, _)| newline + 1)).collect()
        })
    }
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

/// The metadata comes from the open descriptor, so it describes the file that was read even if the path is replaced.
fn read_bytes(path: &Path) -> io::Result<(Metadata, Vec<u8>)> {
    // Without O_NONBLOCK, opening a named pipe blocks until it has a writer. Regular files ignore the flag.
    let nonblock = i32::try_from(OFlags::NONBLOCK.bits()).expect("open(2) flags fit in an int");
    let file = fs::OpenOptions::new().read(true).custom_flags(nonblock).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
    }
    // The extra byte lets `read_to_end` detect the end of the file without reallocating.
    let capacity = usize::try_from(metadata.len().min(Source::MAX_BYTES)).unwrap_or_default() + 1;
    let mut bytes = Vec::with_capacity(capacity);
    file.take(Source::MAX_BYTES + 1).read_to_end(&mut bytes)?;
    Ok((metadata, bytes))
}

fn read_error_remedy(kind: io::ErrorKind, scope: &Scope) -> &'static str {
    match (kind, scope) {
        (io::ErrorKind::NotFound, Scope::Settings) => "Create it, or specify another file with `--config FILE`.",
        (io::ErrorKind::PermissionDenied, _) => "Make it readable by the user that runs cronlatch.",
        (_, Scope::Settings) => "Specify a configuration file with `--config FILE`.",
        (_, Scope::JobFile(_)) => "Replace it with a TOML file, or remove it.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_and_lines_count_from_one() {
        let position =
            |text: &str, at| Source::from_text(Path::new("a"), Scope::Settings, text.to_owned()).position(at);
        assert_eq!(position("", 0), Position { line: 1, column: 1 });
        assert_eq!(position("a\nüüx\n", 6), Position { line: 2, column: 3 });
        assert_eq!(position("a\nüüx\n", 7), Position { line: 2, column: 4 });
        assert_eq!(position("a\n", 2), Position { line: 2, column: 1 });
        assert_eq!(position("a\n\n", 99), Position { line: 3, column: 1 }, "past the end is the end");
    }

    #[test]
    fn root_rejects_files_that_others_own_or_can_write() {
        assert!(writable_by_others(0o100664).is_some() && writable_by_others(0o100646).is_some());
        assert!(writable_by_others(0o100644).is_none() && writable_by_others(0o100600).is_none());
        assert!(non_root_owner(1000).is_some_and(|message| message.contains("1000")) && non_root_owner(0).is_none());
    }
}
