use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{FlockOperation, flock};
use tokio::time::timeout;

use super::{Begun, PATIENCE};
use crate::store::Ending;
use crate::trigger::RunId;

/// What is written down of one run: a line when it begins, and one when it has ended. Locked by the daemon that answers
/// for it.
#[derive(Debug)]
pub(super) struct Page {
    path: PathBuf,
    file: File,
}

impl Page {
    /// Writes a run down that is about to begin. It is on the disk then.
    pub(super) async fn begin(folder: PathBuf, begun: &Begun) -> io::Result<Self> {
        let (run, line) = (begun.claim.run, line(begun)?);
        let writing = tokio::task::spawn_blocking(move || Self::write_first(&folder, run, &line));
        match timeout(PATIENCE, writing).await {
            Ok(written) => written.map_err(io::Error::other)?,
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        }
    }

    fn write_first(folder: &Path, run: RunId, line: &[u8]) -> io::Result<Self> {
        std::fs::create_dir_all(folder)?;
        let path = folder.join(run.to_string());
        let file = OpenOptions::new().create_new(true).append(true).mode(0o600).open(&path)?;
        flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        let page = Self { path, file };
        let written = page.add(line).and_then(|()| File::open(folder)?.sync_all());
        if written.is_err() {
            // A disk that takes no line may still take that.
            std::fs::remove_file(&page.path).ok();
        }
        written.map(|()| page)
    }

    fn add(&self, line: &[u8]) -> io::Result<()> {
        (&self.file).write_all(line)?;
        self.file.sync_data()
    }

    /// Adds how the run ended. Where that can't be written, only this daemon knows it.
    pub(super) async fn write_end(self: Arc<Self>, ending: &Ending) {
        let Ok(line) = line(ending) else { return };
        let path = self.path.clone();
        let writing = tokio::task::spawn_blocking(move || self.add(&line));
        let written = match timeout(PATIENCE, writing).await {
            Ok(written) => written.map_err(io::Error::other).flatten(),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        if let Err(error) = written {
            tracing::warn!(
                "Cannot save the result of an offline run to `{}`. The run will count as lost if the daemon stops \
                 before the database is reachable. Cause: {error}",
                path.display()
            );
        }
    }

    /// Removes it. One that stays is recorded once more, which changes nothing.
    pub(super) async fn remove(self: Arc<Self>) {
        let path = self.path.clone();
        let removing = tokio::task::spawn_blocking(move || std::fs::remove_file(&self.path));
        if !matches!(timeout(PATIENCE, removing).await, Ok(Ok(Ok(())))) {
            tracing::warn!(
                "Cannot remove `{}`, the file of an offline run that is already recorded. It is safe to delete.",
                path.display()
            );
        }
    }

    /// The pages in a folder that no daemon answers for, which this one does from now on.
    pub(super) fn all_in(folder: &Path) -> Vec<(Self, Begun, Option<Ending>)> {
        let Ok(entries) = std::fs::read_dir(folder) else { return Vec::new() };
        entries.filter_map(|entry| Self::read(entry.ok()?.path())).collect()
    }

    fn read(path: PathBuf) -> Option<(Self, Begun, Option<Ending>)> {
        let file = OpenOptions::new().read(true).append(true).open(&path).ok()?;
        flock(&file, FlockOperation::NonBlockingLockExclusive).ok()?;
        let mut lines = BufReader::new(&file).lines();
        let begun = lines.next().and_then(|line| serde_json::from_str(&line.ok()?).ok());
        let ending = lines.next().and_then(|line| serde_json::from_str(&line.ok()?).ok());
        drop(lines);
        let Some(begun) = begun else {
            // Its daemon was killed before it was whole, and so before the run began.
            std::fs::remove_file(&path).ok();
            return None;
        };
        Some((Self { path, file }, begun, ending))
    }
}

fn line(value: &impl serde::Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}
