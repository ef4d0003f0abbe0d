//! Checks the permissions of the files that the daemon trusts.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::finding::Finding;
use crate::cli::commands::daemon::state_dir;
use crate::config::{self, DatabaseUrl, Listen, Loaded, Settings};

const OTHERS_READ: u32 = 0o004;
const OTHERS_WRITE: u32 = 0o002;
/// In a sticky directory, users cannot remove or rename the files of others.
const STICKY: u32 = 0o1000;

/// A path that the daemon trusts, and what other users could do with access to it.
struct TrustedPath {
    path: PathBuf,
    write_risk: &'static str,
    /// `None` if read access is harmless.
    read_risk: Option<&'static str>,
}

/// Returns a finding for each path that is too open, or one success. Password and token files are checked with the
/// configuration.
pub(super) fn findings(path: &Path, loaded: &Loaded) -> Vec<Finding> {
    let Some(settings) = &loaded.settings else { return Vec::new() };
    let mut found: Vec<_> = check_password(path, settings).into_iter().collect();
    found.extend(trusted_paths(path, settings).iter().flat_map(TrustedPath::findings));
    found.extend(check_exposure(path, settings));
    if found.is_empty() {
        found.push(Finding::ok(
            "permissions",
            match mode(path) {
                Some(mode) => format!("File {} has mode {mode:04o}.", path.display()),
                None => format!("There is no file {}, so the default settings apply.", path.display()),
            },
        ));
    }
    found
}

fn mode(path: &Path) -> Option<u32> {
    Some(fs::metadata(path).ok()?.permissions().mode() & 0o7777)
}

/// Checks that a configuration file with a password is not world-readable.
fn check_password(path: &Path, settings: &Settings) -> Option<Finding> {
    let url_is_in_file = !config::is_overriding(config::URL_VARIABLE);
    let urls = [url_is_in_file.then_some(&settings.database.url), settings.database.direct_url.as_ref()];
    let has_password = urls.into_iter().flatten().any(DatabaseUrl::has_password);
    let mode = mode(path).filter(|mode| has_password && mode & OTHERS_READ != 0)?;
    let found = format!("File {} contains a password and is world-readable (mode {mode:04o}).", path.display());
    let remedy = format!("Run `chmod o-rwx {}`, or use `password_file`.", path.display());
    Some(Finding::fail("permissions", found, remedy))
}

/// Reports the other world-writable directories that lead to the configuration, such as ancestors and link targets.
fn check_exposure(path: &Path, settings: &Settings) -> Vec<Finding> {
    let database_directory = settings.database.url.sqlite_path().and_then(Path::parent).map(Path::to_owned);
    let checked = [Some(directory_of(path)), Some(path.with_file_name("jobs.d")), database_directory];
    let is_reported = |directory: &PathBuf| mode(directory).is_some_and(|mode| mode & STICKY == 0);
    let reported: Vec<_> = checked.into_iter().flatten().filter(is_reported).flat_map(fs::canonicalize).collect();
    let others = config::exposed_directories(path).into_iter().filter(|exposed| !reported.contains(&exposed.path));
    others.map(|exposed| Finding::warn("permissions", exposed.to_string(), exposed.remedy())).collect()
}

fn directory_of(file: &Path) -> PathBuf {
    file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new(".")).to_owned()
}

fn trusted_paths(path: &Path, settings: &Settings) -> Vec<TrustedPath> {
    let write_protected = |path: &Path, write_risk| TrustedPath { path: path.to_owned(), write_risk, read_risk: None };
    let schedule = |path: &Path| write_protected(path, "change which jobs run on this host");
    let jobs = path.with_file_name("jobs.d");
    let job_files = fs::read_dir(&jobs).into_iter().flatten().flatten().map(|entry| entry.path());
    let job_files = job_files.filter(|file| file.extension().is_some_and(|extension| extension == "toml"));
    let mut trusted: Vec<_> = job_files.map(|file| schedule(&file)).collect();
    trusted.extend([schedule(path), schedule(&jobs), schedule(&directory_of(path))]);
    if let Some(file) = settings.database.url.sqlite_path() {
        let read_risk = Some("read the run history and job output");
        trusted.push(TrustedPath { path: file.to_owned(), write_risk: "release locks and start jobs", read_risk });
    }
    if let Some(Listen::Unix(socket)) = settings.http.as_ref().map(|http| &http.listen) {
        let directory = socket.parent().unwrap_or(Path::new("/"));
        trusted.push(write_protected(directory, "impersonate the daemon and capture API tokens"));
    }
    if let Some(directory) = state_dir(settings) {
        trusted.push(write_protected(&directory, "make the daemon treat its database as a restored backup"));
    }
    trusted
}

impl TrustedPath {
    fn findings(&self) -> Vec<Finding> {
        let Some(mode) = mode(&self.path) else { return Vec::new() };
        let shown = self.path.display();
        let mut findings = Vec::new();
        if mode & OTHERS_WRITE != 0 && mode & STICKY == 0 && !config::is_on_read_only_mount(&self.path) {
            let found =
                format!("Path {shown} is world-writable (mode {mode:04o}), so any user can {}.", self.write_risk);
            findings.push(Finding::fail("permissions", found, format!("Run `chmod o-w {shown}`.")));
        }
        if let Some(read_risk) = self.read_risk.filter(|_| mode & OTHERS_READ != 0) {
            let found = format!("Path {shown} is world-readable (mode {mode:04o}), so any user can {read_risk}.");
            findings.push(Finding::warn("permissions", found, format!("Run `chmod o-r {shown}`.")));
        }
        findings
    }
}
