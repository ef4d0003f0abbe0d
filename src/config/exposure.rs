//! Finds the world-writable directories through which any user could replace the configuration.
//!
//! The loader checks the owner and mode of the files themselves. This module checks every directory in which the
//! kernel looks up a name to reach them, including the directories that symbolic links lead through.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};

use super::locate::{JOBS_DIR, list_job_files};

const OTHERS_WRITE: u32 = 0o002;
/// In a sticky directory, users can add names but cannot remove or rename those of others.
const STICKY: u32 = 0o1000;

/// The kernel's limit for one path; see `path_resolution(7)`.
const MAX_LINKS: u32 = 40;

/// A directory in which any user can add or replace a part of the configuration. `Display` gives a full sentence.
#[derive(Debug)]
pub(crate) struct ExposedDirectory {
    /// An absolute path without symbolic links.
    pub(crate) path: PathBuf,
    mode: u32,
}

impl ExposedDirectory {
    pub(crate) fn remedy(&self) -> String {
        format!("Run `chmod o-w {}`, or move the configuration to another directory.", self.printable_path())
    }

    fn printable_path(&self) -> String {
        crate::text::escape::line(&self.path.to_string_lossy()).into()
    }
}

impl fmt::Display for ExposedDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (path, mode) = (self.printable_path(), self.mode);
        write!(
            f,
            "Directory {path} is world-writable (mode {mode:04o}), so any user can tamper with the configuration."
        )
    }
}

/// Returns the exposed directories on the paths to the main file and the job files, sorted.
pub(crate) fn exposed_directories(main: &Path) -> Vec<ExposedDirectory> {
    let Ok(main) = std::path::absolute(main) else { return Vec::new() };
    let (mut search, root, jobs) = (Search::default(), Path::new("/"), main.with_file_name(JOBS_DIR));
    search.resolve(root, &main, &mut 0);
    if let Some(resolved) = search.resolve(root, &jobs, &mut 0) {
        for name in list_job_files(&jobs, false).files.iter().filter_map(|file| file.file_name()) {
            search.resolve(&resolved, Path::new(name), &mut 0);
        }
    }
    let writable = search.found.into_iter().filter(|(path, _)| !is_on_read_only_mount(path));
    writable.map(|(path, mode)| ExposedDirectory { path, mode }).collect()
}

/// Returns whether nobody can write to `path`, whatever its mode. Kubernetes mounts ConfigMaps and Secrets read-only,
/// with mode 0777 or 1777.
pub(crate) fn is_on_read_only_mount(path: &Path) -> bool {
    statvfs(path).is_ok_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY))
}

#[derive(Default)]
struct Search {
    /// The mode of each exposed directory.
    found: BTreeMap<PathBuf, u32>,
}

impl Search {
    /// Resolves `path` from the directory `start`, checking each directory. Returns `None` if the path leads nowhere.
    fn resolve(&mut self, start: &Path, path: &Path, links: &mut u32) -> Option<PathBuf> {
        let mut current = start.to_owned();
        for component in path.components() {
            match component {
                Component::RootDir => current = PathBuf::from("/"),
                Component::ParentDir => current = current.parent().unwrap_or(&current).to_owned(),
                Component::CurDir | Component::Prefix(_) => {}
                Component::Normal(name) => current = self.look_up(&current, current.join(name), links)?,
            }
        }
        Some(current)
    }

    fn look_up(&mut self, directory: &Path, entry: PathBuf, links: &mut u32) -> Option<PathBuf> {
        let mode = fs::metadata(directory).ok().filter(fs::Metadata::is_dir)?.mode() & 0o7777;
        let metadata = fs::symlink_metadata(&entry).ok();
        if mode & OTHERS_WRITE != 0 && (mode & STICKY == 0 || metadata.is_none()) {
            self.found.insert(directory.to_owned(), mode);
        }
        if !metadata?.is_symlink() {
            return Some(entry);
        }
        *links += 1;
        let target = fs::read_link(&entry).ok().filter(|_| *links <= MAX_LINKS)?;
        self.resolve(directory, &target, links)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn checks_ancestors_and_link_targets_and_respects_the_sticky_bit() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        let chmod = |name: &str, mode| fs::set_permissions(root.join(name), fs::Permissions::from_mode(mode)).unwrap();
        let exposed = || -> Vec<PathBuf> {
            let found = exposed_directories(&root.join("app/current/cronlatch.toml"));
            found.iter().filter_map(|found| Some(found.path.strip_prefix(&root).ok()?.to_owned())).collect()
        };
        let on_the_path = ["app", "releases", "releases/1", "releases/1/jobs.d", "shared"];
        for name in on_the_path.into_iter().chain(["unrelated"]) {
            fs::create_dir(root.join(name)).unwrap();
        }
        chmod("unrelated", 0o777);
        fs::write(root.join("releases/1/cronlatch.toml"), "").unwrap();
        fs::write(root.join("shared/a.toml"), "").unwrap();
        symlink("../releases/1", root.join("app/current")).unwrap();
        symlink(root.join("shared/a.toml"), root.join("releases/1/jobs.d/a.toml")).unwrap();
        symlink("loop.toml", root.join("releases/1/jobs.d/loop.toml")).unwrap();
        for name in on_the_path {
            chmod(name, 0o777);
            assert_eq!(exposed(), [Path::new(name)]);
            chmod(name, 0o1777);
            assert!(exposed().is_empty(), "{name}");
        }
        // Any user can create the missing `jobs.d` in a sticky directory.
        fs::remove_dir_all(root.join("releases/1/jobs.d")).unwrap();
        assert_eq!(exposed(), [Path::new("releases/1")]);
    }

    #[test]
    fn control_characters_in_the_path_are_escaped() {
        let exposed = ExposedDirectory { path: "/a\x1b\nb".into(), mode: 0o777 };
        assert!(exposed.to_string().starts_with(r"Directory /a\u{1b}\nb is world-writable (mode 0777)"), "{exposed}");
    }
}
