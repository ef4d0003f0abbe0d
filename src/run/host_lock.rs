//! Locks of this host alone, files in its state directory: they keep a job that also runs without the database from
//! running twice at a time, and twice for one trigger, when the database can't say so.

use std::fs::{File, OpenOptions};
use std::hash::Hasher;
use std::io::{self, Read, Seek, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::SecondsFormat;
use rustix::fs::{FlockOperation, flock};
use siphasher::sip::SipHasher13;
use tokio::time::timeout;

use crate::lock::Resource;
use crate::trigger::Trigger;

/// How long a run waits for the disk.
const PATIENCE: Duration = Duration::from_secs(2);

/// How long the shim of the run before may take to let go of it.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(10);

/// How long what a dead shim leaves may take to be found and killed.
const ORPHANS_DIE: Duration = Duration::from_secs(3);

/// So many triggers are remembered; more than can be handed out again by a clock that is set back a little.
const REMEMBERED: usize = 100;

/// The locks of this host.
#[derive(Clone, Debug)]
pub struct HostLocks {
    /// Where they are; `None` if there is no such place.
    folder: Option<PathBuf>,
}

/// A lock of this host, until the last copy of it is closed. The shim of a run has one, so that it outlives a daemon
/// that is killed, as long as anything of the run does.
#[derive(Debug)]
pub struct HostHold(OwnedFd);

/// The answer to an attempt to take one.
#[derive(Debug)]
pub enum HostLocked {
    /// The caller has it.
    Ours(HostHold),
    /// Another run does.
    Held,
    /// It is free, but this host has run the trigger.
    RanBefore,
}

impl HostLocks {
    /// Those in a state directory.
    pub fn new(state_dir: Option<&Path>) -> Self {
        Self { folder: state_dir.map(|folder| folder.join("host-locks")) }
    }

    /// Takes a lock for a trigger, which it remembers. `again`: also if the host has run it before.
    ///
    /// # Errors
    /// There is no state directory, or it can't be written in time.
    ///
    /// # Cancel safety
    /// Dropped, the trigger may be remembered; the lock is free.
    pub async fn take(&self, lock: &Resource, trigger: &Trigger, again: bool) -> io::Result<HostLocked> {
        let folder = self.folder.clone().ok_or_else(|| io::Error::other("no state directory is configured"))?;
        let at = trigger.scheduled_at.to_rfc3339_opts(SecondsFormat::AutoSi, true);
        let line = format!("{at} {} {}", trigger.origin.as_str(), trigger.job);
        let name = file_name(lock);
        let taking = tokio::task::spawn_blocking(move || take(&folder, &name, &line, again));
        match timeout(PATIENCE, taking).await {
            Ok(taken) => taken.map_err(io::Error::other)?,
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

impl HostHold {
    /// One that was handed over, or is on its way.
    pub(super) fn again(descriptor: OwnedFd) -> Self {
        Self(descriptor)
    }

    /// Frees it when what a shim that is gone has left is, too.
    ///
    /// # Cancel safety
    /// Dropped, it is free at once.
    pub(super) async fn outlast_orphans(self) {
        tokio::time::sleep(ORPHANS_DIE).await;
    }

    pub(super) fn into_descriptor(self) -> OwnedFd {
        self.0
    }
}

impl AsFd for HostHold {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Names of locks may be longer than those of files.
fn file_name(lock: &Resource) -> String {
    let mut hasher = SipHasher13::new_with_keys(0, 0);
    hasher.write(lock.as_str().as_bytes());
    format!("{:016x}", hasher.finish())
}

#[expect(clippy::disallowed_methods, reason = "a thread that may block")]
fn take(folder: &Path, name: &str, line: &str, again: bool) -> io::Result<HostLocked> {
    std::fs::create_dir_all(folder)?;
    let options = OpenOptions::new().create(true).truncate(false).read(true).write(true).mode(0o600).clone();
    let file = options.open(folder.join(name))?;
    let mut tries = 0;
    while let Err(error) = flock(&file, FlockOperation::NonBlockingLockExclusive) {
        tries += 1;
        match error {
            rustix::io::Errno::WOULDBLOCK if tries == TRIES => return Ok(HostLocked::Held),
            rustix::io::Errno::WOULDBLOCK => std::thread::sleep(PAUSE),
            error => return Err(error.into()),
        }
    }
    if !remember(&file, line)? && !again {
        return Ok(HostLocked::RanBefore);
    }
    Ok(HostLocked::Ours(HostHold(file.into())))
}

/// Adds a trigger to those that a file remembers; false if it is there.
fn remember(mut file: &File, line: &str) -> io::Result<bool> {
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    let known: Vec<&str> = text.lines().collect();
    if known.contains(&line) {
        return Ok(false);
    }
    let kept = &known[known.len().saturating_sub(REMEMBERED - 1)..];
    let text = [kept, &[line, ""]].concat().join("\n");
    file.rewind()?;
    file.set_len(0)?;
    file.write_all(text.as_bytes())?;
    Ok(true)
}

#[cfg(test)]
mod tests {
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
    async fn a_lock_lives_as_long_as_its_last_copy_and_a_trigger_runs_once() {
        let folder = tempfile::tempdir().expect("a folder can be made");
        let locks = HostLocks::new(Some(folder.path()));
        let lock = Resource::new("job:rotate@a").expect("a lock");
        let take = |seconds, again| {
            let (locks, lock) = (&locks, &lock);
            async move { locks.take(lock, &trigger(seconds), again).await.expect("it can be written") }
        };
        let HostLocked::Ours(hold) = take(1, false).await else { panic!("nobody has it") };
        let copy = hold.as_fd().try_clone_to_owned().expect("a descriptor");
        drop(hold);
        assert!(matches!(take(2, false).await, HostLocked::Held));
        drop(copy);
        assert!(matches!(take(1, false).await, HostLocked::RanBefore));
        assert!(matches!(take(1, true).await, HostLocked::Ours(_)));
        assert!(matches!(take(2, false).await, HostLocked::Ours(_)), "it was held off before");
        for seconds in 3..=110 {
            assert!(matches!(take(seconds, false).await, HostLocked::Ours(_)));
        }
        assert!(matches!(take(11, false).await, HostLocked::RanBefore));
        assert!(matches!(take(1, false).await, HostLocked::Ours(_)), "nobody asks for what is so old");
        assert!(HostLocks::new(None).take(&lock, &trigger(1), false).await.is_err());
    }
}
