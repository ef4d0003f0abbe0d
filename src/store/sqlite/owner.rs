//! Lets root use another user's database without locking that user out.
//!
//! Root creates and opens the files with the owner's file system IDs (`setfsuid(2)`). They therefore belong to the
//! owner from the moment they exist, and a link in the owner's directory leads only to files that the owner could open
//! anyway. SQLite alone would create its files as root and change their owner afterwards, wherever a link points.

use std::fs::{self, File, Metadata, Permissions};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::LazyLock;

use nix::unistd::{Gid, Uid, geteuid, setfsgid, setfsuid};
use rustix::fs::{Access, AtFlags, Mode, OFlags};
use rustix::process::{self, DumpableBehavior};

use super::access::{SUFFIXES, access, companion, directory_of};
use super::gate;

const GROUP_WRITE: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;

/// The kernel's limit on the symbolic links in one path.
const MAX_LINKS: usize = 40;

/// The user and group as which root uses a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Owner {
    uid: u32,
    gid: u32,
}

impl Owner {
    /// Returns the owner of the database, or of its directory if it does not exist yet. Returns `None` if this process
    /// should act as itself: it is not root, the database is root's alone, or its owner cannot use the directory.
    pub(super) fn of(database: &Path) -> Option<Self> {
        if !geteuid().is_root() {
            return None;
        }
        let database = follow_trusted_links(database);
        let parent = directory_of(&database);
        let directory = fs::metadata(parent).ok()?;
        if directory.uid() == 0 && directory.mode() & (GROUP_WRITE | OTHERS_WRITE) == 0 {
            return None;
        }
        if directory.uid() != 0 && SUFFIXES.iter().any(|suffix| is_untrusted_link(&companion(&database, suffix))) {
            return Some(Self { uid: directory.uid(), gid: directory.gid() });
        }
        let file = fs::symlink_metadata(&database).ok();
        if file.as_ref().map_or(directory.uid() == 0, |file| file.uid() == 0 && file.mode() & GROUP_WRITE == 0) {
            return None;
        }
        let file = file.as_ref().unwrap_or(&directory);
        let (uid, is_own_directory) = (file.uid(), file.uid() == directory.uid());
        // In another user's directory, the owner's access may come from the directory's group.
        let by_group = !is_own_directory && directory.mode() & (GROUP_WRITE | OTHERS_WRITE) == GROUP_WRITE;
        let owner = Self { uid, gid: if by_group && uid != 0 { directory.gid() } else { file.gid() } };
        let needed = if is_own_directory { Access::EXISTS } else { Access::WRITE_OK | Access::EXEC_OK };
        owner.run(|| access(parent, needed)).is_ok().then_some(owner)
    }

    /// Runs `action` with the owner's file system IDs. Only this thread is affected, and threads that `action` starts
    /// keep those IDs.
    pub(super) fn run<T>(self, action: impl FnOnce() -> T) -> T {
        let _restore = SavedIds::switch_to(self);
        action()
    }

    /// Prepares this process to act as the owner, and repairs the files that root has left beside the database.
    pub(super) fn prepare(self, database: &Path) {
        // SQLite corrects the mode of a file only after creating it, so the umask must not deny the owner anything.
        let umask = process::umask(Mode::RWXG | Mode::RWXO);
        process::umask(umask - Mode::RWXU);
        let resolved = follow_trusted_links(database);
        let logs = ["-wal", "-shm"].map(|suffix| self.take_over(&companion(&resolved, suffix)));
        for error in logs.into_iter().chain([self.replace_gate(database)]).filter_map(Result::err) {
            // A file that is unusable is reported when it is opened.
            tracing::debug!(path = %database.display(), "Did not repair a file beside the database: {error}");
        }
    }

    /// Replaces a gate that only root can open. It has no contents, and replacing it cannot affect a linked file.
    fn replace_gate(self, database: &Path) -> io::Result<()> {
        let path = companion(database, gate::SUFFIX);
        let found = fs::symlink_metadata(&path)?;
        let is_shared =
            found.mode() & OTHERS_WRITE != 0 || (found.mode() & GROUP_WRITE != 0 && found.gid() == self.gid);
        if found.uid() != 0 || is_shared {
            return Ok(());
        }
        fs::remove_file(&path)?;
        gate::create(database)
    }

    /// Gives the owner a file that SQLite created while the database belonged to root.
    fn take_over(self, path: &Path) -> io::Result<()> {
        // Unlike any other descriptor, closing one opened with O_PATH does not release this process's SQLite locks.
        let file =
            File::from(rustix::fs::open(path, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?);
        let opened = file.metadata()?;
        let is_leftover = |found: &Metadata| found.uid() == 0 && found.nlink() == 1;
        // The name is checked again, because a hard link could have been removed since it was opened.
        let named = fs::symlink_metadata(path)?;
        if opened.is_file() && is_leftover(&opened) && is_leftover(&named) && named.ino() == opened.ino() {
            let (uid, gid) = (process::Uid::from_raw(self.uid), process::Gid::from_raw(self.gid));
            rustix::fs::chownat(&file, "", Some(uid), Some(gid), AtFlags::EMPTY_PATH)?;
        }
        Ok(())
    }
}

/// Runs `action` as `owner`, or else as this process.
pub(super) fn run_as<T>(owner: Option<Owner>, action: impl FnOnce() -> T) -> T {
    match owner {
        Some(owner) => owner.run(action),
        None => action(),
    }
}

/// Polls `future` as the owner of `database`. The driver does all file access of a connection in a thread that it starts
/// while connecting, so that thread inherits the owner's IDs.
pub(in crate::store) async fn poll_as_owner<T>(database: &Path, future: impl Future<Output = T>) -> T {
    let (owner, mut future) = (Owner::of(database), pin!(future));
    poll_fn(|context| run_as(owner, || future.as_mut().poll(context))).await
}

/// Returns the user as which this thread opens files.
pub(super) fn acting_user() -> Uid {
    // An invalid ID changes nothing and returns the current one.
    if geteuid().is_root() { setfsuid(Uid::from_raw(u32::MAX)) } else { geteuid() }
}

/// Creates an empty file unless the name exists. The file gets its name only once it has its mode and group.
pub(super) fn create_file(path: &Path, mode: u32, group: Option<u32>) -> io::Result<()> {
    let file = tempfile::Builder::new().prefix(".cronlatch-").tempfile_in(directory_of(path))?;
    // If this user is not in the group, its own group must not get the access instead.
    let mode = if group.is_some() && fchown(&file, None, group).is_err() { mode & !0o070 } else { mode };
    // A file system without modes may refuse this.
    file.as_file().set_permissions(Permissions::from_mode(mode)).ok();
    // The file is closed first: closing it later would release the locks of a connection that has opened it since.
    match file.into_temp_path().persist_noclobber(path) {
        Err(failure) if failure.error.kind() != ErrorKind::AlreadyExists => Err(failure.error),
        _ => Ok(()),
    }
}

/// Resolves symbolic links in the last component, even dangling ones. Root follows only its own.
pub(super) fn follow_trusted_links(path: &Path) -> PathBuf {
    let follow = |path: &PathBuf| {
        let is_trusted = fs::symlink_metadata(path).is_ok_and(|link| link.uid() == 0 || !geteuid().is_root());
        Some(directory_of(path).join(fs::read_link(path).ok().filter(|_| is_trusted)?))
    };
    std::iter::successors(Some(path.to_owned()), follow).take(MAX_LINKS).last().unwrap_or_default()
}

/// Matches another user's symbolic link, and a hard link to one of root's files.
fn is_untrusted_link(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| match found.uid() {
        0 => found.is_file() && found.nlink() > 1,
        _ => found.is_symlink(),
    })
}

/// Restores this thread's file system IDs when dropped, and the two settings that the kernel resets when they change.
struct SavedIds {
    uid: Uid,
    gid: Gid,
    /// Without it, a shim that lacks `CAP_SYS_PTRACE` cannot enter this process's directory through `/proc`.
    dumpable: Option<DumpableBehavior>,
    parent_death_signal: Option<process::Signal>,
}

impl SavedIds {
    fn switch_to(owner: Owner) -> Self {
        // Read once, because it belongs to the process and another thread may have switched its IDs.
        static DUMPABLE: LazyLock<Option<DumpableBehavior>> = LazyLock::new(|| process::dumpable_behavior().ok());
        let (dumpable, parent_death_signal) = (*DUMPABLE, process::parent_process_death_signal().ok().flatten());
        let (gid, uid) = (setfsgid(owner.gid.into()), setfsuid(owner.uid.into()));
        Self { uid, gid, dumpable, parent_death_signal }
    }
}

impl Drop for SavedIds {
    fn drop(&mut self) {
        setfsuid(self.uid);
        setfsgid(self.gid);
        // Both values came from the kernel, and a failure does not affect the database.
        process::set_parent_process_death_signal(self.parent_death_signal).ok();
        if let Some(dumpable) = self.dumpable {
            process::set_dumpable_behavior(dumpable).ok();
        }
    }
}
