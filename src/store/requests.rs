//! Cancellation requests, and how daemons poll and listen for requests of all kinds.

use uuid::Uuid;

use super::{HostDrain, Listener, OpenStart, Store, StoreError};
use crate::clock::Period;
use crate::fleet::InstanceId;
use crate::trigger::reason::{Attribution, Summary};
use crate::trigger::{RequestOutcome, RunId, RunState};

/// Who requested a cancellation, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cancel {
    /// The requesting user, such as `anna@laptop`.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
}

impl Cancel {
    /// Returns the reason to store with the run: `cancelled by anna@laptop: it hangs`.
    pub fn describe(&self) -> String {
        Summary::Cancelled(self.attribution()).to_string()
    }

    fn attribution(&self) -> Attribution<'_> {
        Attribution { by: &self.by, comment: self.reason.as_deref() }
    }
}

/// The result of [`Store::request_cancel`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelOutcome {
    /// The request is stored. The run's host stops the run when it sees it.
    Asked,
    /// The run was waiting and is now cancelled.
    Cancelled,
    /// The run had already ended in this state.
    Over(RunState),
    /// The run does not exist.
    Unknown,
}

/// Why a run must be stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CancelCause {
    /// A user cancelled the run.
    Cancelled(Cancel),
    /// A user force-released the run's lock.
    Forced(Cancel),
    /// A newer trigger of a job with `overlap = "replace"` is waiting for the lock.
    Replaced {
        /// The waiting run.
        by: RunId,
    },
}

impl CancelCause {
    /// Returns the reason to log and to store with the run.
    pub fn describe(&self) -> String {
        match self {
            Self::Cancelled(cancel) => cancel.describe(),
            Self::Forced(cancel) => Summary::Forced(cancel.attribution()).to_string(),
            Self::Replaced { by } => format!("replaced by {by}"),
        }
    }
}

/// Everything that a daemon must act on, as found by one poll.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PendingRequests {
    /// The cancellation requests for this daemon's runs.
    pub cancels: Vec<OpenCancel>,
    /// The manual trigger requests for all hosts, as from [`Store::open_starts`].
    pub starts: Vec<OpenStart>,
    /// The current drains.
    pub drains: Vec<HostDrain>,
    /// Whether any run is waiting. [`Store::waiting`] returns those that can be claimed.
    pub runs_wait: bool,
    /// Whether [`Store::lose_runs`] may have work to do. `false` unless the poll checked for it.
    pub runs_are_stuck: bool,
}

/// The requests, and the maintenance windows that have an end.
pub(super) type Polled = (PendingRequests, Vec<Period>);

/// A cancellation request that the run's host has not yet acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenCancel {
    /// The request's ID.
    pub request: Uuid,
    /// The run to stop.
    pub run: RunId,
    /// Why it must be stopped.
    pub asked: CancelCause,
}

/// Requests to daemons.
///
/// A run has at most one cancellation request; later ones are merged into it. A run that has one is never retried,
/// rerun after a crash or requeued.
impl Store {
    /// Requests cancellation of a run. A waiting run is cancelled immediately. Idempotent.
    pub async fn request_cancel(&self, run: RunId, cancel: &Cancel) -> Result<CancelOutcome, StoreError> {
        on_database!(self.request_cancel(run, cancel))
    }

    /// Polls, in one read-only statement, for everything that a daemon must act on. With `for_stuck`, also checks whether
    /// recovery is needed. A request that cannot be decoded is skipped, so that it does not hide the others.
    pub async fn poll(&self, instance: InstanceId, for_stuck: bool) -> Result<Polled, StoreError> {
        on_database!(self.poll(instance, for_stuck))
    }

    /// Starts listening for notifications of new requests. Returns `None` if the caller must rely on polling: on
    /// SQLite, behind a pooler, or wherever else notifications are not delivered.
    pub async fn listen(&self) -> Result<Option<Listener>, StoreError> {
        on_database!(self.listen())
    }

    /// Notifies listening daemons that runs are waiting. If this fails, they find the runs at their next poll. New
    /// requests send their own notifications.
    pub async fn notify_of_waiting(&self) -> Result<(), StoreError> {
        on_database!(self.notify_of_waiting())
    }

    /// Waits until a call on this store has ended that may have queued a run or started one on this host. The caller
    /// can then leave idle polling and notify other daemons. Only one waiter is woken.
    ///
    /// Never completes on SQLite, where daemons always poll frequently. It does complete behind a pooler, because other
    /// hosts may be listening over direct connections.
    pub async fn stirred(&self) {
        on_database!(self.stirred())
    }

    /// Closes a request with an outcome. Returns `false` if it was already closed.
    pub async fn answer_request(
        &self,
        request: Uuid,
        by: InstanceId,
        outcome: RequestOutcome,
    ) -> Result<bool, StoreError> {
        on_database!(self.answer_request(request, by, outcome))
    }
}

/// The kind of notification that a [`Listener`] received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notified {
    /// A request was made, or a host has left.
    Asked,
    /// Runs are waiting.
    RunsWait,
}

/// Decodes the cause from the columns of a cancellation request.
pub(super) fn asked(
    by: Option<String>,
    reason: Option<String>,
    replaced_by: Option<RunId>,
    forced: bool,
) -> CancelCause {
    let cancel = Cancel { by: by.unwrap_or_default(), reason };
    match replaced_by {
        Some(by) => CancelCause::Replaced { by },
        None if forced => CancelCause::Forced(cancel),
        None => CancelCause::Cancelled(cancel),
    }
}

/// The kind of a row returned by the polling query.
pub(super) enum Kind {
    Cancel,
    Start,
    Drain,
    Window,
    Waiting,
    Stuck,
}

impl Kind {
    pub(super) fn from_column(value: &str) -> Option<Self> {
        match value {
            "cancel" => Some(Self::Cancel),
            "start" => Some(Self::Start),
            "drain" => Some(Self::Drain),
            "window" => Some(Self::Window),
            "waiting" => Some(Self::Waiting),
            "stuck" => Some(Self::Stuck),
            _ => None,
        }
    }
}

/// Appends a decoded row, or logs and skips one that could not be decoded.
pub(super) fn add<T>(rows: &mut Vec<T>, decoded: Result<T, StoreError>) {
    match decoded {
        Ok(decoded) => rows.push(decoded),
        Err(error) => tracing::debug!("Ignoring an unreadable request: {error}"),
    }
}
