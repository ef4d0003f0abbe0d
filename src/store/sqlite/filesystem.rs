use std::path::Path;

use rustix::fs::statfs;

use crate::store::StoreError;

/// File systems whose locks and shared memory are unreliable between hosts. The magic numbers are from `statfs(2)` and
/// `linux/magic.h`.
const NETWORK: &[(u32, &str)] = &[
    (0x6969, "NFS"),
    (0x517b, "SMB"),
    (0xff53_4d42, "CIFS"),
    (0xfe53_4d42, "SMB2"),
    (0x5346_414f, "AFS"),
    (0x7375_7245, "Coda"),
    (0x0102_1997, "9P"),
    (0x00c3_6400, "Ceph"),
    (0x0116_1970, "GFS2"),
    (0x7461_636f, "OCFS2"),
    (0x0bd0_0bd0, "Lustre"),
    (0x6573_5546, "FUSE"),
];

/// Rejects a file on a network file system. WAL and file locking require all users of the database to share memory and
/// a kernel (sqlite.org, "Write-Ahead Logging", section 1).
pub(super) fn refuse_network(path: &Path) -> Result<(), StoreError> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // A missing directory is reported by the first call.
    let Ok(found) = statfs(folder) else { return Ok(()) };
    match network(u32::try_from(found.f_type & 0xffff_ffff).unwrap_or_default()) {
        None => Ok(()),
        Some(name) => Err(StoreError::Unusable(format!(
            "cannot use {}: it is on a network file system ({name}), where SQLite locking is unreliable; use a local \
             disk for one host, or PostgreSQL for several",
            path.display()
        ))),
    }
}

fn network(magic: u32) -> Option<&'static str> {
    NETWORK.iter().find(|(known, _)| *known == magic).map(|(_, name)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_file_systems_are_told_from_those_of_a_disk() {
        let names = [0x6969, 0xff53_4d42, 0x0102_1997, 0x6573_5546].map(network);
        assert_eq!(names, ["NFS", "CIFS", "9P", "FUSE"].map(Some));
        assert_eq!([0xef53, 0x9123_683e, 0x5846_5342, 0x0102_1994].map(network), [None; 4]);
    }
}
