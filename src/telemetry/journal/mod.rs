//! Logs to the systemd journal over its native protocol (<https://systemd.io/JOURNAL_NATIVE_PROTOCOL>). Every event
//! field becomes a journal field, so that queries such as `journalctl CRONLATCH_JOB=backup` work.

mod entry;
mod socket;

use std::ffi::OsStr;
use std::os::fd::AsFd;
use std::sync::Arc;

use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::OUTPUT_TARGET;
use super::queue::Queue;
use entry::Entry;
pub(super) use socket::{JournalSocket, SOCKET};

/// Queues a journal entry for each event.
#[derive(Debug)]
pub(super) struct JournalLayer(pub(super) Arc<Queue>);

impl<S: Subscriber> Layer<S> for JournalLayer {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
        let mut entry = Entry::new(*event.metadata().level(), chrono::Utc::now());
        event.record(&mut entry);
        self.0.push(&entry.into_bytes(), event.metadata().target() == OUTPUT_TARGET);
    }
}

/// Returns whether `stream` is the one that `JOURNAL_STREAM` identifies as `DEVICE:INODE` (`systemd.exec(5)`). The
/// variable alone proves nothing, because a process with a redirected standard error still inherits it.
pub(super) fn is_journal(stream: impl AsFd, journal_stream: Option<&OsStr>) -> bool {
    let expected = journal_stream.and_then(OsStr::to_str).and_then(|value| value.split_once(':'));
    let expected = expected.and_then(|(device, inode)| Some((device.parse::<u64>().ok()?, inode.parse::<u64>().ok()?)));
    let Ok(stat) = rustix::fs::fstat(stream) else { return false };
    expected == Some((stat.st_dev, stat.st_ino))
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn only_the_stream_that_systemd_names_is_the_journal() {
        let (ours, other) = io::pipe().unwrap();
        let stat = rustix::fs::fstat(&ours).unwrap();
        let matches = |device: u64, inode: u64| is_journal(&ours, Some(OsStr::new(&format!("{device}:{inode}"))));
        assert!(matches(stat.st_dev, stat.st_ino));
        assert!(!matches(stat.st_dev, stat.st_ino + 1) && !matches(stat.st_dev + 1, stat.st_ino));
        assert!(!is_journal(&ours, None) && !is_journal(&ours, Some(OsStr::new("8:x"))));
        assert!(!is_journal(io::stdin(), Some(OsStr::new(&format!("{}:{}", stat.st_dev, stat.st_ino)))));
        drop(other);
    }
}
