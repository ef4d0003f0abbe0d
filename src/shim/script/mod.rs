//! Finds the first failure that a job's `shell` script does not handle.
//!
//! A shell exits with the code of its last command. `set -e` and `pipefail` would reveal earlier failures, but they also
//! change which commands run. Instead, the script is preceded by `traps.bash`, which only observes. Its arguments are
//! the number of an inherited memfd and the job's `success_codes`. The shell and each subshell append at most one line
//! `LINE CODE` to that file. The line `exit` says that the script has chosen its own exit code. That outweighs any
//! failure but one that is marked `misled`, which the script looked for in the exit code of a pipeline that hides it.

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::FileExt;

use rustix::fs::{MemfdFlags, OFlags, fcntl_setfl, memfd_create};
use rustix::process::{Resource, getrlimit};
use serde::{Deserialize, Serialize};

use super::Exit;
use crate::job::SuccessCodes;

const TRAPS: &str = include_str!("traps.bash");

/// Shares the first line with the script, so that line numbers stay as they are. The traps come from a variable, which
/// keeps them out of `ps` and of the patterns of `pkill -f`.
const PREFIX: &str = "eval \"$CRONLATCH_TRAPS\"; ";

/// Far from the descriptors that scripts choose for themselves, such as 9 and 200.
const LOWEST_DESCRIPTOR: u64 = 240;

/// The writer runs as the job's user, and is not trusted.
const MAX_REPORT_BYTES: u64 = 1 << 20;

/// A command of a `shell` script that failed, although the script's exit code does not show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptFailure {
    /// The line of the script, from 1.
    pub line: u32,
    /// The exit code of the command.
    pub code: u8,
}

impl std::fmt::Display for ScriptFailure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { line, code } = self;
        let remark = match code {
            126 => "the command cannot be executed",
            127 => "the command was not found",
            _ => "if that is expected, write `{ COMMAND || true; }`",
        };
        write!(f, "line {line}, exit code {code} ({remark})")
    }
}

/// Receives the reports of one script.
#[derive(Debug)]
pub(super) struct ScriptWatch {
    reports: File,
    success: SuccessCodes,
}

impl ScriptWatch {
    pub(super) fn new(success: SuccessCodes) -> io::Result<Self> {
        let memfd = memfd_create("shell-failures", MemfdFlags::CLOEXEC)?;
        fcntl_setfl(&memfd, OFlags::APPEND)?;
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let lowest = LOWEST_DESCRIPTOR.min(limit / 2) as i32;
        Ok(Self { reports: rustix::io::fcntl_dupfd_cloexec(memfd, lowest)?.into(), success })
    }

    /// The descriptor that the shell must inherit, if [`Self::install`] has added the traps to `argv`.
    pub(super) fn descriptor(&self, argv: &[CString]) -> Option<BorrowedFd<'_>> {
        argv.last()?.as_bytes().starts_with(PREFIX.as_bytes()).then(|| self.reports.as_fd())
    }

    /// Adds the traps to the arguments `bash -c SCRIPT` and to the environment.
    ///
    /// In POSIX mode, bash ends a script where any `/bin/sh` does, for example if `.` cannot read its file. It also
    /// reads no startup files.
    pub(super) fn install(&self, argv: &mut Vec<CString>, env: &mut Vec<CString>) -> io::Result<()> {
        let script = argv.pop().unwrap_or_default();
        argv.insert(1, c"--posix".to_owned());
        if is_one_command(&script.to_string_lossy()) {
            argv.push(script);
            return Ok(());
        }
        argv.push(CString::new([PREFIX.as_bytes(), script.as_bytes()].concat())?);
        let codes: Vec<String> = self.success.iter().map(|code| code.to_string()).collect();
        let descriptor = self.reports.as_raw_fd();
        env.push(CString::new(format!("CRONLATCH_TRAPS=set -- {descriptor} '{}'\n{TRAPS}", codes.join(" ")))?);
        Ok(())
    }

    /// Returns the failure that `exit` does not show, if any. If `exit` is a success, the failure's code replaces it.
    pub(super) fn apply(&self, exit: &mut Exit) -> Option<ScriptFailure> {
        let Exit::Code(code) = exit else { return None };
        let mut bytes = vec![0; self.reports.metadata().ok()?.len().min(MAX_REPORT_BYTES) as usize];
        self.reports.read_exact_at(&mut bytes, 0).ok()?;
        let failure = first_failure(&String::from_utf8_lossy(&bytes)).filter(|it| i32::from(it.code) != *code)?;
        if self.success.has(*code) {
            *code = failure.code.into();
        }
        Some(failure)
    }
}

/// Whether the exit code shows every failure. Such a script needs no traps, which would double the time that it takes to
/// start.
fn is_one_command(script: &str) -> bool {
    !script.trim().replace(">&", ">").contains([';', '|', '&', '(', '`', '\n']) && !script.contains("eval")
}

fn first_failure(reports: &str) -> Option<ScriptFailure> {
    let has_own_code = reports.lines().any(|line| line == "exit");
    let mut words = reports.lines().find(|line| !has_own_code || line.ends_with(" misled"))?.split(' ');
    let (line, code) = (words.next()?, words.next()?);
    Some(ScriptFailure { line: line.parse().ok()?, code: code.parse().ok()? })
}

#[cfg(test)]
mod tests;
