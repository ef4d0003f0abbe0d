//! Queues writers fairly with an `flock` on a file beside the database.
//!
//! SQLite's busy handler is unfair: of 16 processes, one was measured to write 9,190 times and another once. The gate
//! admits writers in arrival order: exactly within this process, and approximately between processes, through the
//! kernel's wait queue. Correctness does not depend on it, because a writer that bypasses it still needs SQLite's lock.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, mpsc};
use std::{io, thread};

use rustix::fs::{FlockOperation, OFlags, flock};
use tokio::sync::{Mutex, OwnedMutexGuard, oneshot};
use tokio::time::{Instant, timeout_at};

use super::access;
use super::file_locks::{self, LockKind};
use super::owner::{self, Owner};
use crate::store::{StoreError, WriteBarrier};

/// Appended to the path of the database.
pub(super) const SUFFIX: &str = "-gate";

#[derive(Debug)]
pub(super) struct Gate {
    database: PathBuf,
    path: PathBuf,
    /// Queues the writers of this process.
    queue: Arc<Mutex<()>>,
    /// The thread that blocks in `flock`. Started by the first writer that must wait for another process.
    waiter: OnceLock<mpsc::Sender<LockRequest>>,
}

/// A request to the waiter thread: the file to lock and the channel for the result.
type LockRequest = (File, oneshot::Sender<io::Result<FileLock>>);

/// Permission to write. Dropping it admits the next writer.
#[derive(Debug)]
pub(super) struct WritePermit {
    /// Declared first so that it is released first. Otherwise the next writer in this process would block on it.
    _lock: FileLock,
    _queue: OwnedMutexGuard<()>,
}

#[derive(Debug)]
struct FileLock(File);

impl Gate {
    pub(super) fn new(database: &Path) -> Self {
        let path = access::companion(database, SUFFIX);
        Self { database: database.to_owned(), path, queue: Arc::default(), waiter: OnceLock::new() }
    }

    /// Waits for permission to write, until `deadline` at the latest.
    pub(super) async fn acquire(&self, operation: &'static str, deadline: Instant) -> Result<WritePermit, StoreError> {
        let busy = |by: String| StoreError::Busy {
            operation,
            source: Box::new(io::Error::new(io::ErrorKind::TimedOut, by).into()),
        };
        let failed = |error: io::Error| StoreError::NotSent { operation, source: Box::new(error.into()) };
        let queue = timeout_at(deadline, self.queue.clone().lock_owned())
            .await
            .map_err(|_| busy("too many writes are queued in this process".to_owned()))?;
        let gate = self.open_or_create().map_err(|error| failed(self.explain(&error)))?;
        let lock = match flock(&gate, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => FileLock(gate),
            Err(rustix::io::Errno::WOULDBLOCK | rustix::io::Errno::INTR) => {
                let lock = timeout_at(deadline, self.wait(gate)).await.map_err(|_| busy(self.held_by()))?;
                lock.map_err(failed)?
            }
            Err(error) => return Err(failed(error.into())),
        };
        Ok(WritePermit { _lock: lock, _queue: queue })
    }

    fn open_or_create(&self) -> io::Result<File> {
        match open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                create(&self.database).and_then(|()| open(&self.path))
            }
            result => result,
        }
    }

    /// Explains a failure to open the gate. If it does not exist, the directory is the likely cause.
    fn explain(&self, error: &io::Error) -> io::Error {
        let directory = access::check_directory(&self.path).err().filter(|_| !self.path.exists());
        directory.unwrap_or_else(|| access::explain_file(&self.database, &self.path, error))
    }

    /// Locks the file in a dedicated thread, because a blocking `flock` cannot be cancelled. If this future is dropped,
    /// the lock is released as soon as it is obtained.
    async fn wait(&self, gate: File) -> io::Result<FileLock> {
        let (reply, lock) = oneshot::channel();
        let waiter = match self.waiter.get() {
            Some(waiter) => waiter,
            None => {
                let (sender, receiver) = mpsc::channel::<LockRequest>();
                let wait = move || receiver.into_iter().for_each(|(gate, reply)| drop(reply.send(lock_blocking(gate))));
                thread::Builder::new().name("gate".to_owned()).spawn(wait)?;
                self.waiter.get_or_init(|| sender)
            }
        };
        waiter.send((gate, reply)).map_err(io::Error::other)?;
        lock.await.map_err(io::Error::other)?
    }

    /// Waits for this process's current write and blocks new ones until the guard is dropped. Other processes can still
    /// write.
    pub(super) async fn pause_writes(&self) -> WriteBarrier<'_> {
        WriteBarrier::while_held(self.queue.lock().await)
    }

    /// Names the process that holds the gate, so that an operator can find one that is suspended.
    fn held_by(&self) -> String {
        let holder = file_locks::holders(&file_locks::read(), LockKind::Flock, &self.path).pop_first();
        let path = self.path.display();
        match holder {
            Some(pid) => {
                format!("process {pid} holds {path}; if it is suspended, resume it with `kill -CONT {pid}` or kill it")
            }
            None => format!("another process holds {path}"),
        }
    }
}

/// Opens the gate file with close-on-exec. Each writer opens it again, because `flock` locks belong to the open file.
pub(super) fn open(path: &Path) -> io::Result<File> {
    // Another user may have put a symbolic link or a named pipe in its place.
    let links = if rustix::process::geteuid().is_root() { OFlags::NOFOLLOW } else { OFlags::empty() };
    OpenOptions::new().write(true).custom_flags((OFlags::NONBLOCK | links).bits().cast_signed()).open(path)
}

/// Creates the gate of a database unless it exists. Exactly the users who can write the database can open it.
pub(super) fn create(database: &Path) -> io::Result<()> {
    let found = fs::metadata(database).ok();
    let writers = found.as_ref().map_or(0, |found| found.mode() & 0o022);
    let group = found.filter(|_| writers & 0o020 != 0).map(|found| found.gid());
    let create = || owner::create_file(&access::companion(database, SUFFIX), 0o600 | writers | writers << 1, group);
    match Owner::of(database) {
        // The path may be a symbolic link in a directory that only root can write to.
        Some(owner) if database.is_symlink() => owner.run(create).or_else(|_| create()),
        owner => owner::run_as(owner, create),
    }
}

fn lock_blocking(gate: File) -> io::Result<FileLock> {
    rustix::io::retry_on_intr(|| flock(&gate, FlockOperation::LockExclusive))?;
    Ok(FileLock(gate))
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Unlock explicitly, because a forked child shares the open file until it calls exec. If this fails, closing
        // the file releases the lock.
        flock(&self.0, FlockOperation::Unlock).ok();
    }
}
