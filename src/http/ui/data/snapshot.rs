//! Polls the database for one snapshot that all pages share, and only while a page needs it.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

use super::reruns::{PendingRerun, withdraw_advice};
use crate::clock::DatabaseClock;
use crate::daemon::JobSet;
use crate::http::ui::viewer::Viewer;
use crate::operator::ClusterStatus;
use crate::operator::deadlines;
use crate::operator::failure_streaks;
use crate::operator::health::{self, HealthInputs, Problem};
use crate::operator::held_locks::HeldLock;
use crate::operator::history::line::read_blockers;
use crate::operator::history::newest;
use crate::operator::orphans::Orphans;
use crate::operator::redaction::{Visibility, redact_health};
use crate::store::queues::Waiter;
use crate::store::{HeldBy, LockRow, RunFilter, RunRow, Store, StoreError};
use crate::trigger::{RunId, RunState};

/// The maximum age of a snapshot that is used for a page without refreshing it.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The time between refreshes while there are subscribers.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How long a page waits for a refresh before it uses the previous snapshot.
const REFRESH_WAIT: Duration = Duration::from_millis(700);

const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

/// The job list takes longer to read the more jobs there are, so it is reused for this multiple of its query's
/// duration.
const JOBS_REUSE_FACTOR: u32 = 20;

/// The maximum number and age of the blocked triggers in a snapshot.
const MAX_BLOCKED: u32 = 100;
const MAX_BLOCKED_AGE: TimeDelta = TimeDelta::hours(24);

/// The state of the cluster at one time.
#[derive(Debug)]
pub struct Snapshot {
    /// The database time of the snapshot.
    pub at: DateTime<Utc>,
    pub version: u64,
    pub situation: ClusterStatus,
    /// The locks that are currently held.
    pub locks: Vec<HeldLock>,
    /// The open runs whose daemon is dead.
    pub orphans: Orphans,
    /// The most recent skipped triggers, newest first.
    pub blocked: Vec<RunRow>,
    /// The holders that blocked those triggers and the waiting runs.
    pub blockers: HashMap<RunId, HeldBy>,
    /// Can be older than the rest of the snapshot; see [`JOBS_REUSE_FACTOR`].
    pub jobs: Arc<HealthInputs>,
    /// The cluster's problems, most severe first.
    pub problems: Vec<Problem>,
    pub reruns: Vec<PendingRerun>,
    /// The queues of all locks. Empty unless a run is waiting.
    pub waiters: Vec<Waiter>,
    /// The copy for viewers who may not see commands, once one has needed it.
    redacted: OnceLock<Arc<Self>>,
}

#[derive(Clone, Debug)]
pub struct Outage {
    /// The estimated database time of the first failed refresh.
    pub since: DateTime<Utc>,
    pub error: String,
}

/// The result of the refreshes so far.
#[derive(Clone, Debug, Default)]
pub struct SnapshotState {
    /// The last snapshot that was read successfully.
    pub snapshot: Option<Arc<Snapshot>>,
    /// Set if the last refresh failed.
    pub outage: Option<Outage>,
    /// What `snapshot` and the results of further queries for the same page may contain.
    pub visibility: Visibility,
    /// When the last refresh started.
    started: Option<Instant>,
}

#[derive(Debug, Default)]
pub struct SnapshotPoller {
    latest: watch::Sender<SnapshotState>,
    /// Notified when a page needs a new snapshot.
    refresh_requested: Notify,
    subscribers: AtomicUsize,
    /// When an action last changed the database. Snapshots that started earlier are stale.
    invalidated_at: Mutex<Option<Instant>>,
}

/// Keeps the poller refreshing periodically until it is dropped.
#[derive(Debug)]
pub struct Subscription(Arc<SnapshotPoller>);

impl Drop for Subscription {
    fn drop(&mut self) {
        self.0.subscribers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl SnapshotPoller {
    /// Returns a snapshot that is at most [`MAX_AGE`] old, or the previous one if the database does not respond in
    /// time.
    async fn fresh(&self) -> SnapshotState {
        let mut latest = self.latest.subscribe();
        let oldest_allowed = Instant::now().checked_sub(MAX_AGE).max(*self.invalidated_at.lock());
        let is_fresh = |latest: &SnapshotState| latest.started.is_some() && latest.started >= oldest_allowed;
        if !is_fresh(&latest.borrow()) {
            self.refresh_requested.notify_one();
            timeout(REFRESH_WAIT, latest.wait_for(is_fresh)).await.ok();
        }
        latest.borrow().clone()
    }

    /// Returns what the viewer may see of a fresh snapshot. It includes an action that the viewer has just performed,
    /// possibly on another daemon.
    pub async fn fresh_for(&self, viewer: &Viewer) -> SnapshotState {
        if viewer.flash.is_some() {
            self.invalidate();
        }
        let latest = self.fresh().await;
        if viewer.sees_output {
            return latest;
        }
        let snapshot =
            latest.snapshot.as_ref().map(|full| full.redacted.get_or_init(|| Arc::new(full.redact())).clone());
        SnapshotState { snapshot, visibility: Visibility::Redacted, ..latest }
    }

    pub fn invalidate(&self) {
        *self.invalidated_at.lock() = Some(Instant::now());
    }

    pub fn subscribe(self: &Arc<Self>) -> (Subscription, watch::Receiver<SnapshotState>) {
        self.subscribers.fetch_add(1, Ordering::Relaxed);
        self.refresh_requested.notify_one();
        (Subscription(self.clone()), self.latest.subscribe())
    }

    /// Refreshes the snapshot on demand. Cancel safe; pages then use the last snapshot.
    pub async fn run(&self, store: &Store, clock: &DatabaseClock, plan: impl Fn() -> Arc<JobSet>) -> ! {
        let (mut version, mut jobs) = (0, ThrottledJobs::default());
        loop {
            self.wait_for_demand().await;
            let started = Instant::now();
            version += 1;
            // The page that follows an action must show its effect.
            if *self.invalidated_at.lock() >= self.latest.borrow().started {
                jobs.next_read = None;
            }
            let snapshot = timeout(REFRESH_TIMEOUT, Snapshot::read(store, clock, &plan(), version, &mut jobs)).await;
            let snapshot = match snapshot {
                Ok(result) => result.map_err(|error| error.to_string()),
                Err(_) => Err(format!("no response within {}s", REFRESH_TIMEOUT.as_secs())),
            };
            self.latest.send_modify(|latest| latest.record(snapshot, started, clock.now()));
        }
    }

    async fn wait_for_demand(&self) {
        let refresh_requested = self.refresh_requested.notified();
        if self.subscribers.load(Ordering::Relaxed) == 0 {
            return refresh_requested.await;
        }
        // The last subscriber may leave during this wait, which only causes one extra refresh.
        timeout(POLL_INTERVAL, refresh_requested).await.unwrap_or_default();
    }
}

impl SnapshotState {
    /// Returns the version for [`QueryCache`](super::cache::QueryCache), or `None` during an outage.
    pub fn version(&self) -> Option<u64> {
        let version = self.snapshot.as_ref().map_or(0, |snapshot| snapshot.version);
        self.outage.is_none().then_some(version)
    }

    fn record(&mut self, snapshot: Result<Snapshot, String>, started: Instant, now: DateTime<Utc>) {
        self.started = Some(started);
        match snapshot {
            Ok(snapshot) => {
                self.snapshot = Some(Arc::new(snapshot));
                self.outage = None;
            }
            Err(error) => {
                let since = self.outage.as_ref().map_or(now, |outage| outage.since);
                self.outage = Some(Outage { since, error });
            }
        }
    }
}

/// Returns the runs whose daemon is dead. Without a snapshot, none are known.
pub fn orphans(snapshot: Option<&Snapshot>) -> &Orphans {
    static NONE: LazyLock<Orphans> = LazyLock::new(Orphans::default);
    snapshot.map_or(&NONE, |snapshot| &snapshot.orphans)
}

impl Snapshot {
    /// Returns the time of the oldest blocked trigger if the list was truncated, or `None` if it covers the whole day.
    pub fn blocked_since(&self) -> Option<DateTime<Utc>> {
        self.blocked.get(MAX_BLOCKED as usize - 1).map(|oldest| oldest.scheduled_at)
    }

    async fn read(
        store: &Store,
        clock: &DatabaseClock,
        plan: &JobSet,
        version: u64,
        jobs: &mut ThrottledJobs,
    ) -> Result<Self, StoreError> {
        let mut situation = ClusterStatus::read(store).await?;
        deadlines::correct(store, &mut situation.open, |job| plan.find(job).map(AsRef::as_ref)).await?;
        let locks = store.locks().await?.into_iter().filter(LockRow::is_live).collect();
        let locks = HeldLock::read(store, locks).await?;
        let orphans = Orphans::read(store, &Vec::from_iter(&situation.open)).await?;
        let since = Some(clock.now() - MAX_BLOCKED_AGE);
        let blocked = RunFilter { state: Some(RunState::Skipped), since, ..newest(MAX_BLOCKED) };
        let blocked = store.history(&blocked).await?;
        let waiting = situation.open.iter().filter(|run| run.state == RunState::Waiting);
        let blockers = read_blockers(store, blocked.iter().chain(waiting)).await?;
        let jobs = jobs.read(store).await?;
        let at = clock.now();
        let mut problems = health::problems(&situation, &jobs, at);
        let reruns = PendingRerun::read(store, &situation, &problems).await?;
        withdraw_advice(&mut problems, &reruns);
        let is_any_waiting = situation.open.iter().any(|run| run.state == RunState::Waiting);
        let waiters = if is_any_waiting { store.waiters().await? } else { Vec::new() };
        Ok(Self {
            at,
            version,
            situation,
            locks,
            orphans,
            blocked,
            blockers,
            jobs,
            problems,
            reruns,
            waiters,
            redacted: OnceLock::new(),
        })
    }

    fn redact(&self) -> Self {
        let (mut situation, mut jobs) = (self.situation.clone(), HealthInputs::clone(&self.jobs));
        situation.open = Visibility::Redacted.apply(situation.open);
        redact_health(&mut jobs);
        let mut problems = health::problems(&situation, &jobs, self.at);
        withdraw_advice(&mut problems, &self.reruns);
        Self {
            at: self.at,
            version: self.version,
            situation,
            locks: Visibility::Redacted.apply(self.locks.clone()),
            orphans: self.orphans.clone(),
            blocked: Visibility::Redacted.apply(self.blocked.clone()),
            blockers: self
                .blockers
                .iter()
                .map(|(run, held)| (*run, Visibility::Redacted.apply(held.clone())))
                .collect(),
            jobs: Arc::new(jobs),
            problems,
            reruns: self.reruns.clone(),
            waiters: Visibility::Redacted.apply(self.waiters.clone()),
            redacted: OnceLock::new(),
        }
    }
}

#[derive(Debug, Default)]
struct ThrottledJobs {
    cached: Arc<HealthInputs>,
    next_read: Option<Instant>,
}

impl ThrottledJobs {
    async fn read(&mut self, store: &Store) -> Result<Arc<HealthInputs>, StoreError> {
        let started = Instant::now();
        if self.next_read.is_none_or(|next_read| next_read <= started) {
            let mut inputs = HealthInputs::read(store).await?;
            inputs.failure_streaks = failure_streaks::of_failing_jobs(store, &inputs, &[]).await?;
            self.cached = Arc::new(inputs);
            self.next_read = Some(Instant::now() + started.elapsed() * JOBS_REUSE_FACTOR);
        }
        Ok(self.cached.clone())
    }
}
