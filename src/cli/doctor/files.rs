//! Who else may read and write the files that a daemon trusts.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::super::daemon::state_dir;
use super::finding::Finding;
use crate::config::{DatabaseUrl, Listen, Loaded, Settings};

const OTHERS_READ: u32 = 0o004;
const OTHERS_WRITE: u32 = 0o002;
/// In such a folder nobody touches the files of others.
const STICKY: u32 = 0o1000;

/// Something that a daemon trusts, and what others could do with it.
struct Trusted {
    path: PathBuf,
    /// If they may write to it.
    written: &'static str,
    /// If they may read it, and should not.
    read: Option<&'static str>,
}

/// One finding a file that is open to everybody; one if none is. Files of passwords and tokens are judged with the
/// configuration.
pub(super) fn findings(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    let Some(settings) = &loaded.settings else { return Vec::new() };
    let mut found: Vec<_> = password(path, settings).into_iter().collect();
    found.extend(trusted(path, settings).iter().flat_map(Trusted::findings));
    if found.is_empty() {
        let mode = mode(path).unwrap_or_default();
        found.push(Finding::ok("permissions", format!("File {} has mode {mode:04o}.", path.display())));
    }
    found
}

fn mode(path: &Path) -> Option<u32> {
    Some(fs::metadata(path).ok()?.permissions().mode() & 0o7777)
}

/// Whether a password stands where everybody can read it.
fn password(path: &Path, settings: &Settings) -> Option<Finding> {
    let urls = [Some(&settings.database.url), settings.database.direct_url.as_ref()];
    let has_password = urls.into_iter().flatten().any(DatabaseUrl::has_password);
    let mode = mode(path).filter(|mode| has_password && mode & OTHERS_READ != 0)?;
    let found = format!("File {} contains a password and is world-readable (mode {mode:04o}).", path.display());
    let remedy = format!("Run `chmod o-rwx {}`, or use `password_file`.", path.display());
    Some(Finding::fail("permissions", found, remedy))
}

fn trusted(path: &Path, settings: &Settings) -> Vec<Trusted> {
    let only_written = |path: &Path, written| Trusted { path: path.to_owned(), written, read: None };
    let schedule = |path: &Path| only_written(path, "change which jobs run on this host");
    let jobs = path.with_file_name("jobs.d");
    let job_files = fs::read_dir(&jobs).into_iter().flatten().flatten().map(|entry| entry.path());
    let job_files = job_files.filter(|file| file.extension().is_some_and(|ending| ending == "toml"));
    let mut trusted: Vec<_> = job_files.map(|file| schedule(&file)).collect();
    trusted.extend([schedule(path), schedule(&jobs)]);
    trusted.extend(path.parent().map(schedule));
    if let Some(file) = settings.database.url.sqlite_path() {
        let read = Some("read the run history and job output");
        trusted.push(Trusted { path: file.to_owned(), written: "release locks and start jobs", read });
    }
    if let Some(Listen::Unix(socket)) = settings.http.as_ref().map(|http| &http.listen) {
        let folder = socket.parent().unwrap_or(Path::new("/"));
        trusted.push(only_written(folder, "impersonate the daemon and capture API tokens"));
    }
    trusted.extend(
        state_dir(settings)
            .map(|folder| only_written(&folder, "make the daemon treat its database as a restored backup")),
    );
    trusted
}

impl Trusted {
    fn findings(&self) -> Vec<Finding> {
        let Some(mode) = mode(&self.path) else { return Vec::new() };
        let shown = self.path.display();
        let mut findings = Vec::new();
        if mode & OTHERS_WRITE != 0 && mode & STICKY == 0 {
            let found = format!("Path {shown} is world-writable (mode {mode:04o}), so any user can {}.", self.written);
            findings.push(Finding::fail("permissions", found, format!("Run `chmod o-w {shown}`.")));
        }
        if let Some(read) = self.read.filter(|_| mode & OTHERS_READ != 0) {
            let found = format!("Path {shown} is world-readable (mode {mode:04o}), so any user can {read}.");
            findings.push(Finding::warn("permissions", found, format!("Run `chmod o-r {shown}`.")));
        }
        findings
    }
}
