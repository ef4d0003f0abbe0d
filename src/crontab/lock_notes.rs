//! Explains which keys a job needs if its command still takes a lock of its own.

use super::flock::{MAX_PATH_BYTES, is_path_char, lock_name};
use super::lints::truncate;
use super::note::{Note, NoteKind};
use super::toml_text::string;
use crate::shell::lock_tools::{Scope, TakenLock, WhenHeld};

const ANY_HOST: &str = "but this job can now run on any host";

/// Returns the note for a lock tool other than `flock`.
pub(super) fn for_tool(line: usize, lock: &TakenLock<'_>) -> Note {
    let tool = truncate(lock.tool);
    let problem = match lock.scope {
        Scope::Host => format!("`{tool}` excludes processes on one host only, {ANY_HOST}."),
        Scope::Cluster => {
            format!("`{tool} lock` still applies to all hosts, but cronlatch cannot see who waits for it.")
        }
        Scope::Unknown => format!("`{tool}` appears to take a lock, which may apply to one host only, {ANY_HOST}."),
    };
    Note::new(line, NoteKind::Differs, problem, remedy(Some(lock)))
}

/// Returns the note for a `flock` that was not replaced. `lock` is `None` if its arguments could not be read.
pub(super) fn for_kept_flock(line: usize, reason: &str, lock: Option<&TakenLock<'_>>) -> Note {
    let problem = format!("`flock` excludes processes on one host only, {ANY_HOST}. It was kept because {reason}.");
    Note::new(line, NoteKind::Differs, problem, remedy(lock))
}

fn remedy(lock: Option<&TakenLock<'_>>) -> String {
    let setting = match lock.and_then(suggested_name) {
        Some(name) => format!("`lock = {}`", string(&name)),
        None => "the same `lock`".to_owned(),
    };
    let when_held = lock.map_or(WhenHeld::Unknown, |lock| lock.when_held);
    let keys = when_held.settings().join("` and `");
    let waiting = match when_held {
        WhenHeld::Skip => String::new(),
        WhenHeld::Wait { .. } => format!(" This job waits for the lock, so also set `{keys}`, or it will be skipped."),
        WhenHeld::Replace => format!(" To stop the previous run, as the wrapper does, also set `{keys}`."),
        WhenHeld::Unknown => {
            " If this job waits for the lock, also set `overlap = \"wait\"` and `wait_for`, or it will be skipped."
                .to_owned()
        }
    };
    let alternative = match lock.map(|lock| lock.scope) {
        Some(Scope::Cluster) => "Remove the wrapper once nothing else uses its lock.",
        _ => "Alternatively, give these jobs the same single host in `hosts`.",
    };
    format!("Set {setting} on every job that uses this lock.{waiting} {alternative}")
}

/// Returns a name only if every line with the same lock arrives at it, which rules out relative paths and variables.
fn suggested_name(lock: &TakenLock<'_>) -> Option<String> {
    let name = lock.name.filter(|name| (1..=MAX_PATH_BYTES).contains(&name.len()) && name.chars().all(is_path_char))?;
    match lock.scope {
        Scope::Cluster => Some(name.to_owned()),
        _ if lock.tool == "solo" => Some(format!("solo-{name}")),
        Scope::Unknown if !name.contains(['/', '.']) => Some(name.to_owned()),
        _ => lock_name(name),
    }
}
