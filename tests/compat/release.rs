//! The recorded releases. The file `releases` lists the commit and version of each, oldest first.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;

use serde_json::Value;

#[derive(Clone, Debug)]
pub struct Release {
    pub commit: &'static str,
    pub version: &'static str,
    /// The directory of the files that the release wrote.
    pub fixtures: PathBuf,
}

impl Release {
    /// Oldest first.
    pub fn all() -> Vec<Self> {
        let parse = |line: &'static str| {
            let (commit, version) = line.split_once(' ').expect("each line of `releases` is `COMMIT VERSION`");
            Self { commit, version, fixtures: directory().join(commit) }
        };
        include_str!("releases").lines().map(parse).collect()
    }

    /// Whether this is the release `version` or a later one.
    pub fn is_at_least(&self, version: &str) -> bool {
        let position = |version| {
            let found = Self::all().iter().position(|release| release.version == version);
            found.unwrap_or_else(|| panic!("{version} is not a recorded release"))
        };
        position(self.version) >= position(version)
    }

    /// Reads a fixture, which must not be empty.
    pub fn read(&self, name: &str) -> String {
        let path = self.fixtures.join(name);
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        assert!(!text.is_empty(), "{} is empty", path.display());
        text
    }

    pub fn json_lines(&self, name: &str) -> Vec<Value> {
        self.read(name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Fails with the remedy and the differences, if there are any. `subject` names what was compared.
    #[track_caller]
    pub fn assert_compatible(&self, subject: &str, differences: &[String]) {
        assert!(
            differences.is_empty(),
            "{subject} changed since release {}. Restore the old name or format; do not edit the recorded files \
             (see docs/internals/compatibility.md).\n{}",
            self.version,
            differences.join("\n")
        );
    }
}

fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compat")
}

/// Runs `check` for every release.
#[track_caller]
pub fn for_each_release(check: impl Fn(&Release) + Sync) {
    for_each_release_since(Release::all()[0].version, check);
}

/// Runs `check` for the release `version` and each later one, also after it has failed for one of them.
#[track_caller]
pub fn for_each_release_since(version: &str, check: impl Fn(&Release) + Sync) {
    // A panic message begins with the name of its thread, and so names the release.
    let fails = |release: &Release| {
        let thread = thread::Builder::new().name(format!("release {}", release.version));
        thread::scope(|scope| thread.spawn_scoped(scope, || check(release)).unwrap().join().is_err())
    };
    let releases = Release::all().into_iter().filter(|release| release.is_at_least(version));
    let failed: Vec<_> = releases.filter(fails).map(|release| release.version).collect();
    assert!(failed.is_empty(), "the check failed for the releases {failed:?}");
}

#[test]
#[should_panic(expected = r#"the check failed for the releases ["0.1.0", "0.2.0""#)]
fn a_check_that_fails_is_reported_for_every_release() {
    for_each_release(|release| release.assert_compatible("a name", &["it is missing".to_owned()]));
}

/// Otherwise the recorded files of a release would silently go unchecked.
#[test]
fn the_list_names_every_recorded_release() {
    let paths = fs::read_dir(directory()).unwrap().map(|entry| entry.unwrap().path());
    let mut recorded: Vec<_> = paths.filter(|path| path.join("observed.txt").exists()).collect();
    let mut listed: Vec<_> = Release::all().into_iter().map(|release| release.fixtures).collect();
    recorded.sort();
    listed.sort();
    assert_eq!(recorded, listed, "tests/compat/releases must list exactly the recorded releases");
}
