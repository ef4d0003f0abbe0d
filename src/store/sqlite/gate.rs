use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{OnceLock, mpsc};
use std::thread;

use rustix::fs::{FlockOperation, flock};
use tokio::sync::{Mutex, MutexGuard, oneshot};
use tokio::time::{Instant, timeout_at};

use super::access;
use crate::store::{BetweenWrites, StoreError};

/// Appended to the path of the database.
pub(super) const SUFFIX: &str = "-gate";

/// A file beside the database that all writers pass one at a time.
///
/// SQLite's own wait is unfair: of 16 processes one was seen to get 9,190 turns and another a single one. Here writers
/// come in the order in which they asked, within this process exactly, between processes about so, by the kernel's list of
/// those who wait. The gate guards nothing: a writer that passes by only meets SQLite's lock.
#[derive(Debug)]
pub(super) struct Gate {
    path: PathBuf,
    /// The writers of this process.
    line: Mutex<()>,
    /// Waits for other processes; started by the first writer that has to.
    waiter: OnceLock<mpsc::Sender<Wait>>,
}

/// What the waiter is to wait for: the gate as a writer has opened it, and who is to have it once it is locked.
type Wait = (File, oneshot::Sender<io::Result<Passed>>);

/// A writer's turn; the next one's begins when it is dropped.
#[derive(Debug)]
pub(super) struct Turn<'a> {
    /// First, for whoever is next in this process would only meet it.
    _passed: Passed,
    _line: MutexGuard<'a, ()>,
}

/// The gate, locked.
#[derive(Debug)]
struct Passed(File);

impl Gate {
    pub(super) fn of(database: &Path) -> Self {
        Self { path: access::companion(database, SUFFIX), line: Mutex::new(()), waiter: OnceLock::new() }
    }

    /// Waits for a turn, at most until `deadline`.
    pub(super) async fn turn(&self, operation: &'static str, deadline: Instant) -> Result<Turn<'_>, StoreError> {
        let busy = |by: String| StoreError::Busy {
            operation,
            source: Box::new(io::Error::new(io::ErrorKind::TimedOut, by).into()),
        };
        let failed = |error: io::Error| StoreError::NotSent { operation, source: Box::new(error.into()) };
        let line = timeout_at(deadline, self.line.lock())
            .await
            .map_err(|_| busy("too many writes are queued in this process".to_owned()))?;
        let gate = open(&self.path).map_err(|error| failed(self.explain(&error)))?;
        let passed = match flock(&gate, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Passed(gate),
            Err(rustix::io::Errno::WOULDBLOCK | rustix::io::Errno::INTR) => {
                let passed = timeout_at(deadline, self.wait(gate)).await.map_err(|_| busy(self.held_by()))?;
                passed.map_err(failed)?
            }
            Err(error) => return Err(failed(error.into())),
        };
        Ok(Turn { _passed: passed, _line: line })
    }

    /// Explains a failure to open the gate. If it does not exist, the directory is the likely cause.
    fn explain(&self, error: &io::Error) -> io::Error {
        let directory = access::check_directory(&self.path).err().filter(|_| !self.path.exists());
        directory.unwrap_or_else(|| access::explain(&self.path, error))
    }

    /// Waits in a thread of its own, which nothing but the gate's opening ends. If the answer is dropped, nobody has passed.
    async fn wait(&self, gate: File) -> io::Result<Passed> {
        let (answer, passed) = oneshot::channel();
        let waiter = match self.waiter.get() {
            Some(waiter) => waiter,
            None => {
                let (asks, asked) = mpsc::channel::<Wait>();
                let wait = move || asked.into_iter().for_each(|(gate, answer)| drop(answer.send(pass(gate))));
                thread::Builder::new().name("gate".to_owned()).spawn(wait)?;
                self.waiter.get_or_init(|| asks)
            }
        };
        waiter.send((gate, answer)).map_err(io::Error::other)?;
        passed.await.map_err(io::Error::other)?
    }

    /// Waits for the end of this process' turn, and lets no other begin while the answer lives. Other processes have theirs.
    pub(super) async fn between_turns(&self) -> BetweenWrites<'_> {
        BetweenWrites::while_held(self.line.lock().await)
    }

    /// By whom, for people: a process that was stopped in its turn has to be found.
    fn held_by(&self) -> String {
        let holder = fs::metadata(&self.path).ok().and_then(|gate| {
            let locks = fs::read_to_string("/proc/locks").ok()?;
            holder(&locks, gate.dev(), gate.ino())
        });
        let path = self.path.display();
        match holder {
            Some(pid) => {
                format!("process {pid} holds {path}; if it is suspended, resume it with `kill -CONT {pid}` or kill it")
            }
            None => format!("another process holds {path}"),
        }
    }
}

/// Opened anew for each turn: each has a lock of its own then. Closed in every job.
pub(super) fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(path)
}

/// Waits until the gate opens.
fn pass(gate: File) -> io::Result<Passed> {
    rustix::io::retry_on_intr(|| flock(&gate, FlockOperation::LockExclusive))?;
    Ok(Passed(gate))
}

impl Drop for Passed {
    fn drop(&mut self) {
        // A process that is just being started may have the file until it executes its program. If this fails,
        // closing unlocks.
        flock(&self.0, FlockOperation::Unlock).ok();
    }
}

/// Whose `flock(2)` a file has, by what `/proc/locks` says (`proc_locks(5)`), `1: FLOCK  ADVISORY  WRITE 4711 fe:00:1234 0 EOF`
/// for one. Who only waits stands behind an arrow.
fn holder(locks: &str, device: u64, inode: u64) -> Option<u32> {
    let place = format!("{:02x}:{:02x}:{inode}", rustix::fs::major(device), rustix::fs::minor(device));
    locks.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "FLOCK", _, _, pid, at, ..] if at == place => pid.parse().ok(),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_of_a_file_is_found_among_all_locks() {
        let locks = "1: POSIX  ADVISORY  WRITE 11 fe:00:1234 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 12 fe:00:12345 0 EOF\n\
                     3: FLOCK  ADVISORY  WRITE 13 fe:00:1234 0 EOF\n\
                     3: -> FLOCK  ADVISORY  WRITE 14 fe:00:1234 0 EOF\n";
        let device = rustix::fs::makedev(0xfe, 0);
        assert_eq!(holder(locks, device, 1234), Some(13));
        assert_eq!(holder(locks, device, 123), None);
        assert_eq!(holder(locks, rustix::fs::makedev(0xfe, 1), 1234), None);
    }
}
