//! Sends entries to the journal's datagram socket.

use std::io::{self, IoSlice, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};
use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix, sendmsg_addr};

use crate::telemetry::queue::Sink;

pub(in crate::telemetry) const SOCKET: &str = "/run/systemd/journal/socket";

/// The delay between attempts while the journal is unavailable. A restart usually completes within it.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The socket stays unconnected, because a restarted journal binds a new socket at the same path.
#[derive(Debug)]
pub(in crate::telemetry) struct JournalSocket {
    socket: UnixDatagram,
    path: PathBuf,
}

impl JournalSocket {
    /// Fails if nothing listens at `path`, or if this process is not permitted to send to it.
    pub(in crate::telemetry) fn open(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        UnixDatagram::unbound()?.connect(&path)?;
        Ok(Self { socket: UnixDatagram::unbound()?, path })
    }

    /// Sends an entry, as a sealed memfd if it is too long for a datagram.
    fn send(&self, entry: &[u8]) -> io::Result<()> {
        match self.socket.send_to(entry, &self.path) {
            Err(error) if is_too_long(&error) => self.send_file(&sealed_memfd(entry)?),
            sent => sent.map(drop),
        }
    }

    fn send_file(&self, file: &OwnedFd) -> io::Result<()> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut ancillary = SendAncillaryBuffer::new(&mut space);
        let files = [file.as_fd()];
        assert!(ancillary.push(SendAncillaryMessage::ScmRights(&files)), "the buffer has space for one descriptor");
        let to = SocketAddrUnix::new(&self.path)?;
        let empty = [IoSlice::new(&[])];
        rustix::io::retry_on_intr(|| sendmsg_addr(&self.socket, &to, &empty, &mut ancillary, SendFlags::NOSIGNAL))?;
        Ok(())
    }
}

impl Sink for JournalSocket {
    /// Blocks while the journal is stalled or unavailable. The queue limits what accumulates meanwhile.
    fn write_line(&mut self, entry: &[u8]) -> io::Result<()> {
        loop {
            match self.send(entry) {
                Err(error) if is_unavailable(&error) => thread::park_timeout(RETRY_DELAY),
                sent => return sent,
            }
        }
    }
}

fn is_too_long(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MSGSIZE | Errno::NOBUFS))
}

fn is_unavailable(error: &io::Error) -> bool {
    let transient = [Errno::NOENT, Errno::CONNREFUSED, Errno::CONNRESET, Errno::AGAIN, Errno::INTR];
    Errno::from_io_error(error).is_some_and(|errno| transient.contains(&errno))
}

/// Copies an entry into a sealed memfd. The journal rejects one that can still be modified.
fn sealed_memfd(entry: &[u8]) -> io::Result<OwnedFd> {
    let file = memfd_create("cronlatch-journal", MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?;
    let mut file = std::fs::File::from(file);
    file.write_all(entry)?;
    fcntl_add_seals(&file, SealFlags::SHRINK | SealFlags::GROW | SealFlags::WRITE | SealFlags::SEAL)?;
    Ok(file.into())
}

#[cfg(test)]
mod tests {
    use std::io::{IoSliceMut, Read, Seek};
    use std::path::Path;
    use std::sync::mpsc;

    use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

    use super::*;
    use crate::telemetry::queue::Queue;

    /// Creates a fake journal in a temporary directory.
    fn journal() -> (tempfile::TempDir, UnixDatagram, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("socket");
        let journal = listen(&path);
        (folder, journal, path)
    }

    fn listen(path: &Path) -> UnixDatagram {
        let journal = UnixDatagram::bind(path).unwrap();
        journal.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        journal
    }

    fn next(journal: &UnixDatagram) -> String {
        let mut bytes = vec![0; 65_536];
        let length = journal.recv(&mut bytes).unwrap();
        String::from_utf8_lossy(&bytes[..length]).into_owned()
    }

    #[test]
    fn a_journal_restart_loses_no_entry() {
        let (_folder, journal, path) = journal();
        let mut socket = JournalSocket::open(&path).unwrap();
        socket.write_line(b"before").unwrap();
        assert_eq!(next(&journal), "before");
        drop(journal);
        assert!(is_unavailable(&socket.send(b"refused").unwrap_err()));
        std::fs::remove_file(&path).unwrap();
        assert!(is_unavailable(&socket.send(b"not there").unwrap_err()));

        let (sender, result) = mpsc::channel();
        thread::spawn(move || sender.send(socket.write_line(b"late")));
        assert!(result.recv_timeout(3 * RETRY_DELAY).is_err(), "the entry is kept while there is no journal");
        let journal = listen(&path);
        assert_eq!(next(&journal), "late");
        assert!(result.recv().unwrap().is_ok());
    }

    #[test]
    fn a_stalled_journal_does_not_block_logging() {
        let (_folder, journal, path) = journal();
        let queue = Queue::start(JournalSocket::open(&path).unwrap()).unwrap();
        let entry = vec![b'x'; 10_000];
        while queue.dropped() == 0 {
            queue.push(&entry, false);
        }
        queue.push(&entry, true);
        assert_eq!(queue.dropped(), 1, "output has its own limit");
        queue.close();
        drop(journal);
    }

    #[test]
    fn an_oversized_entry_is_sent_as_a_sealed_memfd() {
        let (_folder, journal, path) = journal();
        let entry = vec![b'y'; 3_000_000];
        JournalSocket::open(&path).unwrap().write_line(&entry).unwrap();
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let mut bytes = [0; 16];
        let got = recvmsg(&journal, &mut [IoSliceMut::new(&mut bytes)], &mut ancillary, RecvFlags::empty()).unwrap();
        assert_eq!(got.bytes, 0);
        let Some(RecvAncillaryMessage::ScmRights(mut files)) = ancillary.drain().next() else { panic!("no file") };
        let mut file = std::fs::File::from(files.next().unwrap());
        let seals = rustix::fs::fcntl_get_seals(&file).unwrap();
        assert!(seals.contains(SealFlags::SHRINK | SealFlags::GROW | SealFlags::WRITE | SealFlags::SEAL));
        let mut found = Vec::new();
        file.rewind().unwrap();
        file.read_to_end(&mut found).unwrap();
        assert_eq!(found, entry);
    }

    #[test]
    fn open_fails_without_a_journal() {
        let folder = tempfile::tempdir().unwrap();
        assert!(JournalSocket::open(folder.path().join("socket")).is_err());
    }
}
