//! Supervises granted runs. `lifecycle.rs` is the entry point, and the parent module lists the steps in order.

mod cancellation;
mod cleanup;
mod leased_tree;
mod lifecycle;
mod monitor;
mod reacquire;
mod record;
mod result;
mod retry;
mod spawn_backoff;
mod start;

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::watch;

use super::output::FileWriter;
use super::{Handover, HostLockGuard, HostLocks, LiveOutputs, Notifier, OfflineRuns};
use crate::clock::{BootInstant, DatabaseClock};
use crate::events::LockWait;
use crate::fleet::{HostName, InstanceId};
use crate::job::{Job, JobName};
use crate::lease::{Lease, RenewerHandle};
use crate::lock::FencingToken;
use crate::shim::{OnStopFailure, Spawner};
use crate::store::{RunResult, Store};
pub use cancellation::{CancelListener, Cancellations};
use leased_tree::lease_limits;
pub(super) use leased_tree::{LeasedTree, ORPHAN_CLEANUP_TIME, TreeEvent, limit_to_lease, sleep_until};
pub(super) use monitor::JobProcess;
pub use record::NO_FREE_SLOT;
pub(crate) use record::RESULT_GRACE;
pub(crate) use result::result_without_process;
pub(super) use result::{StopCause, log_result};
pub(super) use retry::NextAttempt;
pub use spawn_backoff::SpawnBackoff;

/// The services and state that all runs of a daemon share.
#[derive(Debug)]
pub struct Runner {
    /// This host's name.
    pub host: HostName,
    /// Identifies this start of the daemon.
    pub instance: InstanceId,
    /// The database.
    pub store: Store,
    /// Renews leases.
    pub renewer: RenewerHandle,
    /// Starts processes.
    pub spawner: Arc<Spawner>,
    /// Sends notifications and pings.
    pub notices: Notifier,
    /// Delays new claims after a spawn has failed for lack of resources.
    pub exhaustion: SpawnBackoff,
    /// Delivers cancellations to the active runs.
    pub stops: Cancellations,
    /// The recent output of the active runs.
    pub outputs: LiveOutputs,
    /// The database's clock.
    pub clock: Arc<DatabaseClock>,
    /// The shutdown level, which the daemon sets and every run watches.
    pub stop: watch::Receiver<StopLevel>,
    /// Coordinates an upgrade to the next daemon version.
    pub handover: Handover,
    /// The file locks for jobs that may run offline.
    pub host_locks: HostLocks,
    /// The offline runs that are not fully recorded in the database yet.
    pub offline_runs: OfflineRuns,
}

/// How far the daemon's shutdown has progressed, in order of severity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum StopLevel {
    /// The daemon is not shutting down.
    #[default]
    No,
    /// No new runs start. Running jobs continue.
    Draining,
    /// Jobs receive SIGTERM, and SIGKILL after `kill_grace`.
    Terminate,
    /// Jobs receive SIGKILL at once, and recording their results is tried only once.
    Kill,
}

/// How this host's supervision of a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SupervisionOutcome {
    /// The run has ended.
    Ended,
    /// The job was not started, and the run was requeued for any host.
    GivenBack,
    /// The run's state is unknown, for example because its shim vanished. The lock is left to expire.
    Abandoned,
    /// The run was detached for an upgrade. See [`Handover`].
    LetGo,
}

/// How a run came to its grant. `W` describes its wait in the lock's queue.
pub(crate) enum GrantedTo<W> {
    /// The claim of its trigger.
    Claim,
    /// A waiting run. One that waited for a host or behind a backlog may never have joined the queue.
    Waiter(Option<W>),
}

impl<W> GrantedTo<W> {
    fn into_wait(self) -> Option<W> {
        if let Self::Waiter(wait) = self { wait } else { None }
    }
}

/// The daemon, as one of its runs sees it. It holds the run's share of `max_running_jobs`.
#[async_trait]
pub(crate) trait RunHost: Send + Sync {
    /// Reports that an attempt is over and that the database has yet to learn this. That usually frees the slot.
    fn begin_recording(&self);

    /// Reports the result of an attempt.
    fn ended(&self, result: &RunResult);

    /// Frees the slot for a retry delay, if the run still has it. The failed attempt has been recorded.
    fn release(&self);

    /// Waits for a slot after [`Self::release`]. Cancel safe.
    async fn reacquire(&self);

    /// Returns the present definition of a job.
    fn definition(&self, job: &JobName) -> Option<Arc<Job>>;

    /// Whether the database is reachable and has lost no commits.
    fn may_claim(&self) -> bool;
}

/// The state shared by the first attempt and its retries, which all run under one lease.
pub(super) struct RunContext {
    pub(super) lease: Lease,
    pub(super) token: FencingToken,
    pub(super) held_since: BootInstant,
    pub(super) start_ping_sent: bool,
    /// Writes the output file of the latest attempt.
    pub(super) writer: Option<FileWriter>,
    /// Held if the job may run offline. Released when no process remains, without waiting for the database.
    pub(super) host_lock: Option<HostLockGuard>,
    /// `None` if the caller counts no slots, or holds one until the run ends.
    pub(super) host: Option<Arc<dyn RunHost>>,
    /// The wait for the lock, until the start of the first attempt has logged it.
    pub(super) wait: Option<LockWait>,
    /// Whether an attempt to acquire the lock again got no answer. See `reacquire.rs`.
    pub(super) is_adoption_in_doubt: bool,
}

impl RunContext {
    fn begin_recording(&self) {
        self.host.iter().for_each(|host| host.begin_recording());
    }
}

pub(super) enum AttemptOutcome {
    /// The attempt has a result, and none of its processes remain. Its work may, if `on_stop` has failed.
    Ended(RunResult, Option<OnStopFailure>),
    /// Certainly nothing was executed, so the run can be requeued with this reason.
    NotStarted(String),
    /// The shim exited without reporting a result, or the supervising code panicked. Processes may remain.
    Vanished,
    /// The job is still running with its output paused, and must be detached for an upgrade.
    Detach(Box<JobProcess>),
}

/// Panics if `CRONLATCH_TEST_PANIC` equals `place`, so that tests can check panic handling. Debug builds only.
fn inject_panic(place: &str) {
    if cfg!(debug_assertions) && std::env::var("CRONLATCH_TEST_PANIC").is_ok_and(|value| value == place) {
        panic!("on purpose, {place}");
    }
}
