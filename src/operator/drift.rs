//! Compares the configuration files on disk with what this host's daemon has loaded.
//!
//! The daemon's [`LoadRecord`] covers the jobs and the settings. If it cannot be read, or the daemon is too old to write
//! one, only the jobs are compared, with the schedule digest that a daemon of this host's name has in the database.

use std::fmt;
use std::path::{Path, PathBuf};

use super::load_record::LoadRecord;
use crate::config::{self, Fingerprint, Loaded, Problem, Settings};
use crate::fleet::HostRow;

/// The differences between the files and a running daemon. `Display` describes them in full sentences.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Drift {
    /// The daemon's host name.
    pub(crate) host: String,
    pub(crate) jobs: JobDrift,
    /// The changed keys that only a restart applies.
    pub(crate) settings: Vec<String>,
    /// Why a reload did not apply the other settings.
    refusal: Option<String>,
    /// Whether the settings could be compared.
    has_record: bool,
}

/// The state of everything that a reload applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobDrift {
    Same,
    Changed,
    /// The daemon would refuse to reload the files.
    Invalid,
}

/// What makes the daemon match the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fix {
    Check,
    Restart,
    Reload,
}

impl Drift {
    /// Loads the configuration at `path` and compares it. Returns `None` if there is no file, if no daemon runs on this
    /// host, or if this user cannot tell how the daemon would read the files. This does blocking I/O.
    pub(crate) fn detect(path: &Path, settings: &Settings, state_dirs: &[PathBuf], live: &[HostRow]) -> Option<Self> {
        if !path.exists() {
            return None;
        }
        match state_dirs.iter().find_map(|directory| LoadRecord::read(directory, path)) {
            Some(record) => Self::from_record(path, record),
            None => Self::from_database(path, settings, live),
        }
    }

    fn from_record(path: &Path, record: LoadRecord) -> Option<Self> {
        let is_same_user = record.uid == rustix::process::geteuid().as_raw();
        let loaded = if is_same_user { config::load_to_run(path) } else { config::load(path) };
        let changed = loaded.settings.as_ref().map(|settings| record.changed_settings(settings));
        let (settings, reloadable) = changed.unwrap_or_default();
        let is_same =
            || reloadable.is_empty() && record.reloadable.changed_keys(&Fingerprint::of_reloadable(&loaded)).is_empty();
        let jobs = match compare_jobs(&loaded, is_same_user, is_same) {
            Some(jobs) => jobs,
            // A changed setting is worth reporting even if the jobs cannot be compared.
            None if !reloadable.is_empty() => JobDrift::Changed,
            None if !settings.is_empty() => JobDrift::Same,
            None => return None,
        };
        let refusal = record.refusal.filter(|_| jobs == JobDrift::Changed);
        Some(Self { host: record.host, jobs, settings, refusal, has_record: true })
    }

    /// A daemon that has just crashed is still listed beside its successor, so one matching row is enough.
    fn from_database(path: &Path, settings: &Settings, live: &[HostRow]) -> Option<Self> {
        let daemons: Vec<_> = live.iter().filter(|row| row.name == settings.daemon.host && !row.draining).collect();
        let host = daemons.first()?.name.to_string();
        let loaded = config::load(path);
        let digest = loaded.schedule_digest().to_string();
        let jobs = compare_jobs(&loaded, false, || daemons.iter().any(|row| row.schedule_digest == digest))?;
        Some(Self { host, jobs, settings: Vec::new(), refusal: None, has_record: false })
    }

    /// Returns `None` if nothing differs.
    pub(crate) fn fix(&self) -> Option<Fix> {
        match self.jobs {
            JobDrift::Invalid => Some(Fix::Check),
            _ if !self.settings.is_empty() => Some(Fix::Restart),
            JobDrift::Changed => Some(Fix::Reload),
            JobDrift::Same => None,
        }
    }

    /// Returns the description and the fix, or `None` if nothing differs.
    pub(crate) fn warning(&self) -> Option<String> {
        Some(format!("{self} {}", self.fix()?.remedy()))
    }
}

/// A problem with a whole file, such as its permissions, may apply only to this user. It may also mean that the file is
/// not the daemon's, as with one that has no jobs. It therefore counts only if `is_daemons_view`.
fn compare_jobs(loaded: &Loaded, is_daemons_view: bool, is_same: impl FnOnce() -> bool) -> Option<JobDrift> {
    if loaded.problems.is_empty() {
        return Some(if is_same() { JobDrift::Same } else { JobDrift::Changed });
    }
    let is_in_contents = |problem: &Problem| problem.position.is_some() || problem.key.is_some();
    (is_daemons_view || loaded.problems.iter().any(is_in_contents)).then_some(JobDrift::Invalid)
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.fix().is_some() { "differ from" } else { "match" };
        write!(f, "The configuration files on disk {verb} what the daemon on {} has loaded.", self.host)?;
        if self.fix().is_none() && !self.has_record {
            f.write_str(" Only the jobs were compared, not the settings.")?;
        }
        if self.jobs == JobDrift::Invalid {
            f.write_str(" They are invalid, so a reload would be refused.")?;
        }
        if let Some(refusal) = &self.refusal {
            write!(f, " The last reload failed: {}.", refusal.trim_end_matches('.'))?;
        }
        if !self.settings.is_empty() {
            write!(f, " A reload does not apply these changed settings: `{}`.", self.settings.join("`, `"))?;
        }
        Ok(())
    }
}

impl Fix {
    /// Returns the name in JSON output.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Restart => "restart",
            Self::Reload => "reload",
        }
    }

    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::Check => "Run `cronlatch check` as the daemon's user, fix the problems, and reload the daemon.",
            Self::Restart => {
                "Restart the daemon with `systemctl restart cronlatch`. That stops its jobs, so let them finish first."
            }
            Self::Reload => "Reload the daemon with `systemctl reload cronlatch` or SIGHUP.",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::fleet::InstanceId;

    const CONFIG: &str = "[database]\nurl = \"postgres://app:hunter2@db/app\"\n[daemon]\nhost = \"a\"\n\
                          [jobs.one]\nschedule = \"0 3 * * *\"\nuser = \"@daemon\"\nshell = \"true\"\n";

    /// A host whose daemon has loaded [`CONFIG`].
    struct Host {
        directory: tempfile::TempDir,
        settings: Settings,
        record: Option<File>,
        live: Vec<HostRow>,
    }

    impl Host {
        fn new(has_record: bool) -> Self {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("cronlatch.toml");
            fs::write(&path, CONFIG).unwrap();
            let loaded = config::load(&path);
            let settings = loaded.settings.clone().unwrap();
            let record = has_record.then(|| LoadRecord::new(&settings, &loaded).publish(directory.path(), &path));
            let row = HostRow {
                instance: InstanceId::generate(),
                name: settings.daemon.host.clone(),
                version: String::new(),
                labels: std::collections::BTreeSet::new(),
                schedule_digest: loaded.schedule_digest().to_string(),
                clock_offset_ms: None,
                draining: false,
                started_at: chrono::DateTime::UNIX_EPOCH,
                seen_at: chrono::DateTime::UNIX_EPOCH,
                stale_after: std::time::Duration::ZERO,
            };
            Self { directory, settings, record: record.transpose().unwrap(), live: vec![row] }
        }

        fn detect(&self, name: &str) -> Option<Drift> {
            let directory = self.directory.path();
            Drift::detect(&directory.join(name), &self.settings, &[directory.to_owned()], &self.live)
        }

        fn after_edit(&self, old: &str, new: &str) -> Option<Drift> {
            fs::write(self.directory.path().join("cronlatch.toml"), CONFIG.replace(old, new)).unwrap();
            self.detect("cronlatch.toml")
        }
    }

    #[test]
    fn names_the_fix_for_each_kind_of_change() {
        let (recorded, unrecorded) = (Host::new(true), Host::new(false));
        let is_partial = |host: &Host| host.after_edit("", "").unwrap().to_string().contains("not the settings");
        assert!(is_partial(&unrecorded) && !is_partial(&recorded));
        for (old, new, with_record, without_record) in [
            ("[jobs.one]\n", "\n# A comment\n[jobs.one]  # and another\n", None, None),
            ("[daemon]", "[daemon]\ndrain = \"30s\"", None, None),
            ("0 3", "0 4", Some(Fix::Reload), Some(Fix::Reload)),
            ("[daemon]", "[daemon]\ntimezone = \"Asia/Tokyo\"", Some(Fix::Reload), Some(Fix::Reload)),
            ("[daemon]", "[daemon]\nwatch = true", Some(Fix::Reload), None),
            ("[jobs.one]", "[jobs.one]\ndescription = \"new\"", Some(Fix::Reload), None),
            ("[daemon]", "[daemon]\nlabels = [\"gpu\"]", Some(Fix::Reload), None),
            ("hunter2", "hunter3", Some(Fix::Reload), None),
            ("@db", "@other", Some(Fix::Restart), None),
            ("[daemon]", "[daemon]\nstate_dir = \"/srv\"", Some(Fix::Restart), None),
            ("0 3", "0 33", Some(Fix::Check), Some(Fix::Check)),
        ] {
            assert_eq!(recorded.after_edit(old, new).unwrap().fix(), with_record, "{new}");
            assert_eq!(unrecorded.after_edit(old, new).unwrap().fix(), without_record, "{new}");
        }
    }

    #[test]
    fn a_changed_url_is_detected_but_not_revealed() {
        let host = Host::new(true);
        let warning = host.after_edit("hunter2@db", "hunter3@other").unwrap().warning().unwrap();
        assert!(warning.contains("`database.url`") && !warning.contains("hunter"), "{warning}");
        assert_eq!(host.record.unwrap().metadata().unwrap().mode() & 0o077, 0);
    }

    #[test]
    fn nothing_is_compared_without_a_daemon_or_its_files() {
        let mut host = Host::new(true);
        assert_eq!(host.detect("missing.toml"), None);
        fs::write(host.directory.path().join("client.toml"), CONFIG.split("[jobs").next().unwrap()).unwrap();
        assert_eq!(host.detect("client.toml"), None, "a file without jobs is not the daemon's");
        host.live.clear();
        assert!(host.after_edit("0 3", "0 4").is_some(), "the record does not need the database");
        // Closing the file is not enough here, because a child that another test has just forked may share it.
        rustix::fs::flock(host.record.take().unwrap(), rustix::fs::FlockOperation::Unlock).unwrap();
        assert_eq!(host.detect("cronlatch.toml"), None, "the record of a stopped daemon is ignored");
    }
}
