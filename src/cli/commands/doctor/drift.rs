//! Checks that this host's daemon has loaded the files that are on disk.

use std::path::Path;

use super::finding::Finding;
use crate::cli::commands::daemon::detect_drift;
use crate::cli::process::current_thread_runtime;
use crate::config::Settings;
use crate::store::Store;

/// Returns `None` if there is no daemon to compare with. Other checks report an unusable database.
pub(super) fn finding(path: &Path, settings: &Settings, store: Option<Store>) -> Option<Finding> {
    const CHECK: &str = "loaded files";
    let live = store.and_then(|store| current_thread_runtime().ok()?.block_on(store.hosts()).ok());
    let drift = detect_drift(path, settings, &live.unwrap_or_default())?;
    Some(match drift.fix() {
        None => Finding::ok(CHECK, drift.to_string()),
        Some(fix) => Finding::warn(CHECK, drift.to_string(), fix.remedy()),
    })
}
