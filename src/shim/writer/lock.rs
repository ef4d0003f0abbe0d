//! Coordinates the writers of one file with `flock(2)`.

use std::fs::File;
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// A writer holds the lock only for one write or a few renames. If it is stopped meanwhile, it must not block the
/// others.
const LOCK_TIMEOUT: Duration = Duration::from_millis(500);

const RETRY_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LockMode {
    /// Held for writing, by any number of writers.
    Shared,
    /// Held for rotation.
    Exclusive,
}

/// A lock on an open file, released on drop.
#[derive(Debug)]
pub(super) struct FileLock<'a>(&'a File);

impl<'a> FileLock<'a> {
    /// Returns `None` after the timeout, or if the file system does not support locks.
    pub(super) fn acquire(file: &'a File, mode: LockMode) -> Option<Self> {
        let operation = match mode {
            LockMode::Shared => FlockOperation::NonBlockingLockShared,
            LockMode::Exclusive => FlockOperation::NonBlockingLockExclusive,
        };
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match flock(file, operation) {
                Ok(()) => return Some(Self(file)),
                Err(Errno::WOULDBLOCK | Errno::INTR) if Instant::now() < deadline => pause(),
                Err(_) => return None,
            }
        }
    }
}

impl Drop for FileLock<'_> {
    fn drop(&mut self) {
        // If this fails, closing the file releases the lock.
        flock(self.0, FlockOperation::Unlock).ok();
    }
}

#[expect(clippy::disallowed_methods, reason = "the writer is a process of its own, without a runtime")]
fn pause() {
    std::thread::sleep(RETRY_INTERVAL);
}
