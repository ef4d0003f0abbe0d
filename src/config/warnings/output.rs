//! Checks that a job can write its output files on this host.

use std::fs::{self, Metadata};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use crate::config::document::Location;
use crate::config::problem::Problem;
use crate::job::{Job, OutputPlace, OutputTo};

/// Permission bits within one class (owner, group or other).
const WRITE: u32 = 0o2;
const CREATE_FILES: u32 = 0o3;

/// Warns if the job's output is certain to be lost. `location` is that of `output`, and `user` is the job's user ID, if
/// known.
pub fn warning(job: &Job, location: &Location, user: Option<u32>) -> Option<Problem> {
    let OutputTo::File(file) = &job.output else { return None };
    let (message, remedy) = match file.place(&job.name) {
        OutputPlace::File(path) => match path.symlink_metadata() {
            Ok(metadata) => check_file(&path, &metadata, user)?,
            Err(_) => check_directory(path.parent()?, user?)?,
        },
        OutputPlace::Directory(path) => check_directory(&path, user?)?,
    };
    Some(location.problem(message, remedy).cross_key())
}

fn check_file(path: &Path, metadata: &Metadata, user: Option<u32>) -> Option<(String, &'static str)> {
    let shown = path.display();
    if metadata.is_symlink() {
        let message = format!("On this host, {shown} is a symbolic link, and links are not followed for output.");
        return Some((message, "Use the path of the link's target."));
    }
    if !metadata.is_file() {
        let message = format!("On this host, {shown} is not a regular file, so output cannot be written to it.");
        return Some((message, "Use the path of a regular file, or `output = \"discard\"`."));
    }
    let is_denied = user.is_some_and(|user| is_denied(metadata, user, WRITE));
    let message = format!("The job's user cannot write to {shown} on this host.");
    is_denied.then_some((message, "Change the file's owner or permissions, or use another path."))
}

/// Checks the nearest existing ancestor, because missing directories are created as the job's user.
fn check_directory(dir: &Path, user: u32) -> Option<(String, &'static str)> {
    let (ancestor, metadata) = dir.ancestors().find_map(|ancestor| Some((ancestor, fs::metadata(ancestor).ok()?)))?;
    if !metadata.is_dir() {
        return Some((format!("On this host, {} is not a directory.", ancestor.display()), "Correct the path."));
    }
    let message = format!("The job's user cannot create files in {} on this host.", ancestor.display());
    is_denied(&metadata, user, CREATE_FILES).then_some((message, "Create a directory owned by that user."))
}

/// Returns whether `user` certainly lacks a permission. Group membership is not looked up, so group permissions are
/// assumed to apply. This also covers ACLs, whose mask appears in the group bits.
fn is_denied(metadata: &Metadata, user: u32, wanted: u32) -> bool {
    let mode = metadata.permissions().mode();
    let bits = if metadata.uid() == user { mode >> 6 } else { mode | mode >> 3 };
    user != 0 && bits & wanted != wanted
}
