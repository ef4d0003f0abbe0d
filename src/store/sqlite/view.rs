//! Refuses a database of which other processes have a different view.
//!
//! Recent commits are in the `-wal` file, and writers exclude each other through the `-shm` file. Processes that share the
//! database but not these two see none of each other's claims, and eventually corrupt it.

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirEntryExt, MetadataExt};
use std::path::Path;
use std::time::Duration;

use rustix::fs::{Mode, OFlags};
use tokio::time::{Instant, sleep};

use super::access::{companion, directory_of};
use super::file_locks::{self, LockKind};
use crate::store::StoreError;

/// A process that opens or closes the database has a lock on only one of the files for a moment.
const CONFIRM_FOR: Duration = Duration::from_secs(2);
const CONFIRM_INTERVAL: Duration = Duration::from_millis(20);

/// The kernel lists locks a page at a time, so one reading can lack a lock if unrelated ones are released meanwhile.
/// A lock therefore counts if any of this many readings has it.
const READINGS: usize = 3;

/// Rejects a file that is mounted without its directory. Its other users need not be visible, nor running at this time.
pub(super) fn refuse_mounted_file(path: &Path) -> Result<(), StoreError> {
    // A missing file is created or reported by the first call.
    let Ok(file) = path.canonicalize() else { return Ok(()) };
    let is_mounted = mount_id(&file).zip(mount_id(directory_of(&file))).is_some_and(|(own, parent)| own != parent);
    if !is_mounted || !file.is_file() || is_mounted_on_itself(&file).unwrap_or_default() {
        return Ok(());
    }
    Err(StoreError::Unusable(format!(
        "cannot use {}: it is mounted as a single file, so its other users would not see the recent commits in the -wal \
         file beside it, and jobs could run twice; mount the directory that contains it instead",
        path.display()
    )))
}

/// See `proc_pid_fdinfo(5)`. `statx(2)` has the same number only since Linux 5.8.
fn mount_id(path: &Path) -> Option<u64> {
    // Unlike any other descriptor, closing one opened with O_PATH does not release this process's SQLite locks.
    let opened = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).ok()?;
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", opened.as_raw_fd())).ok()?;
    info.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok())
}

/// Sandboxes mount a file on itself to change its permissions. A directory lists the file that is below a mount.
fn is_mounted_on_itself(file: &Path) -> Option<bool> {
    let directory = directory_of(file);
    let mounted = file.metadata().ok()?;
    let below = directory.read_dir().ok()?.flatten().find(|entry| entry.path() == file)?;
    Some(below.ino() == mounted.ino() && directory.metadata().ok()?.dev() == mounted.dev())
}

/// Rejects a database that another process uses with a different `-shm` file, or whose `-shm` file it uses with a different
/// database.
pub(super) async fn refuse_other_views(path: &Path) -> Result<(), StoreError> {
    let Ok(file) = path.canonicalize() else { return Ok(()) };
    let mut suspects = processes_with_another_view(&file);
    // A round can take seconds on a busy machine, so count from the end of the first one to the start of the last.
    let suspected_at = Instant::now();
    let mut seen_again_at = suspected_at;
    while let Some(pid) = suspects.first() {
        if seen_again_at >= suspected_at + CONFIRM_FOR {
            return Err(StoreError::Unusable(format!(
                "cannot use {}: process {pid} has a different view of it and its -wal and -shm files, so jobs could run \
                 twice; stop that process, and do not hard-link, replace or delete these files while they are in use",
                path.display()
            )));
        }
        sleep(CONFIRM_INTERVAL).await;
        seen_again_at = Instant::now();
        suspects = &suspects & &processes_with_another_view(&file);
    }
    Ok(())
}

/// Every connection in WAL mode keeps a lock on both files (sqlite.org, "WAL-mode File Format").
fn processes_with_another_view(file: &Path) -> BTreeSet<u32> {
    let locks: String = (0..READINGS).map(|_| file_locks::read()).collect();
    let holders = |file: &Path| file_locks::holders(&locks, LockKind::Posix, file);
    &holders(file) ^ &holders(&companion(file, "-shm"))
}
