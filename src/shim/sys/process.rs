//! Forks and reaps child processes.

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::os::unix::process::ExitStatusExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitStatus;

use nix::libc;
use nix::unistd::ForkResult;
use rustix::process::Pid;

/// From `linux/sched.h`.
const CLONE_INTO_CGROUP: u64 = 0x2_0000_0000;

/// The exit code of a forked process that panicked.
const PANICKED: i32 = 101;

/// Forks a child that runs `main` and exits with its result. The child never returns or unwinds into the caller.
///
/// The child is created directly in `cgroup` if possible (`CLONE_INTO_CGROUP`, `clone(2)`), because moving a process
/// there later waits for all forks on the machine.
///
/// # Precondition
/// **The process must be single-threaded**, as the fork server and the shims are. Otherwise the child could inherit a
/// lock, such as the allocator's, that no thread will release. Only debug builds check this, because user-mode
/// emulators add threads of their own.
pub(in crate::shim) fn fork(cgroup: Option<BorrowedFd<'_>>, main: impl FnOnce() -> i32) -> io::Result<Pid> {
    // The directory has two links, plus one for each thread.
    debug_assert!(!rustix::fs::stat("/proc/self/task").is_ok_and(|tasks| tasks.st_nlink > 3), "fork with threads");
    let forked = match cgroup {
        Some(cgroup) => fork_into(cgroup).or_else(|_| fork_plain()),
        None => fork_plain(),
    };
    if let Some(child) = forked? {
        return Ok(child);
    }
    let code = catch_unwind(AssertUnwindSafe(main)).unwrap_or(PANICKED);
    // SAFETY: `_exit` touches no memory of this process. `exit(3)` would run the parent's exit handlers.
    unsafe { libc::_exit(code) }
}

/// Returns `None` in the child.
fn fork_plain() -> io::Result<Option<Pid>> {
    // SAFETY: the process is single-threaded (see `fork`), so the child can do anything that the parent can.
    match unsafe { nix::unistd::fork() }? {
        ForkResult::Parent { child } => Ok(Pid::from_raw(child.as_raw())),
        ForkResult::Child => Ok(None),
    }
}

/// Returns `None` in the child.
fn fork_into(cgroup: BorrowedFd<'_>) -> io::Result<Option<Pid>> {
    let mut args = clone_args(cgroup);
    // SAFETY: without a stack or shared memory this is a fork, and the process is single-threaded (see `fork`). `args`
    // outlives the call, and its size is passed with it.
    match unsafe { libc::syscall(libc::SYS_clone3, &raw mut args, size_of::<libc::clone_args>()) } {
        -1 => Err(io::Error::last_os_error()),
        0 => Ok(None),
        pid => Ok(i32::try_from(pid).ok().and_then(Pid::from_raw)),
    }
}

/// Returns the arguments that make `clone3(2)` fork a child in `cgroup`.
fn clone_args(cgroup: BorrowedFd<'_>) -> libc::clone_args {
    // SAFETY: the structure holds only integers, so all zeros are valid.
    let mut args: libc::clone_args = unsafe { std::mem::zeroed() };
    args.exit_signal = libc::SIGCHLD.cast_unsigned().into();
    args.flags = CLONE_INTO_CGROUP;
    args.cgroup = cgroup.as_raw_fd().cast_unsigned().into();
    args
}

/// Returns a child that has exited or stopped, with its resource usage, without blocking (`wait4(2)`).
pub(in crate::shim) fn try_wait_any() -> io::Result<Option<(Pid, ExitStatus, libc::rusage)>> {
    let mut status = 0;
    // SAFETY: the structure holds only integers, so all zeros are valid.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: both pointers are valid for writes.
    match unsafe { libc::wait4(-1, &raw mut status, libc::WNOHANG | libc::WUNTRACED, &raw mut usage) } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(Pid::from_raw(pid).map(|pid| (pid, ExitStatus::from_raw(status), usage))),
    }
}
