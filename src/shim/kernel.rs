//! Checks that this process can use the system calls without which no job can be supervised.
//!
//! The calls are tried, because distributions backport them and seccomp filters deny them. The kernel's version is used
//! only to explain a failure. `clone3`, `close_range` and `cgroup.kill` are optional and are not checked.

use std::fmt;

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use rustix::process::{PidfdFlags, Signal, getpid, pidfd_open, pidfd_send_signal};

/// The first version with `PIDFD_NONBLOCK`; see `pidfd_open(2)`.
const MINIMUM: (u32, u32) = (5, 10);

/// A required system call is unavailable. `Display` names it and the cause, in lower case.
#[derive(Debug)]
pub(crate) struct UnsupportedKernel {
    call: &'static str,
    release: String,
    cause: Cause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    TooOld,
    Denied,
    /// The version is recent enough but the call is missing, as in a sandbox that emulates Linux.
    NotImplemented,
}

/// Returns the kernel's release if the required calls are available.
pub(crate) fn check_kernel() -> Result<String, UnsupportedKernel> {
    let release = rustix::system::uname().release().to_string_lossy().into_owned();
    let Some((call, errno)) = find_unavailable_call() else { return Ok(release) };
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let has_filter = status.lines().any(|line| line.strip_prefix("Seccomp:").is_some_and(|mode| mode.trim() == "2"));
    Err(UnsupportedKernel { call, cause: diagnose(errno, &release, has_filter), release })
}

/// Other errors, such as a lack of descriptors, say nothing about the kernel and are ignored.
fn find_unavailable_call() -> Option<(&'static str, Errno)> {
    let open = |flags| pidfd_open(getpid(), flags).err();
    // No signal is sent: with a descriptor that is not a pidfd, a working call fails with EBADF.
    let send_signal = || {
        let not_a_pidfd = rustix::fs::open("/", OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
        pidfd_send_signal(not_a_pidfd, Signal::URG).err()
    };
    let results = [
        ("pidfd_open", open(PidfdFlags::empty())),
        ("pidfd_open with PIDFD_NONBLOCK", open(PidfdFlags::NONBLOCK)),
        ("pidfd_send_signal", send_signal()),
    ];
    let mut errors = results.into_iter().filter_map(|(call, errno)| Some((call, errno?)));
    errors.find(|(_, errno)| [Errno::NOSYS, Errno::INVAL, Errno::PERM, Errno::ACCESS].contains(errno))
}

/// Seccomp profiles answer with EPERM, or with ENOSYS for calls that are newer than the profile.
fn diagnose(errno: Errno, release: &str, has_filter: bool) -> Cause {
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().ok());
    let is_old = numbers.next().flatten().zip(numbers.next().flatten()).is_some_and(|version| version < MINIMUM);
    match errno {
        // Allowing the call would not help on such a kernel.
        _ if is_old => Cause::TooOld,
        Errno::PERM | Errno::ACCESS => Cause::Denied,
        Errno::NOSYS if has_filter => Cause::Denied,
        _ => Cause::NotImplemented,
    }
}

impl UnsupportedKernel {
    /// Returns the fix, in lower case.
    pub(crate) fn remedy(&self) -> &'static str {
        match self.cause {
            Cause::TooOld => "upgrade the kernel (a container uses the kernel of its host)",
            Cause::Denied => {
                "allow pidfd_open and pidfd_send_signal in the container's seccomp profile or the unit's \
                 `SystemCallFilter`, or upgrade the container runtime"
            }
            Cause::NotImplemented => "use a kernel or sandbox that implements this call",
        }
    }
}

impl fmt::Display for UnsupportedKernel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self { call, release, cause }, (major, minor)) = (self, MINIMUM);
        match cause {
            Cause::TooOld => write!(f, "the kernel ({release}) is too old and lacks the system call {call}"),
            Cause::Denied => write!(f, "a seccomp filter blocks the system call {call} on this kernel ({release})"),
            Cause::NotImplemented => write!(f, "the kernel ({release}) does not support the system call {call}"),
        }?;
        write!(f, "; cronlatch needs the system calls of Linux {major}.{minor} or later")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tells_an_old_kernel_from_a_filter() {
        for (errno, release, has_filter, cause) in [
            (Errno::NOSYS, "4.18.0-553.el8_10.x86_64", false, Cause::TooOld),
            (Errno::INVAL, "5.4.0-216-generic", true, Cause::TooOld),
            (Errno::PERM, "5.9", true, Cause::TooOld),
            (Errno::PERM, "5.10.0-35-amd64", true, Cause::Denied),
            (Errno::NOSYS, "6.1.0", true, Cause::Denied),
            (Errno::NOSYS, "6.1.0", false, Cause::NotImplemented),
            (Errno::INVAL, "unknown", true, Cause::NotImplemented),
        ] {
            assert_eq!(diagnose(errno, release, has_filter), cause, "{errno} on {release}");
        }
    }
}
