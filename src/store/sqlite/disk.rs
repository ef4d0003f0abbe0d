//! The free space on the disk that holds the database.

use std::io;
use std::path::Path;

use super::access::directory_of;
use crate::store::StoreError;

/// With less space than this, the disk is taken to be the cause of a failed write.
const FULL: u64 = 1 << 20;

/// Job output must leave a twentieth of the disk free, within these bounds. The lower one covers the write-ahead log.
const MIN_RESERVE: u64 = 16 << 20;
const MAX_RESERVE: u64 = 256 << 20;

/// In bytes.
#[derive(Clone, Copy)]
pub(super) struct Space {
    /// What an unprivileged user may still write.
    pub free: u64,
    /// What job output must leave free.
    pub reserve: u64,
}

impl Space {
    /// Returns `None` if the file system reports no size.
    pub(super) fn of(database: &Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(directory_of(database)).ok().filter(|disk| disk.f_blocks > 0)?;
        let reserve = (disk.f_blocks.saturating_mul(disk.f_frsize) / 20).clamp(MIN_RESERVE, MAX_RESERVE);
        Some(Self { free: disk.f_bavail.saturating_mul(disk.f_frsize), reserve })
    }
}

/// Returns a phrase that names the disk, if it is full.
pub(in crate::store) fn describe_if_full(database: &Path) -> Option<String> {
    let is_full = Space::of(database)?.free < FULL;
    is_full.then(|| format!("the disk that holds {} is full", directory_of(database).display()))
}

/// Replaces the cause of a failed call if the disk is full. SQLite names no disk, and may report only an I/O error.
pub(in crate::store) fn explain(database: &Path, mut error: StoreError) -> StoreError {
    use StoreError::{NotSent, ReadOnly, Unavailable};
    if let ReadOnly { source, .. } | Unavailable { source, .. } | NotSent { source, .. } = &mut error
        && let Some(cause) = describe_if_full(database)
    {
        **source = io::Error::new(io::ErrorKind::StorageFull, cause).into();
    }
    error
}
