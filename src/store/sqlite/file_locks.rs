//! Finds the processes that have locked a file (`proc_locks(5)`). Those outside this PID namespace are not listed.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Without spare capacity, `read_to_string` starts with reads of 32 bytes, and locks can change between two reads.
const CAPACITY: usize = 64 * 1024;

#[derive(Clone, Copy)]
pub(super) enum LockKind {
    /// From `flock(2)`.
    Flock,
    /// From `fcntl(2)`.
    Posix,
}

/// Returns the kernel's list of locks, which is empty if it cannot be read.
pub(super) fn read() -> String {
    let mut locks = String::with_capacity(CAPACITY);
    File::open("/proc/locks").and_then(|mut list| list.read_to_string(&mut locks)).map_or_default(|_| locks)
}

pub(super) fn holders(locks: &str, kind: LockKind, file: &Path) -> BTreeSet<u32> {
    file.metadata().map_or_default(|file| holders_of_inode(locks, kind, file.dev(), file.ino()))
}

/// A line looks like `1: FLOCK ADVISORY WRITE 4711 fe:00:1234 0 EOF`. Waiters have an extra `->` field and do not match.
fn holders_of_inode(locks: &str, kind: LockKind, device: u64, inode: u64) -> BTreeSet<u32> {
    let wanted = match kind {
        LockKind::Flock => "FLOCK",
        LockKind::Posix => "POSIX",
    };
    let file_id = format!("{:02x}:{:02x}:{inode}", rustix::fs::major(device), rustix::fs::minor(device));
    let holder = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, kind, _, _, pid, at, ..] if kind == wanted && at == file_id => pid.parse().ok(),
        _ => None,
    };
    locks.lines().filter_map(holder).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_holders_of_one_kind_of_lock_on_one_file() {
        let locks = "1: POSIX  ADVISORY  WRITE 11 fe:00:1234 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 12 fe:00:12345 0 EOF\n\
                     3: FLOCK  ADVISORY  WRITE 13 fe:00:1234 0 EOF\n\
                     3: -> FLOCK  ADVISORY  WRITE 14 fe:00:1234 0 EOF\n";
        let device = rustix::fs::makedev(0xfe, 0);
        assert_eq!(holders_of_inode(locks, LockKind::Flock, device, 1234), [13].into());
        assert_eq!(holders_of_inode(locks, LockKind::Posix, device, 1234), [11].into());
        assert!(holders_of_inode(locks, LockKind::Flock, device, 123).is_empty());
        assert!(holders_of_inode(locks, LockKind::Flock, rustix::fs::makedev(0xfe, 1), 1234).is_empty());
    }
}
