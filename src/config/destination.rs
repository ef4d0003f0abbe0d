//! Whether this host would let a job write its files of output: only `cronlatch check` asks.

use std::fs::{self, Metadata};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use super::document::Place;
use super::problem::Problem;
use crate::job::{Job, OutputPlace, OutputTo};

/// Permissions of whom they are for, be it the owner, the group or the others.
const WRITE: u32 = 0o2;
const MAKE_FILES: u32 = 0o3;

/// Why a job's output would be lost on this host, as far as that is sure. `place` is that of `output`, `user` the
/// number of the user that the job runs as, if it is known.
pub fn unfit(job: &Job, place: &Place, user: Option<u32>) -> Option<Problem> {
    let OutputTo::File(file) = &job.output else { return None };
    let (wrong, remedy) = match file.place(&job.name) {
        OutputPlace::File(path) => match path.symlink_metadata() {
            Ok(found) => unfit_file(&path, &found, user)?,
            Err(_) => unfit_folder(path.parent()?, user?)?,
        },
        OutputPlace::Directory(path) => unfit_folder(&path, user?)?,
    };
    Some(place.problem(wrong, remedy).resting_on_others())
}

fn unfit_file(path: &Path, found: &Metadata, user: Option<u32>) -> Option<(String, &'static str)> {
    let shown = path.display();
    if found.is_symlink() {
        let wrong = format!("On this host, {shown} is a symbolic link, and links are not followed for output.");
        return Some((wrong, "Use the path of the link's target."));
    }
    if !found.is_file() {
        let wrong = format!("On this host, {shown} is not a regular file, so output cannot be written to it.");
        return Some((wrong, "Use the path of a regular file, or `output = \"discard\"`."));
    }
    let is_denied = user.is_some_and(|user| is_denied(found, user, WRITE));
    let wrong = format!("The job's user cannot write to {shown} on this host.");
    is_denied.then_some((wrong, "Change the file's owner or permissions, or use another path."))
}

/// Directories that are missing are made by the job's user.
fn unfit_folder(folder: &Path, user: u32) -> Option<(String, &'static str)> {
    let (there, found) = folder.ancestors().find_map(|there| Some((there, fs::metadata(there).ok()?)))?;
    if !found.is_dir() {
        return Some((format!("On this host, {} is not a directory.", there.display()), "Correct the path."));
    }
    let wrong = format!("The job's user cannot create files in {} on this host.", there.display());
    is_denied(&found, user, MAKE_FILES).then_some((wrong, "Create a directory owned by that user."))
}

/// Whether a user certainly lacks a permission. Nobody asks here for the groups of a user, so one that any group has
/// counts as theirs; and lists of access control show in the bits of the group.
fn is_denied(found: &Metadata, user: u32, wanted: u32) -> bool {
    let mode = found.permissions().mode();
    let bits = if found.uid() == user { mode >> 6 } else { mode | mode >> 3 };
    user != 0 && bits & wanted != wanted
}
