//! Keeps the cronlatch binary open, so that fork servers have the daemon's version.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

/// An executable file that is kept open. After a package upgrade its path leads to another version, whose messages this
/// version may not understand.
#[derive(Debug)]
pub struct Executable(OwnedFd);

impl Executable {
    /// Opens the executable of this process. Requires `/proc`.
    pub fn own() -> io::Result<Self> {
        Self::at(Path::new("/proc/self/exe"))
    }

    /// Opens the file at `path`, which must be a `cronlatch` binary of this version.
    pub fn at(path: &Path) -> io::Result<Self> {
        Ok(Self(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?))
    }

    /// Returns another handle to the same file.
    pub fn copy(&self) -> io::Result<Self> {
        Ok(Self(self.0.try_clone()?))
    }

    /// Returns a path through which a child of this process can execute the file.
    pub(super) fn path(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}", self.0.as_raw_fd()))
    }
}
