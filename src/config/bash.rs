//! Checks that a job's `shell` script can run under bash.

use std::path::Path;

use super::problem::Problem;
use super::raw_job::RawJob;
use crate::job::Command;

/// Bash saves redirected descriptors from number 10 on, and the traps that find failures redirect one.
const MIN_OPEN_FILES: u64 = 16;

/// Refuses a script on a host without bash, where every run would fail.
pub fn require_bash(keys: &RawJob) -> Option<Problem> {
    let script = keys.command.located().filter(|command| matches!(command.value, Command::Shell(_)))?;
    let message = format!("`shell` needs {}, which this host lacks.", Command::BASH);
    let remedy = "Install bash, or use `command = [\"/bin/sh\", \"-c\", \"...\"]`, which has only the exit code of its \
                  last command.";
    (!Path::new(Command::BASH).exists()).then(|| script.location.clone().secret().problem(message, remedy))
}

pub fn validate_open_files(keys: &RawJob) -> Option<Problem> {
    keys.command.located().filter(|command| matches!(command.value, Command::Shell(_)))?;
    let limits = keys.process.limits.located()?;
    keys.process.resolve().limits.open_files.filter(|limit| *limit < MIN_OPEN_FILES)?;
    let message = format!("A `shell` script needs a `limits.open_files` of at least {MIN_OPEN_FILES}.");
    Some(limits.location.clone().without_value().problem(message, "Increase it, or use `command`.").cross_key())
}
