//! Sets signal masks and dispositions in the fork server, the shims and job processes.

use std::io;

use nix::libc;
use nix::sys::signal::{SigHandler, SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

/// Blocks all signals permanently, so that neither a terminal's INT nor a service manager's TERM ends a supervising
/// process before its job. Returns a descriptor that becomes readable on `SIGCHLD`.
pub(in crate::shim) fn block_all_and_watch_children() -> io::Result<SignalFd> {
    SigSet::all().thread_block()?;
    let children = SigSet::from(Signal::SIGCHLD);
    Ok(SignalFd::with_flags(&children, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?)
}

/// Discards pending signals, so that the descriptor is not readable until the next one.
pub(in crate::shim) fn drain(children: &SignalFd) {
    while let Ok(Some(_)) = children.read_signal() {}
}

/// Restores the default action of every signal, so that jobs start with the defaults even if the daemon was started by
/// `nohup`. The fork server does this once, and its descendants inherit the result. None of them needs a handler.
pub(in crate::shim) fn reset() -> io::Result<()> {
    for signal in Signal::iterator().filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP)) {
        // SAFETY: the default action runs no code in this process.
        unsafe { nix::sys::signal::signal(signal, SigHandler::SigDfl) }?;
    }
    (32..=64).try_for_each(reset_raw)
}

/// Resets a real-time signal, or one that the C library reserves (32 and 33). Its `sigaction` rejects the reserved
/// ones, yet its `posix_spawn`, which started this process, leaves them ignored.
fn reset_raw(number: libc::c_long) -> io::Result<()> {
    const MASK_BYTES: usize = 8;
    // The kernel's `struct sigaction`. The field order does not matter, because zero is the default of each.
    let default = [0_u64; 8];
    // SAFETY: `default` is at least as large as the structure that the kernel reads. Nothing is written, and no handler
    // is installed.
    let result = unsafe {
        libc::syscall(libc::SYS_rt_sigaction, number, default.as_ptr(), std::ptr::null_mut::<u64>(), MASK_BYTES)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Unblocks all signals, for the program that is executed next.
pub(in crate::shim) fn unblock() -> io::Result<()> {
    Ok(SigSet::empty().thread_set_mask()?)
}

/// Ignores the given signals, also in the program that is executed next.
pub(in crate::shim) fn ignore(numbers: &[i32]) -> io::Result<()> {
    for signal in numbers.iter().filter_map(|number| Signal::try_from(*number).ok()) {
        // SAFETY: ignoring a signal runs no code in this process.
        unsafe { nix::sys::signal::signal(signal, SigHandler::SigIgn) }?;
    }
    Ok(())
}
