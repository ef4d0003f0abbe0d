//! Checks that the daemon can use its state directory, without creating it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{Access, access};

use super::finding::Finding;
use crate::cli::commands::daemon::{UNIT_STATE_DIR, state_dir};
use crate::config::Settings;

const CHECK: &str = "state directory";
const CONSEQUENCE: &str = "After a restart, the daemon will not detect a restored database.";
const REMEDY: &str = "Set `state_dir` under [daemon] to a directory that the daemon's user can write to.";

pub(super) fn finding(settings: &Settings) -> Finding {
    // systemd tells only the daemon about the unit's directory, which it assigns to the daemon's user.
    let unit = Path::new(UNIT_STATE_DIR);
    let is_unit_user = unit.metadata().is_ok_and(|it| it.uid() == rustix::process::geteuid().as_raw());
    if is_unit_user && settings.daemon.state_dir.is_none() && std::env::var_os("STATE_DIRECTORY").is_none() {
        return check(unit);
    }
    match state_dir(settings) {
        Some(directory) => check(&directory),
        None => {
            Finding::warn(CHECK, format!("There is no state directory, because HOME is not set. {CONSEQUENCE}"), REMEDY)
        }
    }
}

fn check(directory: &Path) -> Finding {
    let existing = directory.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    let cause = match access(existing, Access::WRITE_OK | Access::EXEC_OK) {
        _ if !existing.is_dir() => "is not a directory".to_owned(),
        Err(error) => format!("is not writable: {}", std::io::Error::from(error)),
        Ok(()) => {
            let state = if existing == directory { "is writable" } else { "can be created" };
            return Finding::ok(CHECK, format!("Directory {} {state}.", directory.display()));
        }
    };
    let found = format!("Cannot use {}, because {} {cause}. {CONSEQUENCE}", directory.display(), existing.display());
    Finding::warn(CHECK, found, REMEDY)
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn the_directory_must_be_writable_or_possible_to_create() {
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("file"), "").unwrap();
        for (name, status) in [("", Status::Ok), ("a/b", Status::Ok), ("file", Status::Warn), ("file/a", Status::Warn)]
        {
            assert_eq!(check(&root.path().join(name)).status, status, "{name}");
        }
        assert!(!root.path().join("a").exists());
    }
}
