use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use rustix::fs::{Access, access, statvfs};

use super::finding::Finding;
use crate::store::SqliteFacts;

/// With less room the history may stop growing any day.
const LITTLE: u64 = 100 * 1024 * 1024;
/// With less the next commit may fail.
const NONE: u64 = 4 * 1024 * 1024;

/// What can be said of the place of a file without opening it.
pub(super) fn place(file: &Path) -> Vec<Finding> {
    let folder = file.parent().unwrap_or(Path::new("/"));
    [folder_finding(folder), space(folder)].into_iter().flatten().collect()
}

pub(super) fn findings(facts: &SqliteFacts) -> Vec<Finding> {
    let journal = if facts.journal_mode == "wal" {
        Finding::ok("journal", "The database is in WAL mode.")
    } else {
        let found = format!("The SQLite `journal_mode` is {}, but must be wal.", facts.journal_mode);
        Finding::fail(
            "journal",
            found,
            "Check that the file system supports shared memory and that the directory is writable.",
        )
    };
    let found = format!("Using SQLite {}, which only daemons on this machine can share.", facts.version);
    vec![Finding::ok("database", found), journal]
}

/// SQLite and the gate make files beside the database.
fn folder_finding(folder: &Path) -> Option<Finding> {
    let shown = folder.display();
    let found = std::fs::metadata(folder).ok()?;
    let mode = found.permissions().mode() & 0o7777;
    if access(folder, Access::WRITE_OK | Access::EXEC_OK).is_err() {
        return Some(Finding::fail(
            "folder",
            format!("Directory {shown} is not writable by the current user."),
            format!("Change its owner with `chown`, or run cronlatch as the user with ID {}.", found.uid()),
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

fn space(folder: &Path) -> Option<Finding> {
    let found = statvfs(folder).ok()?;
    Some(judge_space(found.f_bavail.saturating_mul(found.f_frsize)))
}

fn judge_space(free: u64) -> Finding {
    let found = format!("The database's file system has {} MiB free.", free / 1024 / 1024);
    match free {
        free if free < NONE => Finding::fail("space", found, "Free some disk space now, or commits will fail."),
        free if free < LITTLE => Finding::warn("space", found, "Free some disk space."),
        _ => Finding::ok("space", found),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn too_little_space_fails_before_commits_do() {
        assert_eq!([0, NONE, LITTLE].map(|free| judge_space(free).status), [Status::Fail, Status::Warn, Status::Ok]);
    }

    #[test]
    fn a_file_that_is_not_in_wal_mode_fails() {
        let facts = SqliteFacts { version: "3.46.0".to_owned(), journal_mode: "delete".to_owned() };
        assert_eq!(findings(&facts)[1].status, Status::Fail);
    }
}
