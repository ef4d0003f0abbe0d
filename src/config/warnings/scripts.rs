//! Warns about scripts that were saved with Windows line endings or a byte order mark.

use std::collections::HashMap;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::programs::Program;
use crate::config::document::Location;
use crate::config::problem::Problem;
use crate::job::Command;
use crate::text::open_regular;

/// The kernel reads this much of a script to find its interpreter.
const HEAD_BYTES: u64 = 256;

#[derive(Clone, Copy)]
enum Flaw {
    ByteOrderMark,
    CarriageReturn { has_shebang: bool },
}

/// Reads each script once, however many jobs run it.
#[derive(Default)]
pub struct Scripts(HashMap<PathBuf, Option<Flaw>>);

impl Scripts {
    /// `directory` is the job's working directory, if it sets one.
    pub fn warning(&mut self, command: &Command, directory: Option<&Path>, location: &Location) -> Option<Problem> {
        let words: Vec<&str> = match command {
            Command::Argv(argv) => argv.iter().take(2).map(String::as_str).collect(),
            Command::Shell(line) => line.split_whitespace().take(2).collect(),
        };
        let (script, is_shell_operand) = match words[..] {
            [program, script] if Program::of(program) == Program::Shell && !script.starts_with('-') => (script, true),
            [program, ..] if program.contains('/') => (program, false),
            _ => return None,
        };
        let path = Some(directory.unwrap_or(Path::new("")).join(script)).filter(|path| path.is_absolute())?;
        let shown = path.display().to_string();
        let message = match (*self.0.entry(path).or_insert_with_key(|path| find_flaw(path)))? {
            Flaw::ByteOrderMark => format!("On this host, {shown} has a byte order mark, which hides its `#!` line."),
            Flaw::CarriageReturn { has_shebang } if has_shebang || is_shell_operand => format!(
                "On this host, {shown} has Windows line endings, so its first line ends in a carriage return and the \
                 script is likely to fail."
            ),
            Flaw::CarriageReturn { .. } => return None,
        };
        Some(
            location
                .problem(message, "Save it as UTF-8 with LF line endings and no byte order mark, as `dos2unix` does."),
        )
    }
}

fn find_flaw(path: &Path) -> Option<Flaw> {
    // Opening a device can have side effects.
    let (file, _) = path.is_file().then(|| open_regular(path).ok())??;
    let mut head = Vec::new();
    file.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
    let marked: [&[u8]; 3] = [b"\xef\xbb\xbf#!", b"\xff\xfe#\0!", b"\xfe\xff\0#\0!"];
    if marked.iter().any(|start| head.starts_with(start)) {
        return Some(Flaw::ByteOrderMark);
    }
    let line_end = head.iter().find(|byte| matches!(byte, b'\r' | b'\n'))?;
    (*line_end == b'\r').then(|| Flaw::CarriageReturn { has_shebang: head.starts_with(b"#!") })
}
