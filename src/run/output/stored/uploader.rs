//! Writes the recordings of all runs of a daemon to the database.
//!
//! One write is in flight at a time, and it is small. Output therefore occupies at most one connection, never the one
//! for renewals, and on SQLite a renewal queues behind at most one such write of each daemon.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout_at};

use super::recording::{FLUSH_INTERVAL, Flush, Recording};
use crate::clock::Backoff;
use crate::events;
use crate::job::JobName;
use crate::job::output_storage::OutputStorage;
use crate::run::output::STDOUT;
use crate::run::output::tail::Tail;
use crate::run::{Assignment, Handover};
use crate::store::output::OutputWrite;
use crate::store::{Store, StoreError};
use crate::trigger::RunId;

/// The limits of one write, and the daemon's write rate. Bytes are counted before compression.
const BYTES_PER_WRITE: usize = 256 * 1024;
const RUNS_PER_WRITE: usize = 50;
const BYTES_PER_SECOND: f64 = (4 << 20) as f64;

/// The least time between two writes, in which the output of more runs accumulates for the next.
const MIN_PAUSE: Duration = Duration::from_millis(20);

/// The pause after a failure leaves the connection to claims.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(2));

/// How much output of finished runs waits for the database, and what each run counts as in addition.
const MAX_BACKLOG: usize = 32 << 20;
const RUN_OVERHEAD: usize = 4 * 1024;

type Shared = Arc<Mutex<Recording>>;

/// The uploader's one call to the store, which its tests replace.
pub(crate) trait OutputStore: Sync {
    fn write_output(&self, writes: &[OutputWrite]) -> impl Future<Output = Result<(), StoreError>> + Send;
}

impl OutputStore for Store {
    async fn write_output(&self, writes: &[OutputWrite]) -> Result<(), StoreError> {
        self.write_output(writes).await
    }
}

/// The recordings of the active runs, and of finished runs whose output is not stored yet.
#[derive(Debug, Default)]
pub(crate) struct Recordings {
    /// Nothing is recorded until this is set.
    settings: Mutex<Option<OutputStorage>>,
    runs: Mutex<BTreeMap<RunId, Shared>>,
    /// Notified when a write becomes due earlier.
    changed: Notify,
    /// The total size of the writes so far, as the budget counts it.
    uploaded: watch::Sender<u64>,
}

/// The handover state of [`Recordings`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RecordingsSnapshot(Vec<(RunId, Recording)>);

#[cfg(test)]
impl RecordingsSnapshot {
    pub(super) fn runs(&self) -> Vec<RunId> {
        self.0.iter().map(|(run, _)| *run).collect()
    }
}

/// Adds to the recording of one run. If all clones are dropped before [`Self::end`], the output stays incomplete.
#[derive(Clone, Debug)]
pub(in crate::run) struct Recorder {
    run: RunId,
    recording: Shared,
    all: Arc<Recordings>,
}

impl Recorder {
    pub(in crate::run::output) fn push(&self, stream: &'static str, bytes: &[u8]) {
        let mut recording = self.recording.lock();
        let was_due = recording.due_at().is_some();
        recording.push(stream, bytes);
        if !was_due && !bytes.is_empty() {
            self.all.changed.notify_one();
        }
    }

    /// Notes that the job has exited. `is_in_row` says that the run's row gets all of the output.
    pub(in crate::run) fn end(self, is_in_row: bool) {
        self.recording.lock().end(is_in_row);
        if self.recording.lock().due_at().is_none() {
            self.all.runs.lock().remove(&self.run);
        } else {
            self.all.trim();
            self.all.changed.notify_one();
        }
    }
}

impl Recordings {
    /// Sets the settings for the runs that start from now on.
    pub(crate) fn configure(&self, settings: OutputStorage) {
        *self.settings.lock() = Some(settings);
    }

    /// Starts the recording of a run, unless its output is not stored. `is_logged` says whether it goes to the log.
    pub(in crate::run) fn start(self: &Arc<Self>, assignment: &Assignment, is_logged: bool) -> Option<Recorder> {
        let settings = (*self.settings.lock()).filter(|settings| settings.stores(&assignment.job, is_logged))?;
        Some(self.insert(assignment.run, Recording::new(assignment.job.name.clone(), settings.max_per_run, false)))
    }

    /// Continues the recording of a run after a handover. If output was not stored until then, starts one from the tail.
    pub(in crate::run::output) fn resume(self: &Arc<Self>, assignment: &Assignment, tail: &Tail) -> Option<Recorder> {
        let run = assignment.run;
        if let Some(recording) = self.runs.lock().get(&run).cloned() {
            return Some(Recorder { run, recording, all: self.clone() });
        }
        let settings = (*self.settings.lock()).filter(|settings| settings.applies_to(&assignment.job))?;
        let mut recording = Recording::new(assignment.job.name.clone(), settings.max_per_run, tail.may_lack_start());
        recording.push(STDOUT, tail.bytes());
        Some(self.insert(run, recording))
    }

    pub(super) fn insert(self: &Arc<Self>, run: RunId, recording: Recording) -> Recorder {
        let recording = Arc::new(Mutex::new(recording));
        self.runs.lock().insert(run, recording.clone());
        Recorder { run, recording, all: self.clone() }
    }

    /// Removes all recordings for the next daemon version. The readers must be paused.
    pub(crate) fn take_snapshot(&self) -> RecordingsSnapshot {
        let take = |(run, shared): (RunId, Shared)| (run, shared.lock().take());
        RecordingsSnapshot(std::mem::take(&mut *self.runs.lock()).into_iter().map(take).collect())
    }

    pub(crate) fn restore(&self, RecordingsSnapshot(runs): RecordingsSnapshot) {
        self.runs.lock().extend(runs.into_iter().map(|(run, recording)| (run, Arc::new(Mutex::new(recording)))));
    }

    /// Subscribes to the total size of the writes so far.
    pub(crate) fn watch_uploaded(&self) -> watch::Receiver<u64> {
        self.uploaded.subscribe()
    }

    /// Writes the recordings as they become due, and retries through an outage. Cancel safe.
    pub(crate) async fn upload(&self, store: &impl OutputStore, handover: &Handover) -> ! {
        let (mut backoff, mut has_warned) = (RETRY_BACKOFF, false);
        loop {
            self.until_due().await;
            let (work, began) = (handover.begin_work().await, Instant::now());
            let due = self.due();
            let pause = match self.write(store, &due).await {
                Ok(size) => {
                    (backoff, has_warned) = (RETRY_BACKOFF, false);
                    // Whatever the database's speed, other calls have it to themselves for half of the time.
                    let by_rate = Duration::from_secs_f64(size as f64 / BYTES_PER_SECOND);
                    by_rate.max(began.elapsed().min(FLUSH_INTERVAL)).max(MIN_PAUSE)
                }
                Err(error) => {
                    // Other tasks report an outage, but not a problem with these tables alone.
                    if let (StoreError::Refused { .. }, Some((run, recording))) = (&error, due.first())
                        && !std::mem::replace(&mut has_warned, true)
                    {
                        events::run_output_unstored(&recording.lock().job, *run, &format!("{error}; retrying"));
                    }
                    tracing::debug!("Cannot store job output and will retry: {error}");
                    backoff.next_jittered()
                }
            };
            drop((work, due));
            sleep(pause).await;
        }
    }

    /// Waits until everything is stored, and logs the runs for which that has not happened by `deadline`.
    pub(crate) async fn finish(&self, deadline: Instant) {
        let mut uploaded = self.watch_uploaded();
        while !self.pending().is_empty() && timeout_at(deadline, uploaded.changed()).await.is_ok() {}
        for (_, run, recording) in self.pending() {
            events::run_output_unstored(&recording.lock().job, run, "the daemon is shutting down");
        }
    }

    async fn until_due(&self) {
        loop {
            self.trim();
            let next = self.pending().first().map(|(due_at, ..)| *due_at);
            match next {
                Some(at) if at <= Instant::now() => return,
                Some(at) => timeout_at(at, self.changed.notified()).await.unwrap_or_default(),
                None => self.changed.notified().await,
            }
        }
    }

    /// Returns the recordings that need a write, the one that has waited longest first.
    fn pending(&self) -> Vec<(Instant, RunId, Shared)> {
        let with_time = |(run, shared): (&RunId, &Shared)| Some((shared.lock().due_at()?, *run, shared.clone()));
        let mut pending: Vec<_> = self.runs.lock().iter().filter_map(with_time).collect();
        pending.sort_by_key(|(due_at, ..)| *due_at);
        pending
    }

    fn due(&self) -> Vec<(RunId, Shared)> {
        let now = Instant::now();
        let due = self.pending().into_iter().take_while(|(due_at, ..)| *due_at <= now);
        due.take(RUNS_PER_WRITE).map(|(_, run, shared)| (run, shared)).collect()
    }

    /// Makes one write for the first of `due`, and returns its size before compression.
    async fn write(&self, store: &impl OutputStore, due: &[(RunId, Shared)]) -> Result<usize, StoreError> {
        let (mut flushes, mut size) = (Vec::<(RunId, Flush)>::new(), 0);
        // Equal shares keep a few floods from delaying the runs that print little.
        let share = BYTES_PER_WRITE / due.len().max(1);
        for (run, recording) in due {
            if size < BYTES_PER_WRITE {
                let flush = recording.lock().flush(share);
                size += flush.size();
                flushes.push((*run, flush));
            }
        }
        let compressed = spawn_blocking(move || {
            let mut writes: Vec<OutputWrite> = flushes.iter().map(|(run, flush)| flush.compress(*run)).collect();
            writes.sort_by_key(|write| write.run);
            (flushes, writes)
        });
        let (flushes, writes) = compressed.await.map_err(|error| StoreError::Unusable(error.to_string()))?;
        store.write_output(&writes).await?;
        for ((_, recording), (_, flush)) in due.iter().zip(&flushes) {
            recording.lock().confirm(flush);
        }
        let stored: u64 = writes.iter().map(OutputWrite::size).sum();
        self.uploaded.send_modify(|total| *total += stored);
        Ok(size)
    }

    /// Forgets the finished recordings that are stored, and the oldest of the others if they take too much memory.
    fn trim(&self) {
        let mut discarded: Vec<(JobName, RunId)> = Vec::new();
        let (mut runs, mut backlog) = (self.runs.lock(), 0);
        let is_finished = |shared: &Shared| Arc::strong_count(shared) == 1 || shared.lock().has_ended();
        let finished: Vec<RunId> = runs.iter().filter(|(_, shared)| is_finished(shared)).map(|(run, _)| *run).collect();
        for run in finished.into_iter().rev() {
            let recording = runs[&run].lock();
            let is_pending = recording.due_at().is_some();
            if is_pending && backlog < MAX_BACKLOG {
                backlog += recording.unstored() + RUN_OVERHEAD;
                continue;
            }
            discarded.extend(is_pending.then(|| (recording.job.clone(), run)));
            drop(recording);
            runs.remove(&run);
        }
        drop(runs);
        for (job, run) in discarded {
            events::run_output_unstored(&job, run, "too much output is waiting for the database");
        }
    }
}
