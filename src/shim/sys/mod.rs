//! All unsafe code of the crate, behind safe functions.
//!
//! Three functions have a precondition that types cannot express. They are visible only inside `shim`, and each
//! documents it under "Precondition": [`fork`], [`close_inherited_descriptors`] and [`adopt_inherited_descriptor`].
#![expect(unsafe_code, reason = "these system calls have no safe wrapper")]

mod process;
pub(super) mod signals;

use std::io;
use std::os::fd::{BorrowedFd, FromRawFd, OwnedFd, RawFd};

use nix::libc;
use nix::sys::signalfd::SignalFd;
use rustix::io::{Errno, FdFlags, fcntl_getfd, fcntl_setfd};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

pub(super) use process::{fork, try_wait_any};

/// Registers a descriptor with the tokio runtime, for reading and writing.
pub(crate) fn register(descriptor: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    // SAFETY: an `OwnedFd` keeps the same descriptor open until it is dropped, which happens after deregistration.
    Ok(unsafe { AsyncFd::register_with_interest(descriptor, Interest::READABLE | Interest::WRITABLE) }?)
}

/// Registers a signalfd with the tokio runtime.
pub(super) fn register_signalfd(signals: SignalFd) -> io::Result<AsyncFd<SignalFd>> {
    // SAFETY: as in `register`; a `SignalFd` wraps an `OwnedFd`.
    Ok(unsafe { AsyncFd::register_with_interest(signals, Interest::READABLE) }?)
}

/// Takes ownership of a descriptor that was inherited across `execve`, and sets `FD_CLOEXEC` on it.
///
/// # Precondition
/// No other value owns the descriptor. This is checked through `FD_CLOEXEC`, which an inherited descriptor cannot have
/// and which is set on every descriptor that this program opens or adopts. The check is not atomic, so call this
/// before starting any thread.
pub(super) fn adopt_inherited_descriptor(number: RawFd) -> io::Result<OwnedFd> {
    if number <= 2 {
        return Err(Errno::BADF.into());
    }
    // SAFETY: the borrow is only passed to `fcntl`, which fails with `EBADF` if the descriptor is not open.
    let borrowed = unsafe { BorrowedFd::borrow_raw(number) };
    if fcntl_getfd(borrowed)?.contains(FdFlags::CLOEXEC) {
        return Err(Errno::BADF.into());
    }
    fcntl_setfd(borrowed, FdFlags::CLOEXEC)?;
    // SAFETY: the descriptor is open and has no other owner, as checked above.
    Ok(unsafe { OwnedFd::from_raw_fd(number) })
}

/// Closes all descriptors except the standard streams. Does nothing before Linux 5.9.
///
/// # Precondition
/// **The process must not have opened any descriptor yet.** Its owner would go on to use a closed or reused number.
pub(super) fn close_inherited_descriptors() {
    // SAFETY: by the precondition, no value owns any of them. Some C libraries have no wrapper for this call.
    unsafe { libc::syscall(libc::SYS_close_range, 3_u32, u32::MAX, 0_u32) };
}

/// Sets `FD_CLOEXEC` on all descriptors except the standard streams. Does nothing before Linux 5.11, where the flag is
/// set only on the descriptors that this program opened.
pub(super) fn close_descriptors_on_exec() {
    // SAFETY: this only sets a flag and closes nothing.
    unsafe { libc::syscall(libc::SYS_close_range, 3_u32, u32::MAX, libc::CLOSE_RANGE_CLOEXEC) };
}

/// Returns whether the system clock is synchronised, as `timedatectl` reports it (`adjtimex(2)`).
pub fn is_clock_synchronised() -> io::Result<bool> {
    // SAFETY: all zeros are a valid `timex`. Its `modes` are zero, so the call below changes nothing.
    let mut timex: libc::timex = unsafe { std::mem::zeroed() };
    // SAFETY: the pointer is valid for reads and writes.
    match unsafe { libc::adjtimex(&raw mut timex) } {
        -1 => Err(io::Error::last_os_error()),
        state => Ok(state != libc::TIME_ERROR && timex.status & libc::STA_UNSYNC == 0),
    }
}

/// Returns free heap memory to the kernel, which takes a few milliseconds. Call it after loading the configuration.
///
/// The freed syntax tree lies between the jobs that were built from it, and glibc by itself releases only the end of
/// the heap. With 10,000 jobs, that leaves 8 MB of 42 MB resident but unused.
pub fn trim_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: `malloc_trim(3)` is thread-safe and touches only free memory.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Keeps the heap of each thread from holding on to more than a megabyte at its end. Call it before starting a thread.
///
/// By default, glibc raises these thresholds to the size of the largest buffer that has been freed, such as that of a
/// configuration file, and [`trim_heap`] does not shorten the heaps of other threads.
pub(crate) fn limit_spare_heap() {
    #[cfg(target_env = "gnu")]
    for threshold in [libc::M_TRIM_THRESHOLD, libc::M_MMAP_THRESHOLD] {
        // SAFETY: `mallopt(3)` takes no pointer, and only changes when memory is requested and returned.
        unsafe { libc::mallopt(threshold, 1 << 20) };
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::{AsRawFd, IntoRawFd};

    use super::*;

    #[test]
    fn only_a_descriptor_without_an_owner_is_adopted() {
        let owned = std::fs::File::open("/dev/null").unwrap();
        assert!(adopt_inherited_descriptor(owned.as_raw_fd()).is_err());
        fcntl_setfd(&owned, FdFlags::empty()).unwrap();
        let adopted = adopt_inherited_descriptor(owned.into_raw_fd()).unwrap();
        assert!(adopt_inherited_descriptor(adopted.as_raw_fd()).is_err());
    }
}
