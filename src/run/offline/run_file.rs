//! The file that keeps an offline run across daemon restarts.
//!
//! It has one line of JSON for the start and, once the run has ended, one for the result. Other versions read it, so
//! the serialized names must not change. The daemon that is responsible for the run holds an `flock` on the file.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use super::with_disk_timeout;
use crate::store::{Claim, DownstreamJob, RunResult};

/// The first line of a run file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StartRecord {
    pub(super) claim: Claim,
    pub(super) since: DateTime<Utc>,
    pub(super) followers: Vec<DownstreamJob>,
}

#[derive(Debug)]
pub(super) struct RunFile {
    path: PathBuf,
    file: File,
}

impl RunFile {
    /// Creates the file of a run that is about to start, and syncs it to disk.
    pub(super) async fn create(directory: PathBuf, start: &StartRecord) -> io::Result<Self> {
        let (path, line) = (directory.join(start.claim.run.to_string()), json_line(start)?);
        with_disk_timeout(move || Self::create_blocking(&directory, path, &line)).await
    }

    fn create_blocking(directory: &Path, path: PathBuf, line: &[u8]) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        let file = OpenOptions::new().create_new(true).append(true).mode(0o600).open(&path)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        let run_file = Self { path, file };
        let written = run_file.append(line).and_then(|()| File::open(directory)?.sync_all());
        if written.is_err() {
            // Removal may work even though the write failed, for example on a full disk.
            std::fs::remove_file(&run_file.path).ok();
        }
        written.map(|()| run_file)
    }

    fn append(&self, line: &[u8]) -> io::Result<()> {
        (&self.file).write_all(line)?;
        self.file.sync_data()
    }

    /// Appends the result. If that fails, the result exists only in this daemon's memory.
    pub(super) async fn append_result(self: &Arc<Self>, result: &RunResult) {
        let Ok(line) = json_line(result) else { return };
        let this = self.clone();
        if let Err(error) = with_disk_timeout(move || this.append(&line)).await {
            tracing::warn!(
                "Cannot save the result of an offline run to `{}`. The run will count as lost if the daemon stops \
                 before the database is reachable. Cause: {error}",
                self.path.display()
            );
        }
    }

    /// Deletes the file. If it stays, the run is recorded a second time, which has no effect.
    pub(super) async fn remove(self: &Arc<Self>) {
        let this = self.clone();
        if with_disk_timeout(move || std::fs::remove_file(&this.path)).await.is_err() {
            tracing::warn!(
                "Cannot remove `{}`, the file of an offline run that is already recorded. It is safe to delete.",
                self.path.display()
            );
        }
    }

    /// Locks and reads the run files that no other daemon has locked.
    pub(super) fn read_unowned(directory: &Path) -> Vec<(Self, StartRecord, Option<RunResult>)> {
        let Ok(entries) = std::fs::read_dir(directory) else { return Vec::new() };
        entries.filter_map(|entry| Self::read(entry.ok()?.path())).collect()
    }

    fn read(path: PathBuf) -> Option<(Self, StartRecord, Option<RunResult>)> {
        let file = OpenOptions::new().read(true).append(true).open(&path).ok()?;
        flock(&file, FlockOperation::NonBlockingLockExclusive).ok()?;
        let mut lines = BufReader::new(&file).lines();
        let start = lines.next().and_then(|line| serde_json::from_str(&line.ok()?).ok());
        let result = lines.next().and_then(|line| serde_json::from_str(&line.ok()?).ok());
        drop(lines);
        let Some(start) = start else {
            // The daemon was killed before it completed the first line, so the job never started.
            std::fs::remove_file(&path).ok();
            return None;
        };
        Some((Self { path, file }, start, result))
    }
}

fn json_line(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}
