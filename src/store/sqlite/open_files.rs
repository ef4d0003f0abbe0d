//! Refuses every commit once the database's path no longer names the files that this process has open.
//!
//! SQLite goes on writing to files that were deleted or replaced. A process that starts later gets the new ones, so the two
//! would each grant every trigger. Comparing inodes needs neither `/proc/locks` nor a view of the other process.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use sqlx::{Executor, SqliteConnection};

use super::access::companion;
use crate::store::StoreError;
use crate::store::error::REPLACED;

/// `SQLITE_CONSTRAINT_COMMITHOOK`.
const REFUSED_BY_HOOK: &str = "531";

/// The connections of a process share their `-shm` file, whichever store they belong to, so this state is global.
static DATABASES: Mutex<BTreeMap<PathBuf, State>> = Mutex::new(BTreeMap::new());

enum State {
    /// SQLite deletes the companion files when the last connection closes, so they count only while one is open.
    Open(Weak<OpenFiles>),
    /// The commits that this process has seen may be missing from the new files, so it does not go on with those.
    Replaced,
}

/// The name, device and inode of each file. An inode is not reused while it is open.
struct OpenFiles([(PathBuf, Option<(u64, u64)>); 3]);

impl OpenFiles {
    fn of(database: &Path) -> Self {
        let target = database.canonicalize().unwrap_or_else(|_| database.to_owned());
        let paths = [database.to_owned(), companion(&target, "-wal"), companion(&target, "-shm")];
        Self(paths.map(|path| (path.clone(), inode(&path).ok().flatten())))
    }

    fn are_in_place(&self) -> io::Result<bool> {
        self.0.iter().try_fold(true, |all, (path, opened)| Ok(all && inode(path)? == *opened))
    }
}

/// Returns `None` if there is no such file.
fn inode(path: &Path) -> io::Result<Option<(u64, u64)>> {
    match path.metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        metadata => metadata.map(|file| Some((file.dev(), file.ino()))),
    }
}

/// Call this before opening a connection.
pub(in crate::store) fn refuse_if_replaced(database: &Path) -> Result<(), sqlx::Error> {
    match DATABASES.lock().get(database) {
        Some(State::Replaced) => Err(replaced(database)),
        _ => Ok(()),
    }
}

/// Makes a new connection check the files before each commit.
pub(in crate::store) async fn guard(connection: &mut SqliteConnection, database: &Path) -> Result<(), sqlx::Error> {
    // A new database gets its companion files at the first read.
    connection.execute("PRAGMA schema_version").await?;
    let files = files_in_use(database)?;
    let database = database.to_owned();
    connection.lock_handle().await?.set_commit_hook(move || {
        // An error may pass, so it refuses only this commit.
        let Ok(are_in_place) = files.are_in_place() else { return false };
        if !are_in_place {
            DATABASES.lock().insert(database.clone(), State::Replaced);
        }
        are_in_place
    });
    Ok(())
}

fn files_in_use(database: &Path) -> Result<Arc<OpenFiles>, sqlx::Error> {
    let mut databases = DATABASES.lock();
    let State::Open(known) = databases.entry(database.to_owned()).or_insert(State::Open(Weak::new())) else {
        return Err(replaced(database));
    };
    let files = known.upgrade().unwrap_or_else(|| Arc::new(OpenFiles::of(database)));
    *known = Arc::downgrade(&files);
    Ok(files)
}

/// Names the cause if the error is that of a refused commit.
pub(in crate::store) fn explain(database: &Path, error: StoreError) -> StoreError {
    match error {
        StoreError::Refused { operation, source }
            if source.as_database_error().is_some_and(|it| it.code().as_deref() == Some(REFUSED_BY_HOOK)) =>
        {
            StoreError::ReadOnly { operation, source: Box::new(replaced(database)) }
        }
        error => error,
    }
}

fn replaced(database: &Path) -> sqlx::Error {
    let message = format!(
        "{} or its -wal or -shm file was deleted or replaced while this process had it open, so jobs could run twice; \
         restart every daemon that uses it",
        database.display()
    );
    io::Error::new(REPLACED, message).into()
}
