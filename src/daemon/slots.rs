//! Run slots, which enforce `max_running_jobs`, and what this host's active runs are doing.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use crate::clock::BootInstant;
use crate::events;
use crate::job::{Job, JobName};
use crate::lock::Resource;
use crate::store::RunResult;
use crate::trigger::{RunId, RunState};

/// How long slots must stay available before that is logged. A host at its limit fills up many times a minute.
const FREE_FOR: Duration = Duration::from_secs(30);

/// How many results may wait for the database without a slot, for each slot. Further runs keep their slots until they are
/// recorded, so that a host whose results do not get through stops starting jobs.
const UNRECORDED_PER_SLOT: usize = 4;

/// Permission to run one job. Dropping it frees the slot.
pub(crate) type Slot = OwnedSemaphorePermit;

#[derive(Debug)]
pub(crate) struct RunSlots {
    max: u32,
    semaphore: Arc<Semaphore>,
    /// Set from the `host.full` event until slots are available again.
    saturation: Mutex<Option<Saturation>>,
    surplus: Mutex<Surplus>,
    queued_triggers: AtomicUsize,
    /// The number of runs of each job, including those in a retry delay.
    active: watch::Sender<HashMap<JobName, usize>>,
    /// The runs with an attempt whose end is not in the database yet.
    recording: watch::Sender<BTreeMap<RunId, Unrecorded>>,
    longest_kill_grace: Mutex<Duration>,
    /// The jobs whose latest attempt on this host failed, and whether the latest of all did.
    failures: Mutex<(BTreeSet<JobName>, bool)>,
}

/// The runs that found no slot after `max_running_jobs` was lowered.
#[derive(Debug, Default)]
struct Surplus {
    runs: BTreeSet<RunId>,
    /// The slots that other runs have freed since, at most one for each of them.
    slots: Vec<Slot>,
}

#[derive(Debug)]
struct Unrecorded {
    /// The job's lock, which the database still counts as held.
    lock: Resource,
    has_slot: bool,
}

#[derive(Clone, Copy, Debug)]
struct Saturation {
    since: BootInstant,
    last: BootInstant,
}

impl RunSlots {
    pub(crate) fn new(max: u32) -> Self {
        Self {
            max,
            semaphore: Arc::new(Semaphore::new(max.max(1) as usize)),
            saturation: Mutex::default(),
            surplus: Mutex::default(),
            queued_triggers: AtomicUsize::new(0),
            active: watch::Sender::default(),
            recording: watch::Sender::default(),
            longest_kill_grace: Mutex::default(),
            failures: Mutex::default(),
        }
    }

    pub(crate) fn try_acquire(&self) -> Option<Slot> {
        self.semaphore.clone().try_acquire_owned().ok()
    }

    /// Waits for a slot for a trigger. Slots are granted in request order. Cancel safe.
    pub(crate) async fn acquire(&self) -> Slot {
        if let Some(slot) = self.try_acquire() {
            return slot;
        }
        let slot = self.enqueue();
        self.queued_triggers.fetch_add(1, Ordering::Relaxed);
        let _queued = QueuedTrigger(self);
        slot.await
    }

    /// Records that the host is full, and returns a future that queues for a slot once it is polled.
    pub(crate) fn enqueue(&self) -> impl Future<Output = Slot> + Send + use<> {
        let now = BootInstant::now();
        let mut saturation = self.saturation.lock();
        let since = saturation.map(|saturation| saturation.since);
        *saturation = Some(Saturation { since: since.unwrap_or(now), last: now });
        drop(saturation);
        if since.is_none() {
            events::host_filled(self.max);
        }
        let semaphore = self.semaphore.clone();
        async { semaphore.acquire_owned().await.expect("the semaphore is never closed") }
    }

    /// Logs the end of a saturated period, if it has ended. Called at each host heartbeat.
    pub(crate) fn log_if_freed(&self) {
        let has_free_slot = !self.is_full();
        let is_over = |saturation: &mut Saturation| BootInstant::now().since(saturation.last) >= FREE_FOR;
        let ended = self.saturation.lock().take_if(|saturation| has_free_slot && is_over(saturation));
        if let Some(Saturation { since, last }) = ended {
            events::host_freed(last.since(since));
        }
    }

    /// Returns the number of slots in use, including those of claims in progress.
    pub(crate) fn in_use(&self) -> usize {
        let surplus = self.surplus.lock();
        self.total().saturating_sub(self.free()) + surplus.runs.len() - surplus.slots.len()
    }

    /// Like [`Self::in_use`], plus the runs that have freed their slots and are not recorded yet.
    pub(crate) fn unfinished(&self) -> usize {
        self.in_use() + self.recording.borrow().values().filter(|run| !run.has_slot).count()
    }

    pub(crate) fn free(&self) -> usize {
        self.semaphore.available_permits()
    }

    fn total(&self) -> usize {
        self.max.max(1) as usize
    }

    /// Whether there is neither a run nor a claim in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_use() == 0 && self.active.borrow().is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.free() == 0
    }

    pub(crate) fn queued_triggers(&self) -> usize {
        self.queued_triggers.load(Ordering::Relaxed)
    }

    /// Counts a run as active until the guard is dropped. The guard holds the slot.
    pub(crate) fn track(self: &Arc<Self>, job: &Job, slot: Option<Slot>) -> ActiveRun {
        let mut longest = self.longest_kill_grace.lock();
        *longest = job.timing.stop_time().max(*longest);
        self.active.send_modify(|active| *active.entry(job.name.clone()).or_default() += 1);
        ActiveRun {
            slots: self.clone(),
            job: job.name.clone(),
            lock: job.resource.clone(),
            id: RunId::generate(),
            slot: Mutex::new(slot),
        }
    }

    /// Like [`Self::track`], for a run that continues after a handover even if there is no slot for it.
    pub(crate) fn track_inherited(self: &Arc<Self>, job: &Job) -> ActiveRun {
        let active = self.track(job, self.try_acquire());
        if active.slot.lock().is_none() {
            self.surplus.lock().runs.insert(active.id);
        }
        active
    }

    /// Frees the slot of a run, unless a surplus run lacks one.
    fn requeue(&self, run: RunId, slot: Option<Slot>) {
        let Surplus { runs, slots } = &mut *self.surplus.lock();
        runs.remove(&run);
        slots.extend(slot);
        slots.truncate(runs.len());
    }

    /// Waits for the results that are being recorded now. Later ones do not count, because a busy host always has some.
    /// Cancel safe.
    pub(crate) async fn until_recorded(&self) {
        self.until_recorded_where(|_| true).await;
    }

    /// Like [`Self::until_recorded`], for the results that will release this lock. Cancel safe.
    pub(crate) async fn until_released(&self, lock: &Resource) {
        self.until_recorded_where(|run| run.lock == *lock).await;
    }

    async fn until_recorded_where(&self, is_selected: impl Fn(&Unrecorded) -> bool) {
        let mut recording = self.recording.subscribe();
        let pending = Vec::from_iter(recording.borrow().iter().filter(|(_, run)| is_selected(run)).map(|(id, _)| *id));
        recording.wait_for(|now| pending.iter().all(|id| !now.contains_key(id))).await.map(drop).ok();
    }

    /// Whether the latest attempt on this host failed, or the latest of this job.
    pub(crate) fn has_just_failed(&self, job: &JobName) -> bool {
        let (jobs, latest) = &*self.failures.lock();
        *latest || jobs.contains(job)
    }

    /// Waits until a run of the job is active. Cancel safe.
    pub(crate) async fn until_active(&self, job: &JobName) {
        self.active.subscribe().wait_for(|active| active.contains_key(job)).await.map(drop).ok();
    }

    /// Returns the longest `kill_grace` and `on_stop_timeout` of any run so far, which bounds how long a shutdown takes.
    pub(crate) fn longest_kill_grace(&self) -> Duration {
        *self.longest_kill_grace.lock()
    }
}

struct QueuedTrigger<'a>(&'a RunSlots);

impl Drop for QueuedTrigger<'_> {
    fn drop(&mut self) {
        self.0.queued_triggers.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) struct ActiveRun {
    slots: Arc<RunSlots>,
    job: JobName,
    lock: Resource,
    /// Stands for all attempts of the run.
    id: RunId,
    slot: Mutex<Option<Slot>>,
}

/// See [`RunHost`](crate::run::RunHost).
impl ActiveRun {
    pub(crate) fn begin_recording(&self) {
        let mut slot = self.slot.lock();
        let mut freed = None;
        // Only the end of a recording is waited for.
        self.slots.recording.send_if_modified(|recording| {
            recording.remove(&self.id);
            freed = slot.take_if(|_| recording.len() < self.slots.total() * UNRECORDED_PER_SLOT);
            recording.insert(self.id, Unrecorded { lock: self.lock.clone(), has_slot: slot.is_some() });
            false
        });
        // The run that gets the slot must find this one among the unrecorded.
        self.slots.requeue(self.id, freed);
    }

    pub(crate) fn ended(&self, result: &RunResult) {
        let (jobs, latest) = &mut *self.slots.failures.lock();
        *latest = result.state == RunState::Failed;
        if *latest {
            jobs.insert(self.job.clone());
        } else {
            jobs.remove(&self.job);
        }
    }

    pub(crate) fn release(&self) {
        self.slots.recording.send_if_modified(|recording| recording.remove(&self.id).is_some());
        self.slots.requeue(self.id, self.slot.lock().take());
    }

    pub(crate) async fn reacquire(&self) {
        let slot = self.slots.acquire().await;
        *self.slot.lock() = Some(slot);
    }
}

impl Drop for ActiveRun {
    fn drop(&mut self) {
        self.slots.active.send_modify(|active| match active.get_mut(&self.job) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(active.remove(&self.job)),
        });
        self.release();
    }
}

#[cfg(test)]
mod tests;
