//! The file in the state directory in which a running daemon records what it has loaded.
//!
//! There is one file for each configuration path. The daemon holds a lock on it, which the kernel releases when the
//! daemon exits or executes another binary. A file without a lock is out of date, and only shows whether the last
//! daemon had jobs.

use std::fs::{self, File};
use std::hash::Hasher;
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use crate::config::{Fingerprint, Loaded, Settings};
use crate::text::open_regular;

/// Far more than any record.
const MAX_BYTES: u64 = 64 * 1024;

/// What a daemon has loaded. Other versions read it, so a new field needs `#[serde(default)]`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LoadRecord {
    pub(super) host: String,
    /// The daemon's user ID, which decides whether it accepts a file.
    pub(super) uid: u32,
    /// The settings that are in use.
    pub(super) settings: Fingerprint,
    /// Those that need a restart.
    pub(super) identity: Fingerprint,
    /// Why the settings of a reload could not be used, until another is accepted.
    pub(crate) refusal: Option<String>,
    /// From the last successful load.
    pub(super) reloadable: Fingerprint,
    /// Whether the configuration has no jobs.
    #[serde(default)]
    is_lock_service: bool,
}

impl LoadRecord {
    /// Describes this process, which uses `settings` and the jobs of `loaded`.
    pub(crate) fn new(settings: &Settings, loaded: &Loaded) -> Self {
        Self {
            host: settings.daemon.host.to_string(),
            uid: rustix::process::geteuid().as_raw(),
            settings: Fingerprint::of_settings(settings),
            identity: Fingerprint::of_identity(settings),
            refusal: None,
            reloadable: Fingerprint::of_reloadable(loaded),
            is_lock_service: loaded.jobs.is_empty(),
        }
    }

    pub(crate) fn set_settings(&mut self, settings: &Settings) {
        self.settings = Fingerprint::of_settings(settings);
    }

    /// Returns the keys in which `settings` differ: those that need a restart, and those that a reload applies.
    pub(super) fn changed_settings(&self, settings: &Settings) -> (Vec<String>, Vec<String>) {
        let identity = self.identity.changed_keys(&Fingerprint::of_identity(settings));
        let changed = self.settings.changed_keys(&Fingerprint::of_settings(settings));
        changed.into_iter().partition(|key| identity.contains(key))
    }

    /// Replaces the record for the configuration at `config`. It is valid until the returned file is closed.
    pub(crate) fn publish(&self, state_dir: &Path, config: &Path) -> io::Result<File> {
        fs::create_dir_all(state_dir)?;
        // A temporary file has mode 0600, which the fingerprints require.
        let mut file = tempfile::Builder::new().prefix(".loaded-config-").tempfile_in(state_dir)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        Ok(file.persist(record_path(state_dir, config)?)?)
    }

    /// Returns the record of the running daemon that uses `config`, if there is one and this user can read it.
    pub(super) fn read(state_dir: &Path, config: &Path) -> Option<Self> {
        let (file, _) = open_regular(&record_path(state_dir, config).ok()?).ok()?;
        if flock(&file, FlockOperation::NonBlockingLockShared) != Err(Errno::WOULDBLOCK) {
            return None;
        }
        Self::parse(file)
    }

    /// Whether the last daemon that used `config` is known to have had jobs.
    pub(crate) fn had_jobs(state_dir: &Path, config: &Path) -> bool {
        let file = record_path(state_dir, config).ok().and_then(|path| open_regular(&path).ok());
        file.and_then(|(file, _)| Self::parse(file)).is_some_and(|record| !record.is_lock_service)
    }

    fn parse(file: File) -> Option<Self> {
        serde_json::from_reader(io::BufReader::new(file.take(MAX_BYTES))).ok()
    }
}

/// Symbolic links are not resolved, because the name has to stay the same when one is swapped.
fn record_path(state_dir: &Path, config: &Path) -> io::Result<PathBuf> {
    let mut hasher = SipHasher13::new_with_keys(0, 0);
    hasher.write(std::path::absolute(config)?.as_os_str().as_bytes());
    Ok(state_dir.join(format!("loaded-config-{:016x}", hasher.finish())))
}
