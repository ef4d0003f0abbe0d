//! File locks in the state directory, for jobs that may run without the database.
//!
//! The `flock` on a file prevents overlapping runs. Its contents, a list of recent triggers, prevent duplicate runs.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::hash::Hasher;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chrono::SecondsFormat;
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use siphasher::sip::SipHasher13;

use super::{is_disk_full, with_disk_timeout};
use crate::lock::Resource;
use crate::run::supervisor::ORPHAN_CLEANUP_TIME;
use crate::trigger::Trigger;

/// A held lock is retried briefly, because the previous run's shim may be about to close it.
const LOCK_TRIES: u32 = 20;
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(10);

/// More triggers than can be dispatched a second time after the clock is set back slightly.
const REMEMBERED_TRIGGERS: usize = 100;

/// The name of the directory of lock files, in the state directory.
pub(super) const DIRECTORY: &str = "host-locks";

/// The lists of triggers that did not fit on the disk, by the path of their file.
type Unsaved = Mutex<HashMap<PathBuf, String>>;

/// The locks that are local to this host.
#[derive(Clone, Debug)]
pub struct HostLocks {
    /// `None` if there is no state directory.
    directory: Option<PathBuf>,
    unsaved: Arc<Unsaved>,
}

/// A held host lock, which is released when the last copy of its descriptor is closed. The run's shim keeps a copy, so
/// the lock lasts as long as the job's processes even if the daemon is killed.
#[derive(Debug)]
pub struct HostLockGuard(pub(in crate::run) OwnedFd);

/// The outcome of [`HostLocks::take`].
#[derive(Debug)]
pub enum HostLockOutcome {
    /// The caller now holds the lock.
    Ours(HostLockGuard),
    /// Another run holds the lock.
    Held,
    /// The lock is free, but this host has already run the trigger.
    RanBefore,
}

impl HostLocks {
    /// Uses lock files under `state_dir`.
    pub fn new(state_dir: Option<&Path>) -> Self {
        Self { directory: state_dir.map(|directory| directory.join(DIRECTORY)), unsaved: Arc::default() }
    }

    /// Takes `lock` and remembers `trigger`. With `allow_repeat`, a trigger that has already run is accepted too.
    ///
    /// # Errors
    /// Fails if there is no state directory, or if it cannot be written in time.
    ///
    /// # Cancel safety
    /// If the future is dropped, the lock is released, but the trigger may be remembered.
    pub async fn take(&self, lock: &Resource, trigger: &Trigger, allow_repeat: bool) -> io::Result<HostLockOutcome> {
        let directory = self.directory.clone().ok_or_else(|| io::Error::other("no state directory is configured"))?;
        let at = trigger.scheduled_at.to_rfc3339_opts(SecondsFormat::AutoSi, true);
        let line = format!("{at} {} {}", trigger.origin.as_str(), trigger.job);
        let (name, unsaved) = (file_name(lock), self.unsaved.clone());
        with_disk_timeout(move || take_blocking(&directory, &name, &line, allow_repeat, &unsaved)).await
    }
}

impl HostLockGuard {
    /// Releases the lock once the processes left by a dead shim should be gone, or at once if the future is dropped.
    pub(in crate::run) async fn release_after_orphan_cleanup(self) {
        tokio::time::sleep(ORPHAN_CLEANUP_TIME).await;
    }
}

impl AsFd for HostLockGuard {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Hashes the lock's name, which may be too long for a file name.
fn file_name(lock: &Resource) -> String {
    let mut hasher = SipHasher13::new_with_keys(0, 0);
    hasher.write(lock.as_str().as_bytes());
    format!("{:016x}", hasher.finish())
}

#[expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]
fn take_blocking(
    directory: &Path,
    name: &str,
    line: &str,
    allow_repeat: bool,
    unsaved: &Unsaved,
) -> io::Result<HostLockOutcome> {
    std::fs::create_dir_all(directory)?;
    let options = OpenOptions::new().create(true).truncate(false).read(true).write(true).mode(0o600).clone();
    let file = options.open(directory.join(name))?;
    let mut tries = 0;
    while let Err(error) = flock(&file, FlockOperation::NonBlockingLockExclusive) {
        tries += 1;
        match error {
            rustix::io::Errno::WOULDBLOCK if tries == LOCK_TRIES => return Ok(HostLockOutcome::Held),
            rustix::io::Errno::WOULDBLOCK => std::thread::sleep(LOCK_RETRY_DELAY),
            error => return Err(error.into()),
        }
    }
    if !remember_trigger(&file, directory.join(name), line, unsaved)? && !allow_repeat {
        return Ok(HostLockOutcome::RanBefore);
    }
    Ok(HostLockOutcome::Ours(HostLockGuard(file.into())))
}

/// Adds `line` to the file's list of triggers. Returns false if it was already there.
fn remember_trigger(mut file: &File, path: PathBuf, line: &str, unsaved: &Unsaved) -> io::Result<bool> {
    let mut text = unsaved.lock().get(&path).cloned().unwrap_or_default();
    if text.is_empty() {
        file.read_to_string(&mut text)?;
    }
    let known: Vec<&str> = text.lines().collect();
    if known.contains(&line) {
        return Ok(false);
    }
    let kept = &known[known.len().saturating_sub(REMEMBERED_TRIGGERS - 1)..];
    let text = [kept, &[line, ""]].concat().join("\n");
    // Truncating first would give the file's space to other writers.
    match file.write_all_at(text.as_bytes(), 0).and_then(|()| file.set_len(text.len() as u64)) {
        Ok(()) => unsaved.lock().remove(&path),
        Err(error) if is_disk_full(&error) => unsaved.lock().insert(path, text),
        Err(error) => return Err(error),
    };
    Ok(true)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use chrono::{DateTime, TimeDelta};

    use super::*;
    use crate::job::JobName;
    use crate::trigger::{Origin, Target};

    fn trigger(seconds: i64) -> Trigger {
        Trigger {
            job: JobName::new("rotate").expect("a name"),
            scheduled_at: DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds),
            target: Target::fleet(),
            origin: Origin::schedule(),
        }
    }

    #[tokio::test]
    async fn a_lock_lasts_until_its_last_copy_is_closed_and_a_trigger_runs_once() {
        let directory = tempfile::tempdir().expect("a directory can be made");
        let locks = HostLocks::new(Some(directory.path()));
        let lock = Resource::new("job:rotate@a").expect("a lock");
        let take = |seconds, allow_repeat| {
            let (locks, lock) = (&locks, &lock);
            async move { locks.take(lock, &trigger(seconds), allow_repeat).await.expect("it can be written") }
        };
        let HostLockOutcome::Ours(guard) = take(1, false).await else { panic!("the lock is free") };
        let copy = guard.as_fd().try_clone_to_owned().expect("a descriptor");
        drop(guard);
        assert_matches!(take(2, false).await, HostLockOutcome::Held);
        drop(copy);
        assert_matches!(take(1, false).await, HostLockOutcome::RanBefore);
        assert_matches!(take(1, true).await, HostLockOutcome::Ours(_));
        assert!(matches!(take(2, false).await, HostLockOutcome::Ours(_)), "a blocked trigger is not remembered");
        for seconds in 3..=110 {
            assert_matches!(take(seconds, false).await, HostLockOutcome::Ours(_));
        }
        assert_matches!(take(11, false).await, HostLockOutcome::RanBefore);
        assert!(matches!(take(1, false).await, HostLockOutcome::Ours(_)), "old triggers are forgotten");
        assert!(HostLocks::new(None).take(&lock, &trigger(1), false).await.is_err());
    }
}
