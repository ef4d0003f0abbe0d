//! Detects that the configuration files may have changed, without parsing them.
//!
//! Every path is resolved again each time, so a replaced symbolic link counts as a change wherever it is in the path.
//! The status change time (`ctime`) reveals an edit that keeps the size and the modification time.

use std::fs::{self, Metadata};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use chrono::Utc;

use super::locate::{JOBS_DIR, Listing, list_job_files};
use crate::text::open_regular;

/// The coarsest timestamp resolution of common file systems. A file that changed this recently can change again without
/// getting a new timestamp.
const TIMESTAMP_RESOLUTION_SECONDS: u64 = 2;

/// No configuration file is larger.
const MAX_HASHED_BYTES: u64 = 16 * 1024 * 1024;

/// The state of the main file and the job files at one time. All methods that take one do blocking I/O.
#[derive(Clone, Debug)]
pub(crate) struct Snapshot {
    main: PathBuf,
    file_count: usize,
    /// A hash of the names and metadata of all files, or of the errors from reading the metadata.
    metadata: u64,
    /// The files whose timestamps are too recent to reveal another change, with a hash of their contents.
    recent: Vec<(PathBuf, Option<u64>)>,
}

impl Snapshot {
    pub(crate) fn take(main: &Path) -> Self {
        let (now, mut hasher, mut recent) = (Utc::now().timestamp(), DefaultHasher::new(), Vec::new());
        let directory = main.with_file_name(JOBS_DIR);
        // The directory's timestamps are left out, because an editor's temporary files change them too.
        fs::metadata(&directory).map(|it| access(&it)).map_err(|error| error.kind()).hash(&mut hasher);
        let Listing { mut files, problems, .. } = list_job_files(&directory, false);
        problems.hash(&mut hasher);
        files.push(main.to_owned());
        let file_count = files.len();
        for file in files {
            let metadata = fs::metadata(&file).map_err(|error| error.kind());
            (&file, metadata.as_ref().map(|it| (access(it), version(it)))).hash(&mut hasher);
            if metadata.is_ok_and(|it| it.ctime().abs_diff(now) <= TIMESTAMP_RESOLUTION_SECONDS) {
                let contents = hash_contents(&file).ok();
                recent.push((file, contents));
            }
        }
        Self { main: main.to_owned(), file_count, metadata: hasher.finish(), recent }
    }

    /// Takes a new snapshot, and returns whether the files have changed since this one.
    pub(crate) fn retake(&self) -> (Self, bool) {
        // The new snapshot comes first, so that any change is either seen here or is later than the new snapshot.
        let new = Self::take(&self.main);
        let has_changed = new.metadata != self.metadata
            || self.recent.iter().any(|(file, contents)| hash_contents(file).ok() != *contents);
        (new, has_changed)
    }

    pub(crate) fn file_count(&self) -> usize {
        self.file_count
    }
}

fn access(metadata: &Metadata) -> (u32, u32, u32) {
    (metadata.mode(), metadata.uid(), metadata.gid())
}

fn version(metadata: &Metadata) -> ([u64; 3], [i64; 4]) {
    let times = [metadata.mtime(), metadata.mtime_nsec(), metadata.ctime(), metadata.ctime_nsec()];
    ([metadata.dev(), metadata.ino(), metadata.size()], times)
}

fn hash_contents(path: &Path) -> io::Result<u64> {
    let (mut bytes, mut hasher) = (Vec::new(), DefaultHasher::new());
    open_regular(path)?.0.take(MAX_HASHED_BYTES).read_to_end(&mut bytes)?;
    hasher.write(&bytes);
    Ok(hasher.finish())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    /// Returns whether `change` is detected, and checks that it is detected only once.
    fn is_detected(main: &Path, change: impl FnOnce() -> io::Result<()>) -> bool {
        let before = Snapshot::take(main);
        change().unwrap();
        let (after, has_changed) = before.retake();
        assert!(!after.retake().1);
        has_changed
    }

    fn write_keeping_mtime(path: &Path, text: &str, like: &Path) -> io::Result<()> {
        let modified = fs::metadata(like)?.modified()?;
        fs::write(path, text)?;
        fs::File::open(path)?.set_modified(modified)
    }

    fn swap_link(link: &Path, target: &str) -> io::Result<()> {
        symlink(target, link.with_file_name("new-link"))?;
        fs::rename(link.with_file_name("new-link"), link)
    }

    #[test]
    fn detects_edits_renames_additions_removals_and_modes() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        let (main, job) = (path("cronlatch.toml"), path("jobs.d/a.toml"));
        let chmod = |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
        assert!(is_detected(&main, || fs::write(&main, "a")));
        assert!(is_detected(&main, || write_keeping_mtime(&main, "b", &main)));
        write_keeping_mtime(&path("new"), "c", &main).unwrap();
        assert!(is_detected(&main, || fs::rename(path("new"), &main)));
        assert!(is_detected(&main, || fs::create_dir(path("jobs.d"))));
        assert!(is_detected(&main, || fs::write(&job, "a")));
        assert!(is_detected(&main, || chmod(&job, 0o606)));
        assert!(is_detected(&main, || chmod(&path("jobs.d"), 0o707)));
        assert!(is_detected(&main, || fs::rename(&job, path("jobs.d/b.toml"))));
        assert!(is_detected(&main, || fs::remove_file(path("jobs.d/b.toml"))));
        assert!(is_detected(&main, || fs::write(path("jobs.d/unread"), "[jobs.a]")));
        assert!(is_detected(&main, || fs::remove_file(&main)));
    }

    #[test]
    fn ignores_files_that_are_not_loaded() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("jobs.d")).unwrap();
        for name in ["cronlatch.db", "jobs.d/.a.toml.swp", "jobs.d/a.toml~", "jobs.d/a.toml.dpkg-new"] {
            assert!(!is_detected(&root.path().join("cronlatch.toml"), || fs::write(root.path().join(name), "a")));
        }
    }

    #[test]
    fn detects_a_swapped_link_anywhere_in_the_path() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        for release in ["1", "2"] {
            fs::create_dir(path(release)).unwrap();
            write_keeping_mtime(&path(release).join("cronlatch.toml"), release, &path("1")).unwrap();
        }
        symlink("1", path("..data")).unwrap();
        symlink("..data/cronlatch.toml", path("cronlatch.toml")).unwrap();
        assert!(is_detected(&path("cronlatch.toml"), || swap_link(&path("..data"), "2")));
        symlink("1", path("current")).unwrap();
        assert!(is_detected(&path("current/cronlatch.toml"), || swap_link(&path("current"), "2")));
    }

    #[test]
    fn detects_an_edit_that_leaves_all_metadata_unchanged() {
        let root = tempfile::tempdir().unwrap();
        let main = root.path().join("cronlatch.toml");
        fs::write(&main, "a").unwrap();
        let before = Snapshot::take(&main);
        fs::write(&main, "b").unwrap();
        // As on a file system that gave both writes the same timestamp.
        let before = Snapshot { metadata: Snapshot::take(&main).metadata, ..before };
        assert!(before.retake().1);
    }
}
