//! Finds the main configuration file and the job files in the `jobs.d` directory next to it.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::document::check_root_ownership;
use super::problem::USE_SUDO;
use super::problem::{Problem, Scope};
use super::unread_files::{self, Unread};

/// The default path of the main file.
pub const DEFAULT_PATH: &str = "/etc/cronlatch/cronlatch.toml";

/// The environment variable that overrides [`DEFAULT_PATH`].
pub const PATH_VARIABLE: &str = "CRONLATCH_CONFIG";

pub const JOBS_DIR: &str = "jobs.d";

/// The most entries of any kind that `jobs.d` may have.
const MAX_DIR_ENTRIES: usize = 150_000;

/// Returns the first of `cli`, `CRONLATCH_CONFIG` and [`DEFAULT_PATH`] that is set. The file might not exist.
pub fn locate(cli: Option<PathBuf>) -> PathBuf {
    choose(cli, std::env::var_os(PATH_VARIABLE))
}

fn choose(cli: Option<PathBuf>, variable: Option<OsString>) -> PathBuf {
    // Scripts often clear a variable by setting it to the empty string.
    let variable = variable.filter(|path| !path.is_empty()).map(PathBuf::from);
    cli.or(variable).unwrap_or_else(|| PathBuf::from(DEFAULT_PATH))
}

/// What `jobs.d` contains.
#[derive(Default)]
pub struct Listing {
    /// The job files, sorted by name so that all hosts read them in the same order.
    pub files: Vec<PathBuf>,
    pub problems: Vec<Problem>,
    pub warnings: Vec<Problem>,
}

/// A missing directory counts as empty.
pub fn list_job_files(dir: &Path, is_root: bool) -> Listing {
    let scope = Scope::JobFile(dir.to_owned());
    let mut listing = Listing::default();
    match read_dir(dir, MAX_DIR_ENTRIES) {
        Ok((metadata, names)) => {
            if is_root {
                listing.problems = check_root_ownership(dir, &scope, &metadata);
            }
            for name in names {
                if is_job_file(&name) {
                    listing.files.push(dir.join(name));
                } else if let Some(Unread { problem, has_jobs }) = unread_files::examine(&dir.join(name)) {
                    if has_jobs { &mut listing.problems } else { &mut listing.warnings }.push(problem);
                }
            }
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
            let message = format!("The directory has more than {MAX_DIR_ENTRIES} entries.");
            let remedy = "Remove unrelated files, or put several jobs in each file.";
            listing.problems.push(Problem::for_file(scope, dir.to_owned(), message, remedy));
        }
        Err(error) => {
            let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
            let remedy = if is_denied { USE_SUDO } else { "Replace it with a directory, or remove it." };
            let message = format!("Cannot read the directory: {error}.");
            listing.problems.push(Problem::for_file(scope, dir.to_owned(), message, remedy));
        }
    }
    listing
}

/// Returns the sorted names of the entries that are not hidden.
fn read_dir(dir: &Path, max_entries: usize) -> io::Result<(Metadata, Vec<OsString>)> {
    let metadata = fs::metadata(dir)?;
    let names = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.file_name()));
    let mut names = names.take(max_entries + 1).collect::<io::Result<Vec<_>>>()?;
    if names.len() > max_entries {
        return Err(io::ErrorKind::QuotaExceeded.into());
    }
    names.retain(|name| !name.as_bytes().starts_with(b"."));
    names.sort();
    Ok((metadata, names))
}

/// Hidden files are skipped because editors and package managers use them for incomplete copies.
pub fn is_job_file(name: &OsStr) -> bool {
    !name.as_bytes().starts_with(b".") && Path::new(name).extension() == Some(OsStr::new("toml"))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    use super::*;

    #[test]
    fn precedence_is_flag_then_variable_then_default() {
        assert_eq!(choose(Some("a".into()), Some("b".into())), PathBuf::from("a"));
        assert_eq!(choose(None, Some("b".into())), PathBuf::from("b"));
        assert_eq!(choose(None, Some("".into())), PathBuf::from(DEFAULT_PATH));
        assert_eq!(choose(None, None), PathBuf::from(DEFAULT_PATH));
    }

    #[test]
    fn skips_hidden_files_and_other_extensions() {
        assert!(is_job_file(OsStr::new("a.toml")));
        for other in [".a.toml", "a.toml~", "a.toml.dpkg-new", ".#a.toml", "toml"] {
            assert!(!is_job_file(OsStr::new(other)), "{other}");
        }
    }

    #[test]
    fn the_number_of_entries_is_limited() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        for name in ["a.toml", "b.toml", ".c.log"] {
            fs::write(dir.path().join(name), "").expect("it is writable");
        }
        assert_eq!(read_dir(dir.path(), 3).expect("three entries").1.len(), 2);
        assert_eq!(read_dir(dir.path(), 2).expect_err("too many").kind(), io::ErrorKind::QuotaExceeded);
    }

    #[test]
    fn as_root_a_group_writable_directory_disables_all_its_files() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o775)).expect("it is ours");
        let problems = list_job_files(dir.path(), true).problems;
        let owned_by_root = fs::metadata(dir.path()).expect("it is there").uid() == 0;
        assert_eq!(problems.len(), if owned_by_root { 1 } else { 2 }, "the test might not run as root");
        assert!(problems[0].scope.contains(&Scope::JobFile(dir.path().join("a.toml"))));
        assert!(!problems[0].scope.contains(&Scope::Settings));
    }
}
