//! Finds and executes a program as `execvp(3)` does, but with the job's own `PATH`.

use std::ffi::{CString, OsStr};
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::execve;
use rustix::io::{FdFlags, fcntl_setfd};

use super::{SetupError, setup_error};
use crate::env_file::exec_limits::Excess;
use crate::job::secrets::shown_program;
use crate::shim::sys;

/// Runs scripts that have no `#!` line.
const SHELL: &std::ffi::CStr = c"/bin/sh";

const DEFAULT_PATH: &str = "/bin:/usr/bin";

/// Executes `argv`, which gets the standard streams and `inherited`. Returns only on failure.
pub(super) fn execute(argv: &[CString], env: &[CString], inherited: Option<BorrowedFd<'_>>) -> SetupError {
    let Some(name) = argv.first() else {
        return setup_error("execute the command".to_owned(), "no program is specified");
    };
    // The job must not inherit descriptors that the daemon was started with.
    sys::close_descriptors_on_exec();
    if let Some(Err(error)) = inherited.map(|descriptor| fcntl_setfd(descriptor, FdFlags::empty())) {
        return SetupError { action: "pass on a descriptor".to_owned(), source: error.into() };
    }
    let path = Path::new(OsStr::from_bytes(name.as_bytes()));
    let shown = shown_program(path);
    let is_path = name.as_bytes().contains(&b'/');
    let error = if is_path { try_execute(name, argv, env) } else { search(argv, env) };
    let hint = match error {
        Errno::E2BIG => format!(" ({})", explain_size(argv, env)),
        Errno::ENOENT if shown != path.to_string_lossy() => " (each argument must be a separate item)".to_owned(),
        _ if !is_path => format!(" (searched PATH={:?})", search_path(env)),
        Errno::ENOENT if path.exists() => " (the file exists, but its interpreter does not)".to_owned(),
        _ => String::new(),
    };
    SetupError { action: format!("execute {shown:?}{hint}"), source: error.into() }
}

/// Explains `E2BIG`. It names no variable, because an oversized name is probably a misplaced secret.
fn explain_size(argv: &[CString], env: &[CString]) -> String {
    let cause = match Excess::of(argv.iter().chain(env).map(|text| text.as_bytes().len())) {
        Some(excess @ Excess::String { index, .. }) if index < argv.len() => format!("argument {index} takes {excess}"),
        Some(excess @ Excess::String { .. }) => format!("an environment variable takes {excess}"),
        Some(excess @ Excess::Total { .. }) => format!("the arguments and environment take {excess}"),
        // The kernel also counts the paths of the program and its interpreter.
        None => "the arguments and environment exceed the kernel's size limit".to_owned(),
    };
    format!("{cause}; pass large data in a file instead")
}

/// Returns the paths to try, one for each directory in `PATH`.
fn candidates(name: &CString, env: &[CString]) -> Vec<CString> {
    let directories = search_path(env).as_bytes().split(|byte| *byte == b':');
    let candidates = directories.filter_map(|directory| {
        let directory = if directory.is_empty() { b".".as_slice() } else { directory };
        let candidate = PathBuf::from(OsStr::from_bytes(directory)).join(OsStr::from_bytes(name.as_bytes()));
        CString::new(candidate.into_os_string().into_vec()).ok()
    });
    candidates.collect()
}

fn search_path(env: &[CString]) -> &OsStr {
    let path = env.iter().find_map(|variable| variable.as_bytes().strip_prefix(b"PATH="));
    OsStr::from_bytes(path.unwrap_or(DEFAULT_PATH.as_bytes()))
}

/// Tries each candidate. `EACCES` is returned only if no other candidate exists.
fn search(argv: &[CString], env: &[CString]) -> Errno {
    let mut denied = None;
    for candidate in candidates(&argv[0], env) {
        match try_execute(&candidate, argv, env) {
            Errno::ENOENT | Errno::ENOTDIR | Errno::ENODEV | Errno::ESTALE | Errno::ETIMEDOUT => {}
            Errno::EACCES => denied = Some(Errno::EACCES),
            other => return other,
        }
    }
    denied.unwrap_or(Errno::ENOENT)
}

fn try_execute(program: &CString, argv: &[CString], env: &[CString]) -> Errno {
    let Err(error) = execve(program, argv, env);
    if error != Errno::ENOEXEC {
        return error;
    }
    // Assume a script without a `#!` line.
    let mut shell_argv = vec![SHELL.to_owned(), program.clone()];
    shell_argv.extend(argv.iter().skip(1).cloned());
    let Err(error) = execve(SHELL, &shell_argv, env);
    error
}
