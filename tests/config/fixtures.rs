//! Fixtures that create configuration directories and collect their problems and warnings.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use chrono::SecondsFormat;
use cronlatch::config::{self, Loaded, Problem};
use cronlatch::job::Job;
use tempfile::TempDir;

/// A valid main file.
pub const VALID_CONFIG: &str =
    "[database]\nurl = \"sqlite:///tmp/a.db\"\n[jobs.a]\nschedule = \"0 3 * * *\"\ncommand = [\"true\"]\n";

/// The start of a main file, to which tests append jobs.
pub const HEAD: &str = "[database]\nurl = \"sqlite:///tmp/a.db\"\n";

/// Creates a temporary directory with these files.
pub fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        write(folder.path(), name, text.as_bytes());
    }
    folder
}

/// Writes a file with explicit modes, so that the tests do not depend on the caller's umask.
pub fn write(folder: &Path, name: &str, bytes: &[u8]) {
    let path = folder.join(name);
    let parent = path.parent().unwrap();
    fs::create_dir_all(parent).unwrap();
    fs::set_permissions(parent, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(&path, bytes).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
}

/// Loads the `cronlatch.toml` in `folder`.
pub fn load(folder: &TempDir) -> Loaded {
    config::load(&folder.path().join("cronlatch.toml"))
}

/// Returns the problem messages with the directory prefix removed.
pub fn lines(folder: &TempDir, loaded: &Loaded) -> Vec<String> {
    let prefix = format!("{}/", folder.path().display());
    loaded.problems.iter().map(|problem| problem.to_string().replace(&prefix, "")).collect()
}

/// Returns the problem messages for a main file.
pub fn problems_of(main: &str) -> Vec<String> {
    let folder = folder(&[("cronlatch.toml", main)]);
    lines(&folder, &load(&folder))
}

/// A main file with one job that has a schedule, a command and `keys`, which start on line 6.
pub fn job(keys: &str) -> String {
    format!("{HEAD}[jobs.a]\nschedule = \"0 3 * * *\"\ncommand = [\"true\"]\n{keys}\n")
}

/// A main file with one job that has a command and `keys`, which start on line 5.
pub fn unscheduled_job(keys: &str) -> String {
    format!("{HEAD}[jobs.a]\ncommand = [\"true\"]\n{keys}\n")
}

/// Like [`unscheduled_job`], but every job in it that has no schedule is a manual one. `keys` cannot have `[defaults]`.
pub fn manual_job(keys: &str) -> String {
    unscheduled_job(&format!("{keys}\n[defaults]\nschedule = []"))
}

/// Returns the `config::check` warnings for a valid main file, with the directory prefix removed. Omits the warning
/// about a missing `user`, because few test jobs set one.
#[track_caller]
pub fn warnings(main: &str) -> Vec<String> {
    let folder = folder(&[("cronlatch.toml", main)]);
    let checked = config::check(&folder.path().join("cronlatch.toml"));
    assert_eq!(lines(&folder, &checked), Vec::<String>::new(), "{main}");
    assert!(
        load(&folder).warnings.is_empty() && load(&folder).words.is_empty(),
        "only `check` collects warnings and summaries"
    );
    let prefix = format!("{}/", folder.path().display());
    let has_no_user = |warning: &&Problem| {
        warning.key.as_ref().is_some_and(|key| key.ends_with(".user"))
            && warning.wrong.starts_with("This key is not set")
    };
    checked
        .warnings
        .iter()
        .filter(|warning| !has_no_user(warning))
        .map(|warning| warning.to_string().replace(&prefix, ""))
        .collect()
}

/// Returns the job's next `number` scheduled times after midnight UTC on the date `from`.
pub fn scheduled_times(job: &Job, from: &str, number: usize) -> Vec<String> {
    let mut at = format!("{from}T00:00:00Z").parse().unwrap();
    let next = || {
        at = job.schedule.next_after(at)?;
        Some(at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
    };
    std::iter::from_fn(next).take(number).collect()
}

/// Shorthand for `Duration::from_secs`.
pub const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// Returns the names of the loaded jobs.
pub fn names(loaded: &Loaded) -> Vec<&str> {
    loaded.jobs.iter().map(|job| job.name.as_str()).collect()
}

/// Loads a main file and asserts that it is valid.
#[track_caller]
pub fn load_valid(main: &str) -> Loaded {
    let folder = folder(&[("cronlatch.toml", main)]);
    let loaded = load(&folder);
    assert_eq!(lines(&folder, &loaded), Vec::<String>::new(), "{main}");
    assert!(loaded.is_usable());
    loaded
}
