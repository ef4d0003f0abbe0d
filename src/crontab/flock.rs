//! Replaces a `flock` wrapper with a cronlatch lock, where that keeps the meaning.
//!
//! A job that has lost its wrapper no longer excludes the commands that still take the file lock. A file is therefore
//! converted either in all entries of the import or in none.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use super::lock_notes;
use super::note::{Note, NoteKind};
use super::parser::{self, Entry};
use super::source::{Line, Source};
use super::times::When;
use super::toml_text::string;
use crate::shell::lock_tools::{self, LONGEST_WAIT_SECONDS, TakenLock, WhenHeld, whole_seconds};
use crate::shell::program::base_name;
use crate::shell::words;

/// The most locks of one entry that get a note.
const MAX_NOTES: usize = 4;

/// Leaves room for the host name that `run_on = "every"` adds to a lock.
pub(super) const MAX_PATH_BYTES: usize = 120;

/// Without `flock`, the shell would run these itself instead of the programs of the same names.
const SHELL_BUILTINS: [&str; 6] = ["echo", "kill", "printf", "pwd", "test", "time"];
const NOT_SIMPLE: &str = "the line is more than one `flock FILE COMMAND`";

/// A command without its `flock` wrapper.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Unwrapped {
    pub command: String,
    /// The path of the file, which is also the lock's name, so that separate imports agree on it.
    lock: String,
    wait_seconds: u64,
}

/// The names of the lock files that a line which keeps its `flock`, or has another lock tool, may use. They have no
/// directory, because such a line can have a variable in its place, or change to it first.
#[derive(Debug, Default)]
pub(super) struct KeptFiles(HashSet<String>);

impl KeptFiles {
    pub(super) fn of(sources: &[Source]) -> Self {
        let mut kept = Self::default();
        let has_flock = |(_, line): (usize, Line<'_>)| matches!(line, Line::Entry(text) if mentions_flock(text));
        if sources.iter().flat_map(Source::lines).any(has_flock) {
            sources.iter().for_each(|source| kept.add_source(source));
        }
        kept
    }

    fn add_source(&mut self, source: &Source) {
        let mut takes_locks = false;
        parser::parse(source, |entry, _| {
            if mentions_flock(&entry.parts.command) || !taken_locks(&entry).is_empty() {
                takes_locks = true;
                if unwrap_entry(&entry, "sh").is_err() {
                    self.add_paths(&entry.original);
                }
            }
        });
        for (_, line) in source.lines().filter(|_| takes_locks) {
            if let Line::Variable(_, variable) = line {
                self.add_paths(&variable.value);
            }
        }
    }

    fn add_paths(&mut self, text: &str) {
        self.0.extend(text.split(|c| !is_path_char(c)).map(|path| base_name(path).to_owned()));
    }

    /// Returns the entry's command without `flock`, if possible, and a note for each lock that it takes.
    pub(super) fn convert(&self, entry: &Entry, shell: &str) -> (Option<Unwrapped>, Vec<Note>) {
        let locks = taken_locks(entry);
        let has_flock = mentions_flock(&entry.parts.command);
        let reason = match has_flock.then(|| unwrap_entry(entry, shell)) {
            Some(Ok(unwrapped)) if !self.0.contains(base_name(&unwrapped.lock)) => {
                let note = unwrapped.note(entry.line);
                return (Some(unwrapped), vec![note]);
            }
            Some(Ok(_)) => "another line may still lock its file",
            Some(Err(reason)) => reason,
            None => NOT_SIMPLE,
        };
        let note = |lock: &TakenLock<'_>| match lock.tool {
            "flock" => lock_notes::for_kept_flock(entry.line, reason, Some(lock)),
            _ => lock_notes::for_tool(entry.line, lock),
        };
        let mut notes: Vec<Note> = locks.iter().map(note).collect();
        if has_flock && notes.is_empty() {
            notes.push(lock_notes::for_kept_flock(entry.line, reason, None));
        }
        (None, notes)
    }
}

/// Returns the first use of each lock.
fn taken_locks(entry: &Entry) -> Vec<TakenLock<'_>> {
    let mut seen = HashSet::new();
    entry.script.programs().filter_map(lock_tools::find).filter(|lock| seen.insert(lock.name)).take(MAX_NOTES).collect()
}

impl Unwrapped {
    /// Returns the TOML keys that replace the wrapper.
    pub(super) fn settings(&self) -> String {
        let lock = format!("lock = {}", string(&self.lock));
        [lock].into_iter().chain(WhenHeld::after(self.wait_seconds).settings()).map(|setting| setting + "\n").collect()
    }

    fn note(&self, line: usize) -> Note {
        let limit = if self.wait_seconds == LONGEST_WAIT_SECONDS { " A run waits for at most 7 days." } else { "" };
        let problem =
            format!("`flock` was replaced with `lock = {}`, which applies to all hosts.{limit}", string(&self.lock));
        let remedy =
            "If a script or another crontab also locks that file, restore `flock` and set `hosts` to one host.";
        Note::new(line, NoteKind::Differs, problem, remedy)
    }
}

fn mentions_flock(command: &str) -> bool {
    command.contains("flock") && command.split(|c| !is_path_char(c)).any(|word| base_name(word) == "flock")
}

pub(super) fn is_path_char(c: char) -> bool {
    c.is_alphanumeric() || "/._-+@".contains(c)
}

/// Returns the usual spelling of a literal, absolute path.
pub(super) fn lock_name(path: &str) -> Option<String> {
    let is_plain = path.starts_with('/') && path.chars().all(is_path_char) && !path.contains("/..");
    let path: PathBuf = Path::new(path).components().collect();
    // These two are symbolic links on Linux.
    let resolved = [("/var/lock", "/run/lock"), ("/var/run", "/run")]
        .into_iter()
        .find_map(|(link, target)| Some(Path::new(target).join(path.strip_prefix(link).ok()?)));
    Some(resolved.unwrap_or(path).to_str()?.to_owned()).filter(|name| is_plain && name.len() <= MAX_PATH_BYTES)
}

fn unwrap_entry(entry: &Entry, shell: &str) -> Result<Unwrapped, &'static str> {
    if entry.when == When::Reboot || entry.intended_command.is_some() {
        return Err("the command is incomplete");
    }
    if taken_locks(entry).len() > 1 {
        return Err(NOT_SIMPLE);
    }
    unwrap(&entry.parts.command, shell)
}

/// Accepts `[cd DIRECTORY &&] flock [OPTION]... FILE COMMAND`. The error completes "It was kept because".
fn unwrap(line: &str, shell: &str) -> Result<Unwrapped, &'static str> {
    let cd = line.split_once("&&").filter(|(cd, _)| cd.starts_with("cd ") && is_one_command(cd));
    let (prefix, mut rest) = cd.map_or((String::new(), line), |(cd, rest)| (format!("{cd}&& "), rest.trim_start()));
    if !is_one_command(rest) || base_name(next_word(&mut rest)) != "flock" || mentions_flock(rest) {
        return Err(NOT_SIMPLE);
    }
    let wait_seconds = read_options(&mut rest)?;
    let lock = lock_name(unquote(next_word(&mut rest))).ok_or("its file is not a short, literal, absolute path")?;
    let mut script = rest;
    let command = match next_word(&mut script) {
        "-c" | "--command" => {
            let is_literal = script.len() > 2 && unquote(script).len() < script.len() && prefix.is_empty();
            if is_literal { unquote(script).to_owned() } else { format!("{prefix}{shell} -c {script}") }
        }
        program if SHELL_BUILTINS.contains(&program) => return Err("the shell has its own command of that name"),
        program if program.starts_with(|c: char| c.is_alphanumeric() || "/.~$\"'".contains(c)) => prefix + rest,
        _ => return Err(NOT_SIMPLE),
    };
    if command.trim().is_empty() { Err(NOT_SIMPLE) } else { Ok(Unwrapped { command, lock, wait_seconds }) }
}

fn is_one_command(text: &str) -> bool {
    let line = words::split(text);
    line.commands.len() == 1 && !line.is_unterminated && !text.trim_end().ends_with('&')
}

/// Consumes the options of flock(1), and returns how long it waits for the lock.
fn read_options(rest: &mut &str) -> Result<u64, &'static str> {
    const UNKNOWN: &str = "one of its options has no equivalent";
    let (mut wait_seconds, mut is_blocking) = (LONGEST_WAIT_SECONDS, true);
    while rest.starts_with('-') {
        let word = next_word(rest);
        let (flags, attached) = match word.split_once('=').unwrap_or((word, "")) {
            ("--nb" | "--nonblock" | "--nonblocking", _) => ("n", ""),
            ("--wait" | "--timeout", value) => ("w", value),
            ("--conflict-exit-code", value) => ("E", value),
            ("--shared", _) => ("s", ""),
            ("--" | "--exclusive" | "--close" | "--no-fork" | "--verbose", _) => ("", ""),
            _ => word[1..].split_at(word.find(['w', 'E']).unwrap_or(word.len() - 1)),
        };
        for flag in flags.chars() {
            let mut value = || if attached.is_empty() { next_word(rest) } else { attached };
            match flag {
                'n' => is_blocking = false,
                'w' => wait_seconds = whole_seconds(value()).ok_or(UNKNOWN)?,
                // A skipped run has no exit code.
                'E' => _ = value(),
                'e' | 'x' | 'o' | 'F' => {}
                's' => return Err("a shared file lock has no equivalent"),
                _ => return Err(UNKNOWN),
            }
        }
    }
    Ok(if is_blocking { wait_seconds } else { 0 })
}

fn next_word<'a>(rest: &mut &'a str) -> &'a str {
    let (word, after) = rest.split_once([' ', '\t']).unwrap_or((rest, ""));
    *rest = after.trim_start_matches([' ', '\t']);
    word
}

/// Removes the quotes around `text` if the shell takes everything between them literally.
fn unquote(text: &str) -> &str {
    let inside = |quote: char| text.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    inside('\'').or_else(|| inside('"').filter(|inner| !inner.contains(['$', '`', '\\']))).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unwraps_an_exclusive_lock_around_one_command() {
        for (line, command, wait_seconds) in [
            ("flock -n /run/lock/a sync -a 'b; c' >>/x 2>&1", "sync -a 'b; c' >>/x 2>&1", 0),
            ("/usr/bin/flock -xn\t'/var/lock/a'  sync", "sync", 0),
            ("flock --nonblock -E 0 /var/run/lock//a sync", "sync", 0),
            ("flock -w 60 /run/lock/a sync", "sync", 60),
            ("flock -xw.5 /run/lock/a sync", "sync", 1),
            ("flock --timeout=0 /run/lock/a sync", "sync", 0),
            ("flock -n -w 5 /run/lock/a sync", "sync", 0),
            ("flock /run/lock/a -c 'cd /x && sync'", "cd /x && sync", LONGEST_WAIT_SECONDS),
            ("flock -n /run/lock/a -c \"sync $A\"", "/bin/sh -c \"sync $A\"", 0),
            ("flock -n /run/lock/a -c 'a; b' >/x", "/bin/sh -c 'a; b' >/x", 0),
            ("cd /x && flock -n /run/lock/a -c 'a; b'", "cd /x && /bin/sh -c 'a; b'", 0),
            ("cd /x&&flock -n /run/lock/a ./sync", "cd /x&& ./sync", 0),
        ] {
            let expected = Unwrapped { command: command.to_owned(), lock: "/run/lock/a".to_owned(), wait_seconds };
            assert_eq!(unwrap(line, "/bin/sh"), Ok(expected), "{line}");
        }
    }

    #[test]
    fn keeps_every_other_use() {
        for (line, reason) in [
            ("flock -sn /a sync", "shared"),
            ("flock -u /a sync", "options"),
            ("flock --new /a sync", "options"),
            ("flock -w $WAIT /a sync", "options"),
            ("flock -n /a time -v sync", "own command"),
            ("flock -n a.lock sync", "absolute"),
            ("flock -n /tmp/$USER sync", "absolute"),
            ("flock -n /a sync || alert", "more than"),
            ("prepare; flock -n /a sync", "more than"),
            ("flock -n /a flock -n /b sync", "more than"),
            ("sudo -u joe flock -n /a sync", "more than"),
            ("(flock -n 9 && sync) 9>/a", "more than"),
            ("flock -n /a >/dev/null", "more than"),
        ] {
            assert!(unwrap(line, "/bin/sh").is_err_and(|error| error.contains(reason)), "{line}");
        }
    }
}
