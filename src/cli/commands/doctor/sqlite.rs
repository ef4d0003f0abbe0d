//! Checks a SQLite database's journal mode, directory and free disk space.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use rustix::fs::{Access, access, statvfs};

use super::finding::Finding;
use crate::store::SqliteFacts;

/// Below this many free bytes, the history could soon fill the disk.
const LOW_SPACE: u64 = 100 * 1024 * 1024;
/// Below this many free bytes, the next commit may fail.
const CRITICAL_SPACE: u64 = 4 * 1024 * 1024;

/// Checks the file's directory without opening the database.
pub(super) fn check_location(file: &Path) -> Vec<Finding> {
    let directory = file.parent().unwrap_or(Path::new("/"));
    [check_directory(directory), check_space(directory)].into_iter().flatten().collect()
}

pub(super) fn findings(facts: &SqliteFacts) -> Vec<Finding> {
    let journal = if facts.journal_mode == "wal" {
        Finding::ok("journal", "The database is in WAL mode.")
    } else {
        let found = format!("The SQLite `journal_mode` is {}, but must be wal.", facts.journal_mode);
        let remedy = "Check that the file system supports shared memory and that the directory is writable.";
        Finding::fail("journal", found, remedy)
    };
    let found = format!("Using SQLite {}, which only daemons on this machine can share.", facts.version);
    vec![Finding::ok("database", found), journal]
}

/// The directory must be writable because SQLite and the store create files next to the database.
fn check_directory(directory: &Path) -> Option<Finding> {
    let shown = directory.display();
    let metadata = std::fs::metadata(directory).ok()?;
    let mode = metadata.permissions().mode() & 0o7777;
    if access(directory, Access::WRITE_OK | Access::EXEC_OK).is_err() {
        return Some(Finding::fail(
            "folder",
            format!("Directory {shown} is not writable by the current user."),
            format!("Change its owner with `chown`, or run cronlatch as the user with ID {}.", metadata.uid()),
        ));
    }
    if mode & 0o002 != 0 && mode & 0o1000 == 0 {
        return Some(Finding::warn(
            "folder",
            format!("Directory {shown} is world-writable (mode {mode:04o})."),
            format!("Run `chmod o-w {shown}`."),
        ));
    }
    Some(Finding::ok("folder", format!("Directory {shown} is writable (mode {mode:04o}).")))
}

fn check_space(directory: &Path) -> Option<Finding> {
    let stats = statvfs(directory).ok()?;
    Some(space_finding(stats.f_bavail.saturating_mul(stats.f_frsize)))
}

fn space_finding(free: u64) -> Finding {
    let found = format!("The database's file system has {} MiB free.", free / 1024 / 1024);
    match free {
        ..CRITICAL_SPACE => Finding::fail("space", found, "Free some disk space now, or commits will fail."),
        CRITICAL_SPACE..LOW_SPACE => Finding::warn("space", found, "Free some disk space."),
        _ => Finding::ok("space", found),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn too_little_space_fails_before_commits_do() {
        assert_eq!(
            [0, CRITICAL_SPACE, LOW_SPACE].map(|free| space_finding(free).status),
            [Status::Fail, Status::Warn, Status::Ok]
        );
    }

    #[test]
    fn a_file_that_is_not_in_wal_mode_fails() {
        let facts = SqliteFacts { version: "3.46.0".to_owned(), journal_mode: "delete".to_owned() };
        assert_eq!(findings(&facts)[1].status, Status::Fail);
    }
}
