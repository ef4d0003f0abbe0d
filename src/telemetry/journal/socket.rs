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

/// Where the journal listens.
pub(in crate::telemetry) const SOCKET: &str = "/run/systemd/journal/socket";

/// The pause between two tries while the journal is away. It is restarted within that, as a rule.
const PAUSE: Duration = Duration::from_millis(100);

/// The way to the journal. It has no connection: a journal that was restarted is another one at the same path.
#[derive(Debug)]
pub(in crate::telemetry) struct JournalSocket {
    socket: UnixDatagram,
    path: PathBuf,
}

impl JournalSocket {
    /// The way to the journal at `path`.
    ///
    /// # Errors
    /// When nobody listens there, or this process may not speak there.
    pub(in crate::telemetry) fn open(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        UnixDatagram::unbound()?.connect(&path)?;
        Ok(Self { socket: UnixDatagram::unbound()?, path })
    }

    /// Sends an entry, in a sealed file if it is longer than a message may be.
    fn send(&self, entry: &[u8]) -> io::Result<()> {
        match self.socket.send_to(entry, &self.path) {
            Err(error) if is_too_long(&error) => self.send_file(&sealed(entry)?),
            sent => sent.map(drop),
        }
    }

    fn send_file(&self, file: &OwnedFd) -> io::Result<()> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut ancillary = SendAncillaryBuffer::new(&mut space);
        let files = [file.as_fd()];
        assert!(ancillary.push(SendAncillaryMessage::ScmRights(&files)), "the buffer has space for one descriptor");
        let to = SocketAddrUnix::new(&self.path)?;
        let nothing = [IoSlice::new(&[])];
        rustix::io::retry_on_intr(|| sendmsg_addr(&self.socket, &to, &nothing, &mut ancillary, SendFlags::NOSIGNAL))?;
        Ok(())
    }
}

impl Sink for JournalSocket {
    /// Waits while the journal takes nothing or is away: what waits in the queue meanwhile is bounded.
    fn take(&mut self, entry: &[u8]) -> io::Result<()> {
        loop {
            match self.send(entry) {
                Err(error) if is_away(&error) => thread::park_timeout(PAUSE),
                sent => return sent,
            }
        }
    }
}

fn is_too_long(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MSGSIZE | Errno::NOBUFS))
}

fn is_away(error: &io::Error) -> bool {
    let away = [Errno::NOENT, Errno::CONNREFUSED, Errno::CONNRESET, Errno::AGAIN, Errno::INTR];
    Errno::from_io_error(error).is_some_and(|errno| away.contains(&errno))
}

/// An entry in a file in memory that nobody can change any more; the journal refuses others.
fn sealed(entry: &[u8]) -> io::Result<OwnedFd> {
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

    /// A journal in a folder of its own, and the way to it.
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
    fn a_journal_that_is_restarted_misses_nothing() {
        let (_folder, journal, path) = journal();
        let mut way = JournalSocket::open(&path).unwrap();
        way.take(b"before").unwrap();
        assert_eq!(next(&journal), "before");
        drop(journal);
        assert!(is_away(&way.send(b"refused").unwrap_err()));
        std::fs::remove_file(&path).unwrap();
        assert!(is_away(&way.send(b"not there").unwrap_err()));

        let (told, taken) = mpsc::channel();
        thread::spawn(move || told.send(way.take(b"late")));
        assert!(taken.recv_timeout(3 * PAUSE).is_err(), "it is kept while there is no journal");
        let journal = listen(&path);
        assert_eq!(next(&journal), "late");
        assert!(taken.recv().unwrap().is_ok());
    }

    #[test]
    fn a_journal_that_takes_nothing_holds_nobody_up() {
        let (_folder, journal, path) = journal();
        let queue = Queue::start(JournalSocket::open(&path).unwrap()).unwrap();
        let entry = vec![b'x'; 10_000];
        while queue.dropped() == 0 {
            queue.push(&entry, false);
        }
        queue.push(&entry, true);
        assert_eq!(queue.dropped(), 1, "output has a share of its own");
        queue.close();
        drop(journal);
    }

    #[test]
    fn an_entry_that_is_too_long_for_a_message_comes_in_a_sealed_file() {
        let (_folder, journal, path) = journal();
        let entry = vec![b'y'; 3_000_000];
        JournalSocket::open(&path).unwrap().take(&entry).unwrap();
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
    fn without_a_journal_there_is_no_way_to_it() {
        let folder = tempfile::tempdir().unwrap();
        assert!(JournalSocket::open(folder.path().join("socket")).is_err());
    }
}
