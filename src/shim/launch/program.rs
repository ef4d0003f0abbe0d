use std::ffi::{CString, OsStr};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::execve;

use super::{Failed, refused};

/// What reads a script without an interpreter line, as `execvp(3)` has it.
const SHELL: &std::ffi::CStr = c"/bin/sh";

/// Where programs are searched for without a `PATH`, as `execvp(3)` has it.
const PATH: &str = "/bin:/usr/bin";

/// Executes a program; comes back only if that fails.
pub(super) fn execute(argv: &[CString], env: &[CString]) -> Failed {
    let Some(name) = argv.first() else {
        return refused("execute the command".to_owned(), "no program is specified");
    };
    close_all_but_streams();
    let shown = Path::new(OsStr::from_bytes(name.as_bytes()));
    if name.as_bytes().contains(&b'/') {
        let error = try_one(name, argv, env);
        return Failed { what: format!("execute {shown:?}{}", hint(error, shown)), error: error.into() };
    }
    let error = search(argv, env);
    Failed { what: format!("execute {shown:?} (searched PATH={:?})", path_of(env)), error }
}

/// Where a program may be, in this order: where its name says, or in the folders of `PATH`.
pub(super) fn candidates(name: &CString, env: &[CString]) -> Vec<CString> {
    if name.as_bytes().contains(&b'/') {
        return vec![name.clone()];
    }
    let folders = path_of(env).as_bytes().split(|byte| *byte == b':');
    let candidates = folders.filter_map(|folder| {
        let folder = if folder.is_empty() { b".".as_slice() } else { folder };
        let candidate = PathBuf::from(OsStr::from_bytes(folder)).join(OsStr::from_bytes(name.as_bytes()));
        CString::new(candidate.into_os_string().into_vec()).ok()
    });
    candidates.collect()
}

fn path_of(env: &[CString]) -> &OsStr {
    let path = env.iter().find_map(|variable| variable.as_bytes().strip_prefix(b"PATH="));
    OsStr::from_bytes(path.unwrap_or(PATH.as_bytes()))
}

/// Tries the folders of `PATH` in order, as `execvp(3)` does: not allowed is said only if it is found
/// nowhere else.
fn search(argv: &[CString], env: &[CString]) -> io::Error {
    let mut refused = None;
    for candidate in candidates(&argv[0], env) {
        match try_one(&candidate, argv, env) {
            Errno::ENOENT | Errno::ENOTDIR | Errno::ENODEV | Errno::ESTALE | Errno::ETIMEDOUT => {}
            Errno::EACCES => refused = Some(Errno::EACCES),
            other => return other.into(),
        }
    }
    refused.unwrap_or(Errno::ENOENT).into()
}

fn try_one(program: &CString, argv: &[CString], env: &[CString]) -> Errno {
    let Err(error) = execve(program, argv, env);
    if error != Errno::ENOEXEC {
        return error;
    }
    // A script without an interpreter line.
    let mut shell_argv = vec![SHELL.to_owned(), program.clone()];
    shell_argv.extend(argv.iter().skip(1).cloned());
    let Err(error) = execve(SHELL, &shell_argv, env);
    error
}

/// What `ENOENT` means for a file that is there: its interpreter is not.
fn hint(error: Errno, program: &Path) -> &'static str {
    if error == Errno::ENOENT && program.exists() { " (the file exists, but its interpreter does not)" } else { "" }
}

/// Lets the kernel close everything but the three streams on exec: what the daemon was started with
/// (`close_range(2)`, Linux 5.11; before that all of ours is closed, for it was opened so).
fn close_all_but_streams() {
    // SAFETY: it marks descriptors for the exec that follows and closes nothing now.
    #[expect(unsafe_code, reason = "the C library of some systems has no function for it")]
    unsafe {
        nix::libc::syscall(nix::libc::SYS_close_range, 3_u32, u32::MAX, nix::libc::CLOSE_RANGE_CLOEXEC);
    }
}
