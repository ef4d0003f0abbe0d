//! Polls the configuration files for `[daemon] watch`.
//!
//! Unlike inotify, polling works on network file systems and needs no watch on each directory that a symbolic link
//! leads through. All I/O runs on blocking threads, so a hung file system delays nothing else.

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::config::{self, Loaded, Snapshot};

/// How long the files must stay unchanged before they are loaded, so that a deployment is not loaded halfway.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// The interval between polls grows by a second for this many files, which keeps the idle cost constant.
const FILES_PER_SECOND: usize = 1_000;
const MAX_INTERVAL_SECONDS: usize = 30;

/// Loads the configuration, and remembers the state of the files that it read.
pub(super) struct Watcher {
    /// From before the last load, valid or not, so that a change during the load is noticed afterwards.
    loaded: RefCell<Snapshot>,
}

impl Watcher {
    /// Performs the first load, blocking.
    pub(super) fn new(path: &Path) -> (Self, Loaded) {
        let (snapshot, loaded) = snapshot_and_load(path);
        (Self { loaded: RefCell::new(snapshot) }, loaded)
    }

    /// Loads the files as they are now. Returns `None` after a panic, which the panic hook has logged.
    pub(super) async fn load(&self, path: &Path) -> Option<Loaded> {
        let path = path.to_owned();
        let (snapshot, loaded) = spawn_blocking(move || snapshot_and_load(&path)).await.ok()?;
        self.loaded.replace(snapshot);
        Some(loaded)
    }

    /// Waits until the files have changed and settled, then loads them. Returns `None` after a panic. Cancel safe.
    pub(super) async fn load_after_change(&self, path: &Path) -> Option<Loaded> {
        let mut latest = self.until_changed().await?;
        loop {
            sleep(SETTLE_TIME).await;
            let (settled, has_changed) = retake(latest).await?;
            if has_changed {
                latest = settled;
                continue;
            }
            let path = path.to_owned();
            let loaded = spawn_blocking(move || config::load_to_run(&path)).await.ok();
            // A load that overlapped a change may have read a mixture of old and new files.
            let (after_load, has_changed) = retake(settled).await?;
            if !has_changed {
                self.loaded.replace(after_load);
                return loaded;
            }
            latest = after_load;
        }
    }

    async fn until_changed(&self) -> Option<Snapshot> {
        loop {
            let previous = self.loaded.borrow().clone();
            let seconds = (1 + previous.file_count() / FILES_PER_SECOND).min(MAX_INTERVAL_SECONDS);
            sleep(Duration::from_secs(seconds as u64)).await;
            let (latest, has_changed) = retake(previous).await?;
            if has_changed {
                return Some(latest);
            }
            // It describes the same files, but no longer has to read those that were recent.
            self.loaded.replace(latest);
        }
    }
}

fn snapshot_and_load(path: &Path) -> (Snapshot, Loaded) {
    let snapshot = Snapshot::take(path);
    (snapshot, config::load_to_run(path))
}

async fn retake(snapshot: Snapshot) -> Option<(Snapshot, bool)> {
    spawn_blocking(move || snapshot.retake()).await.ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::time::timeout;

    use super::*;

    const A_WHILE: Duration = Duration::from_secs(20);

    fn write(path: &Path, jobs: usize) {
        let job = |index| format!("[jobs.j{index}]\nschedule = \"0 3 * * *\"\nuser = \"@daemon\"\nshell = \"true\"\n");
        let jobs: String = (0..jobs).map(job).collect();
        fs::write(path, format!("[database]\nurl = \"sqlite:///a.db\"\n{jobs}")).unwrap();
    }

    fn start() -> (tempfile::TempDir, std::path::PathBuf, Watcher) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cronlatch.toml");
        write(&path, 1);
        let (watcher, _) = Watcher::new(&path);
        (directory, path, watcher)
    }

    #[tokio::test(start_paused = true)]
    async fn each_change_is_loaded_once_even_if_it_is_invalid() {
        let (_directory, path, watcher) = start();
        let next = async || timeout(A_WHILE, watcher.load_after_change(&path)).await.ok().flatten();
        // Before the first poll.
        write(&path, 2);
        assert_eq!(next().await.unwrap().jobs.len(), 2);
        assert!(next().await.is_none());
        fs::write(&path, "[").unwrap();
        assert!(!next().await.unwrap().problems.is_empty());
        assert!(next().await.is_none());
        write(&path, 3);
        assert_eq!(watcher.load(&path).await.unwrap().jobs.len(), 3);
        assert!(next().await.is_none(), "a requested reload has already read the change");
    }

    #[tokio::test(start_paused = true)]
    async fn files_are_not_loaded_while_they_keep_changing() {
        let (_directory, path, watcher) = start();
        let deploy = async {
            for jobs in 2..=10 {
                write(&path, jobs);
                sleep(SETTLE_TIME * 3 / 4).await;
            }
        };
        let (loaded, ()) = tokio::join!(watcher.load_after_change(&path), deploy);
        assert_eq!(loaded.unwrap().jobs.len(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_survives_cancellation() {
        let (_directory, path, watcher) = start();
        write(&path, 2);
        assert!(timeout(SETTLE_TIME, watcher.load_after_change(&path)).await.is_err());
        let loaded = timeout(A_WHILE, watcher.load_after_change(&path)).await.unwrap();
        assert_eq!(loaded.unwrap().jobs.len(), 2);
    }
}
