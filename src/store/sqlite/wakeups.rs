//! Wakes the other processes that use the database, through inotify events on its [gate].
//!
//! Correctness does not depend on this: daemons and waiters also poll once a second. Sending a wake-up never changes the
//! content of the file.
//!
//! A daemon uses up to two inotify instances, and a waiting command one. If `fs.inotify.max_user_instances` leaves
//! none, they poll every 250 ms for a lock.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::fs::{AtFlags, CWD, OFlags, Timespec, Timestamps, UTIME_NOW, utimensat};
use tokio::net::unix::pipe::Receiver;

use super::{access, gate};

#[derive(Clone, Copy, Debug)]
pub(super) enum Topic {
    /// There is a new request for the daemons. The sender touches the file.
    Request,
    /// A lock that may have waiters was released. The sender opens the file for reading and closes it.
    Release,
}

#[derive(Debug)]
pub(super) struct Wakeup {
    topic: Topic,
    path: PathBuf,
    /// Created by the first wait, because a user may have only a few inotify instances.
    watch: OnceLock<Receiver>,
}

impl Wakeup {
    pub(super) fn new(database: &Path, topic: Topic) -> Self {
        Self { topic, path: access::companion(database, gate::SUFFIX), watch: OnceLock::new() }
    }

    /// Wakes every process that waits. Call it after the commit.
    pub(super) fn send(&self) {
        let sent = match self.topic {
            Topic::Request => {
                let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
                let times = Timestamps { last_access: now, last_modification: now };
                utimensat(CWD, &self.path, &times, AtFlags::SYMLINK_NOFOLLOW).map_err(io::Error::from)
            }
            Topic::Release => {
                let flags = (OFlags::NONBLOCK | OFlags::NOFOLLOW).bits().cast_signed();
                OpenOptions::new().read(true).custom_flags(flags).open(&self.path).map(drop)
            }
        };
        if let Err(error) = sent {
            tracing::debug!("Cannot wake other processes, so they will see the change at their next poll: {error}");
        }
    }

    /// Waits until a wake-up has been sent since the previous call. The first call returns at once, because it cannot
    /// know. Cancel safe.
    pub(super) async fn received(&self) -> io::Result<()> {
        let Some(watch) = self.watch.get() else {
            self.watch.set(self.start_watching()?).ok();
            return Ok(());
        };
        loop {
            watch.readable().await?;
            // The kernel merges identical events, so one read takes them all.
            match watch.try_read(&mut [0; 256]) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                read => return read.map(drop),
            }
        }
    }

    fn start_watching(&self) -> io::Result<Receiver> {
        let event = match self.topic {
            Topic::Request => WatchFlags::ATTRIB,
            Topic::Release => WatchFlags::CLOSE_NOWRITE,
        };
        let watch = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        inotify::add_watch(&watch, &self.path, event | WatchFlags::DONT_FOLLOW)?;
        // It is not a pipe, but is read like one.
        Receiver::from_owned_fd_unchecked(watch)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    async fn watching(database: &Path, topic: Topic) -> Wakeup {
        let wakeup = Wakeup::new(database, topic);
        wakeup.received().await.unwrap();
        wakeup
    }

    /// Whether a wake-up has arrived, once the runtime has polled for events.
    async fn has_received(wakeup: &Wakeup) -> bool {
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        wakeup.received().now_or_never().is_some()
    }

    #[tokio::test]
    async fn a_wakeup_reaches_every_receiver_of_its_topic_once() {
        let folder = tempfile::tempdir().unwrap();
        let database = folder.path().join("db");
        gate::create(&database).unwrap();
        for (topic, other) in [(Topic::Request, Topic::Release), (Topic::Release, Topic::Request)] {
            let receivers = [watching(&database, topic).await, watching(&database, topic).await];
            let other = watching(&database, other).await;
            // Every write opens the gate. If that woke waiters, their attempts would wake each other without end.
            drop(gate::open(&other.path).unwrap());
            assert!(!has_received(&receivers[0]).await);

            (0..3).for_each(|_| Wakeup::new(&database, topic).send());
            for receiver in &receivers {
                receiver.received().await.unwrap();
                assert!(!has_received(receiver).await);
            }
            assert!(!has_received(&other).await);
        }
    }

    #[tokio::test]
    async fn watching_is_tried_again_once_the_gate_exists() {
        let folder = tempfile::tempdir().unwrap();
        let database = folder.path().join("db");
        let wakeup = Wakeup::new(&database, Topic::Release);
        assert!(wakeup.received().await.is_err());
        gate::create(&database).unwrap();
        assert!(wakeup.received().await.is_ok());
    }
}
