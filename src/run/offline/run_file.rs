//! The file that keeps an offline run, or the unrecorded result of any other, across daemon restarts.
//!
//! It has one line of JSON for the start and, once the run has ended, one for the result. Other versions read it, so
//! the serialized names must not change. The daemon that is responsible for the run holds an `flock` on the file.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use chrono::{DateTime, Utc};
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};

use super::{is_disk_full, with_disk_timeout};
use crate::events;
use crate::lock::FencingToken;
use crate::run::supervisor::NextAttempt;
use crate::store::{Claim, DownstreamJob, RunResult};

/// The first line of a run file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StartRecord {
    pub(super) claim: Claim,
    pub(super) since: DateTime<Utc>,
    #[serde(rename = "followers")]
    pub(super) downstream: Vec<DownstreamJob>,
    /// `None` for an offline run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) granted: Option<Granted>,
}

/// What is needed to record a run that the database has granted.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Granted {
    pub(super) token: FencingToken,
    pub(super) next: Option<NextAttempt>,
}

#[derive(Debug)]
pub(super) struct RunFile {
    path: PathBuf,
    /// Unset while the disk has had no space for it.
    file: OnceLock<File>,
    /// Written when the file is created.
    first_line: Vec<u8>,
}

impl RunFile {
    /// Creates the file, and syncs it to disk. On a full disk, that of a run without a result is put off until it has one.
    pub(super) async fn create(
        directory: PathBuf,
        start: &StartRecord,
        result: Option<&RunResult>,
    ) -> io::Result<Self> {
        let path = directory.join(start.claim.run.to_string());
        let this = Self { path, file: OnceLock::new(), first_line: json_line(start)? };
        let line = result.map(json_line).transpose()?.unwrap_or_default();
        with_disk_timeout(move || match this.append(&line) {
            Err(error) if !(line.is_empty() && is_disk_full(&error)) => Err(error),
            _ => Ok(this),
        })
        .await
    }

    fn append(&self, line: &[u8]) -> io::Result<()> {
        if let Some(mut file) = self.file.get() {
            return file.write_all(line).and_then(|()| file.sync_data());
        }
        let directory = self.path.parent().unwrap_or(&self.path);
        std::fs::create_dir_all(directory)?;
        let mut file = OpenOptions::new().create_new(true).append(true).mode(0o600).open(&self.path)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        let written = file.write_all(&[&self.first_line, line].concat()).and_then(|()| file.sync_data());
        // Removal may work even though the write failed, for example on a full disk.
        written
            .and_then(|()| File::open(directory)?.sync_all())
            .inspect_err(|_| drop(std::fs::remove_file(&self.path)))?;
        self.file.get_or_init(|| file);
        Ok(())
    }

    /// Appends the result. If that fails, the result exists only in this daemon's memory.
    pub(super) async fn append_result(self: &Arc<Self>, result: &RunResult) {
        let Ok(line) = json_line(result) else { return };
        let this = self.clone();
        if let Err(error) = with_disk_timeout(move || this.append(&line)).await {
            let problem = format!(
                "Cannot save the result of an offline run to `{}`. The result is lost if the daemon stops before the \
                 database is reachable.",
                self.path.display()
            );
            events::offline_file_failed(&problem, &error.to_string());
        }
    }

    /// Deletes the file. If it stays, the run is recorded a second time, which has no effect.
    pub(super) async fn remove(self: &Arc<Self>) {
        let this = self.clone();
        if self.file.get().is_some()
            && let Err(error) = with_disk_timeout(move || std::fs::remove_file(&this.path)).await
        {
            let problem = format!(
                "Cannot remove `{}`, the file of a run that is already recorded. It is safe to delete.",
                self.path.display()
            );
            events::offline_file_failed(&problem, &error.to_string());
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
        // The daemon was killed while it created the file. An offline run had not started, and any other is lost.
        let Some(start) = start.filter(|start: &StartRecord| start.granted.is_none() || result.is_some()) else {
            std::fs::remove_file(&path).ok();
            return None;
        };
        Some((Self { path, file: file.into(), first_line: Vec::new() }, start, result))
    }
}

fn json_line(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}
