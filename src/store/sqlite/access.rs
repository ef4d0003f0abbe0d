//! Checks that the database's files are usable: on a local file system and accessible to this process.
//!
//! When SQLite cannot open a file it reports neither the file nor the cause, so this module finds both.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::unistd::{Uid, User, geteuid};
use rustix::fs::{Access, AtFlags, CWD, accessat, statfs};

use super::gate;
use super::owner::acting_user;
use crate::store::StoreError;

/// The suffixes of the database and of the files that accompany it.
pub(super) const SUFFIXES: [&str; 4] = ["", gate::SUFFIX, "-wal", "-shm"];

/// Returns the directory that contains a file.
pub(super) fn directory_of(file: &Path) -> &Path {
    file.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns the path of a file that accompanies the database, such as `-wal`.
pub(super) fn companion(database: &Path, suffix: &str) -> PathBuf {
    let mut path = OsString::from(database);
    path.push(suffix);
    path.into()
}

/// Checks that this process may read and write those of the database's files that it can see.
///
/// # Errors
/// The error names the first unusable file, the cause and the fix.
pub(crate) fn check_files(database: &Path) -> io::Result<()> {
    for suffix in SUFFIXES {
        let file = companion(database, suffix);
        let needed = if suffix == gate::SUFFIX { Access::WRITE_OK } else { Access::READ_OK | Access::WRITE_OK };
        // Never opens the database: closing any descriptor of it would release this process's SQLite locks.
        let result = access(&file, needed);
        if let (Err(error), true) = (result, file.exists()) {
            return Err(explain_file(database, &file, &error));
        }
    }
    Ok(())
}

/// Finds the cause of a failure to open one of the database's files, if the file system shows one.
pub(in crate::store) fn diagnose(database: &Path) -> Option<io::Error> {
    check_files(database).and_then(|()| check_directory(database)).err().or_else(|| {
        let missing = format!("{} does not exist; if it was deleted, restart the daemons", database.display());
        (!database.exists()).then(|| io::Error::new(ErrorKind::NotFound, missing))
    })
}

/// Checks that files can be created beside the database.
pub(super) fn check_directory(database: &Path) -> io::Result<()> {
    let directory = directory_of(database);
    access(directory, Access::WRITE_OK | Access::EXEC_OK).map_err(|error| explain(directory, &error))
}

pub(super) fn access(path: &Path, mode: Access) -> io::Result<()> {
    Ok(accessat(CWD, path, mode, AtFlags::EACCESS)?)
}

/// Like [`explain`], for one of the database's files. Recognizes the files that root can repair.
pub(super) fn explain_file(database: &Path, file: &Path, error: &io::Error) -> io::Error {
    let uid = |path: &Path| path.symlink_metadata().ok().map(|found| found.uid());
    let is_left_by_root = uid(file) == Some(0) && uid(database) == Some(geteuid().as_raw()) && !geteuid().is_root();
    let advice = match error.kind() {
        ErrorKind::PermissionDenied if is_left_by_root => "; to repair it, run `cronlatch status` once as root",
        _ if file != database && file.is_symlink() => "; it is a symbolic link, so remove it",
        _ => "",
    };
    io::Error::new(error.kind(), format!("{}{advice}", explain(file, error)))
}

/// Adds the path and the fix to an error. Keeps its kind.
fn explain(path: &Path, error: &io::Error) -> io::Error {
    let advice = match (error.kind(), path.metadata()) {
        (ErrorKind::PermissionDenied, Ok(found)) => {
            let (owner, user) = (user_name(found.uid().into()), user_name(acting_user()));
            let mode = found.mode() & 0o7777;
            if owner == user {
                format!("; its mode is {mode:04o}, so give its owner access with chmod")
            } else if acting_user() != geteuid() {
                format!(
                    "; it leads to a file of {owner} (mode {mode:04o}), and root opens this database as {user}; if it \
                     is a symbolic link or has other hard links, move the database to a directory that root owns, and \
                     otherwise change its owner with chown"
                )
            } else {
                format!(
                    "; it belongs to {owner} (mode {mode:04o}) and cronlatch runs as {user}; run cronlatch as the owner with sudo, \
                     change the owner with chown, or set `database.url` to another path"
                )
            }
        }
        (ErrorKind::PermissionDenied, Err(_)) => {
            format!("; give {} access to the directories above it, or change `database.url`", user_name(geteuid()))
        }
        (ErrorKind::NotFound, _) => "; create the directory or correct `database.url`".to_owned(),
        _ => String::new(),
    };
    io::Error::new(error.kind(), format!("cannot open {}: {error}{advice}", path.display()))
}

fn user_name(uid: Uid) -> String {
    User::from_uid(uid).ok().flatten().map_or_else(|| format!("user ID {uid}"), |user| user.name)
}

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
    let directory = directory_of(path);
    // A missing directory is reported by the first call.
    let Ok(found) = statfs(directory) else { return Ok(()) };
    match network_file_system(u32::try_from(found.f_type & 0xffff_ffff).unwrap_or_default()) {
        None => Ok(()),
        Some(name) => Err(StoreError::Unusable(format!(
            "cannot use {}: it is on a network file system ({name}), where SQLite locking is unreliable; use a local \
             disk for one host, or PostgreSQL for several",
            path.display()
        ))),
    }
}

fn network_file_system(magic: u32) -> Option<&'static str> {
    NETWORK.iter().find(|(known, _)| *known == magic).map(|(_, name)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_directory_and_a_missing_file_have_different_advice() {
        let directory = tempfile::tempdir().unwrap();
        let database = directory.path().join("cronlatch.db");
        check_files(&database).unwrap();
        assert!(diagnose(&database).unwrap().to_string().contains("cronlatch.db does not exist; if it was deleted"));
        assert_eq!(directory.path().read_dir().unwrap().count(), 0, "checking must create no file");

        let error = diagnose(&directory.path().join("missing/cronlatch.db")).unwrap().to_string();
        assert!(error.contains("/missing: No such file") && error.contains("create the directory"), "{error}");

        std::fs::write(&database, "").unwrap();
        assert!(diagnose(&database).is_none());
    }

    #[test]
    fn network_file_systems_are_recognized() {
        let names = [0x6969, 0xff53_4d42, 0x0102_1997, 0x6573_5546].map(network_file_system);
        assert_eq!(names, ["NFS", "CIFS", "9P", "FUSE"].map(Some));
        assert_eq!([0xef53, 0x9123_683e, 0x5846_5342, 0x0102_1994].map(network_file_system), [None; 4]);
    }
}
