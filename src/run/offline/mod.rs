//! Runs jobs with `when_unreachable = "run"` while the database is unreachable, and records them afterwards.
//!
//! Every run of such a job, offline or not, holds a file lock (`host_lock.rs`) that prevents overlap and duplicates.
//! `supervise.rs` writes a run file (`run_file.rs`) before it starts an offline run, and `record.rs` brings the
//! database up to date when it is reachable again:
//!
//! ```text
//!  started -- database reachable --> adopted: has a row and a lock, which is renewed as usual
//!     |                                 |
//!     +------------- ended -------------+--> result recorded, run file removed
//! ```
//! If the daemon is killed, the next one records the run from its file, as lost if the file has no result. Any
//! other run gets a file too, if its result cannot be written at once (`saved_result.rs`).
//!
//! Changes to the database during the outage are not seen. For example, a job that is paused meanwhile keeps running.
//!
//! A trigger can run twice if the cluster's time zone rules differ from this host's own during the outage.

mod host_lock;
mod record;
mod run_file;
mod saved_result;
mod supervise;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::Assignment;
use crate::clock::BootInstant;
use crate::clock::with_disk_timeout;
use crate::events;
use crate::job::JobName;
use crate::lease::Lease;
use crate::lock::{FencingToken, Resource};
use crate::store::{Claim, RunResult, WhenHeld};
use crate::trigger::{RunId, SkipReason, Trigger};
pub use host_lock::{HostLockGuard, HostLockOutcome, HostLocks};
use run_file::{RunFile, StartRecord};
pub(super) use saved_result::UnrecordedResult;
pub use supervise::OfflineStart;

/// The offline runs of this host whose results are not in the database yet.
#[derive(Debug)]
pub struct OfflineRuns {
    /// The directory of the run files, or `None` if there is no state directory.
    directory: Option<PathBuf>,
    /// Ordered by run ID, and therefore by time.
    entries: Mutex<BTreeMap<RunId, Entry>>,
    changed: watch::Sender<()>,
}

#[derive(Debug)]
struct Entry {
    start: StartRecord,
    /// `None` if an earlier daemon started the run.
    assignment: Option<Assignment>,
    file: Arc<RunFile>,
    /// The triggers that were skipped because this run held the host lock.
    skipped: Vec<Claim>,
    result: Option<RunResult>,
    adoption: Adoption,
}

impl Entry {
    /// Returns when the lock of an adopted run expires unless it is renewed.
    fn expires_at(&self) -> Option<BootInstant> {
        let Adoption::Renewing(lease) = &self.adoption else { return None };
        Some(lease.valid_until(&self.assignment.as_ref()?.job.timing))
    }
}

/// Whether the database has a row and a lock for an offline run.
#[derive(Debug)]
enum Adoption {
    Pending,
    Renewing(Lease),
    /// Adopted or granted, but the lock is not renewed because the run has ended.
    Finishing(FencingToken),
}

impl OfflineRuns {
    /// Creates an empty set that keeps its run files under `state_dir`.
    pub fn new(state_dir: Option<&Path>) -> Self {
        let directory = state_dir.map(|directory| directory.join("unrecorded"));
        Self { directory, entries: Mutex::default(), changed: watch::Sender::default() }
    }

    /// Loads the runs that earlier daemons left unrecorded, except those that another live daemon on this host owns.
    /// If the future is dropped, they stay unrecorded until the next start.
    pub async fn load_run_files(&self) {
        let Some(directory) = self.directory.clone() else { return };
        let load = move || {
            // On a full disk an empty file can still be created, but a directory cannot.
            std::fs::create_dir(directory.with_file_name(host_lock::DIRECTORY)).ok();
            Ok(RunFile::read_unowned(&directory))
        };
        let cause = match with_disk_timeout(load).await {
            Ok(runs) => {
                return runs.into_iter().for_each(|(file, start, result)| self.insert(start, None, file, result));
            }
            Err(error) if error.kind() == io::ErrorKind::TimedOut => "reading the state directory timed out".to_owned(),
            Err(error) => error.to_string(),
        };
        let problem = "Cannot read the files of earlier offline runs. They stay unrecorded until the next start.";
        events::offline_file_failed(problem, &cause);
    }

    /// Returns whether a run of `job` has no row in the database yet. A trigger that seems missed may then have run.
    pub fn has_unrecorded_runs(&self, job: &JobName) -> bool {
        let has_no_row = |entry: &Entry| matches!(entry.adoption, Adoption::Pending);
        self.entries.lock().values().any(|entry| has_no_row(entry) && entry.start.claim.trigger.job == *job)
    }

    /// Returns whether a run under `lock` has no row in the database yet, which therefore shows the lock as free.
    pub(crate) fn awaits_adoption(&self, lock: &Resource) -> bool {
        let has_no_row = |entry: &Entry| matches!(entry.adoption, Adoption::Pending);
        self.entries.lock().values().any(|entry| has_no_row(entry) && entry.start.claim.claimant.resource == *lock)
    }

    /// Returns whether `trigger` has an offline run whose result is not recorded yet.
    pub fn has_run(&self, trigger: &Trigger) -> bool {
        self.entries.lock().values().any(|entry| entry.start.claim.trigger == *trigger)
    }

    /// Returns whether an earlier daemon has left the result of a run that the database regards as active.
    pub(crate) fn has_saved_results(&self) -> bool {
        self.entries.lock().values().any(|entry| entry.start.granted.is_some())
    }

    /// Returns a receiver that is notified whenever there may be something to record.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Returns the earliest time at which an adopted run may have to be adopted again.
    pub(crate) fn next_expiry(&self) -> Option<BootInstant> {
        self.entries.lock().values().filter_map(Entry::expires_at).min()
    }

    /// Waits until the result of `run` is recorded. Cancel safe.
    pub async fn wait_until_recorded(&self, run: RunId) {
        let mut changed = self.watch();
        while self.entries.lock().contains_key(&run) {
            // `self` owns the sender, so the wait cannot fail.
            changed.changed().await.unwrap_or_default();
        }
    }

    /// Skips `claim` if its lock is held by an active run that is not adopted yet. The skip is recorded together with
    /// that run. Returns false if there is no such run.
    fn skip_if_blocked(&self, claim: &Claim) -> bool {
        let holds_lock = |entry: &&mut Entry| {
            matches!(entry.adoption, Adoption::Pending)
                && entry.result.is_none()
                && entry.start.claim.claimant.resource == claim.claimant.resource
        };
        match self.entries.lock().values_mut().find(holds_lock) {
            Some(holder) => holder.skipped.push(Claim { when_held: WhenHeld::Skip, ..claim.clone() }),
            None => return false,
        }
        events::run_skipped(label(claim, None), SkipReason::LockHeld);
        true
    }

    /// Stores the result of a run whose processes have all exited.
    async fn save_result(&self, run: RunId, result: RunResult) {
        if let Some(file) = self.read(run, |entry| entry.file.clone()) {
            file.append_result(&result).await;
        }
        self.update(run, |entry| entry.result = Some(result));
    }

    fn insert(&self, start: StartRecord, assignment: Option<Assignment>, file: RunFile, result: Option<RunResult>) {
        let (run, file) = (start.claim.run, Arc::new(file));
        let adoption = start.granted.as_ref().map_or(Adoption::Pending, |granted| Adoption::Finishing(granted.token));
        let entry = Entry { start, assignment, file, skipped: Vec::new(), result, adoption };
        self.entries.lock().insert(run, entry);
        self.changed.send_replace(());
    }

    fn read<T>(&self, run: RunId, read: impl FnOnce(&Entry) -> T) -> Option<T> {
        self.entries.lock().get(&run).map(read)
    }

    fn update(&self, run: RunId, update: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entries.lock().get_mut(&run) {
            update(entry);
        }
        self.changed.send_replace(());
    }

    /// Removes a run and its file.
    async fn remove(&self, run: RunId) -> Option<Entry> {
        let entry = self.entries.lock().remove(&run);
        if let Some(entry) = &entry {
            entry.file.remove().await;
        }
        self.changed.send_replace(());
        entry
    }
}

fn label(claim: &Claim, token: Option<FencingToken>) -> events::RunLabel<'_> {
    let Claim { trigger, run, attempt, claimant, .. } = claim;
    events::RunLabel { trigger, run: *run, attempt: *attempt, lock: &claimant.resource, token }
}

/// A job may be meant to free the disk, so this error must not keep it from running.
fn is_disk_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
