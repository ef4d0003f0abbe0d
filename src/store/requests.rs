//! The port for requests: what somebody asks of a run that is another host's.

use async_trait::async_trait;
use uuid::Uuid;

use super::{HostDrain, OpenStart, StoreError};
use crate::fleet::InstanceId;
use crate::trigger::{RequestOutcome, RunId, RunState};

/// Who wants a run stopped, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cancel {
    /// Who, for people: `anna@laptop`.
    pub by: String,
    /// Why, in their words.
    pub reason: Option<String>,
}

impl Cancel {
    /// As a run's row has it: `cancelled by anna@laptop: it hangs`.
    pub fn in_words(&self) -> String {
        match &self.reason {
            Some(reason) => format!("cancelled by {}: {reason}", self.by),
            None => format!("cancelled by {}", self.by),
        }
    }
}

/// The answer to a wish that a run stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CancelAsked {
    /// Its host stops it when it sees the request, which stays.
    Asked,
    /// It waited for a host, and is cancelled now.
    Cancelled,
    /// It is over, in this state.
    Over(RunState),
    /// There is no such run.
    Unknown,
}

/// Why a run is to be stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Asked {
    /// Somebody wants so.
    Cancelled(Cancel),
    /// Somebody has taken its lock away.
    Forced(Cancel),
    /// A newer trigger of its job takes its place.
    Replaced {
        /// The run that waits for it.
        by: RunId,
    },
}

impl Asked {
    /// For people.
    pub fn in_words(&self) -> String {
        match self {
            Self::Cancelled(cancel) => cancel.in_words(),
            Self::Forced(Cancel { by, reason }) => {
                let why = reason.as_deref().map(|reason| format!(": {reason}")).unwrap_or_default();
                format!("its lock was released by force by {by}{why}")
            }
            Self::Replaced { by } => format!("replaced by {by}"),
        }
    }
}

/// All that somebody asks for and a daemon has to hear of, as one look finds it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AskedFor {
    /// Of its own runs.
    pub cancels: Vec<OpenCancel>,
    /// Of any host, or of some; as [`open_starts`](super::Starts::open_starts) has them.
    pub starts: Vec<OpenStart>,
    /// The hosts that are to take nothing more.
    pub drains: Vec<HostDrain>,
    /// Whether any run waits for a host; [`waiting`](super::Runs::waiting) has those that can be taken.
    pub runs_wait: bool,
    /// Whether there may be runs that nobody will end, for [`recover`](super::Runs::recover); false if that wasn't asked.
    pub runs_are_stuck: bool,
}

/// A request that a run stop, which its host has not answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenCancel {
    /// Its name.
    pub request: Uuid,
    /// Which run.
    pub run: RunId,
    /// Why.
    pub asked: Asked,
}

/// Requests in the shared tables. A run has one cancel at most: what comes later is the same one. Whoever
/// wants a run stopped wants nothing in its place: it is not tried again, nor run again if it is lost, nor
/// does it wait if it is given back.
#[async_trait]
pub trait Requests: Send + Sync {
    /// Asks for a run to be stopped. One that waits is cancelled at once.
    ///
    /// # Errors
    /// [`StoreError`]; asking again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been asked.
    async fn request_cancel(&self, run: RunId, cancel: &Cancel) -> Result<CancelAsked, StoreError>;

    /// All that a daemon has to hear of, in one statement that reads; with `for_stuck` also whether runs need somebody to end
    /// them. What can't be read of one request keeps no other from being heard.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn asked_for(&self, of: InstanceId, for_stuck: bool) -> Result<AskedFor, StoreError>;

    /// Begins to hear of what somebody asks for; `None` where nobody can, so that only looking often helps: with SQLite, behind
    /// a pooler, and wherever a notification doesn't come back.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe.
    async fn listen(&self) -> Result<Option<Box<dyn Listener>>, StoreError>;

    /// Tells all that [`listen`](Self::listen) that runs wait; of what somebody asks for they hear by itself.
    ///
    /// # Errors
    /// [`StoreError`]: they look later.
    ///
    /// # Cancel safety
    /// Safe.
    async fn notify_of_waiting(&self) -> Result<(), StoreError>;

    /// Waits until a call of this process has ended that may have left a run waiting, or has begun one here. Never with
    /// SQLite, where nobody dozes; but also behind a pooler, as hosts may listen that reach the server past it.
    ///
    /// # Cancel safety
    /// Safe. One that waits hears it.
    async fn stirred(&self);

    /// What is asked of the open runs of one daemon, oldest first, at most 100: one statement that reads.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn open_cancels(&self, instance: InstanceId) -> Result<Vec<OpenCancel>, StoreError>;

    /// Closes a request. `Ok(false)`: it was closed before.
    ///
    /// # Errors
    /// [`StoreError`]; answering again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn answer_request(&self, request: Uuid, by: InstanceId, outcome: RequestOutcome) -> Result<bool, StoreError>;
}

/// Hears that somebody asks for something. After an error it hears nothing any more.
#[async_trait]
pub trait Listener: Send + std::fmt::Debug {
    /// Waits until there may be something to look for.
    ///
    /// # Errors
    /// [`StoreError`]: the connection is gone.
    ///
    /// # Cancel safety
    /// Safe.
    async fn notified(&mut self) -> Result<Notified, StoreError>;

    /// [`Requests::asked_for`] over the connection that listens: an answer says that it still does.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Not safe: the listener is to be dropped, too.
    async fn asked_for(&mut self, of: InstanceId, for_stuck: bool) -> Result<AskedFor, StoreError>;
}

/// What a [`Listener`] hears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notified {
    /// Somebody asks for something, or a host has gone.
    Asked,
    /// Runs wait.
    RunsWait,
}

/// Reads what a request's columns say.
pub(super) fn asked(by: Option<String>, reason: Option<String>, replaced_by: Option<RunId>, forced: bool) -> Asked {
    let cancel = Cancel { by: by.unwrap_or_default(), reason };
    match replaced_by {
        Some(by) => Asked::Replaced { by },
        None if forced => Asked::Forced(cancel),
        None => Asked::Cancelled(cancel),
    }
}

/// What a row of a look is.
pub(super) enum Kind {
    Cancel,
    Start,
    Drain,
    Waiting,
    Stuck,
}

impl Kind {
    pub(super) fn from_column(word: &str) -> Option<Self> {
        match word {
            "cancel" => Some(Self::Cancel),
            "start" => Some(Self::Start),
            "drain" => Some(Self::Drain),
            "waiting" => Some(Self::Waiting),
            "stuck" => Some(Self::Stuck),
            _ => None,
        }
    }
}

/// Adds what a row says; what it says that can't be read is left out, and told to whoever looks for it.
pub(super) fn add<T>(to: &mut Vec<T>, read: Result<T, StoreError>) {
    match read {
        Ok(read) => to.push(read),
        Err(error) => tracing::debug!("Ignoring an unreadable request: {error}"),
    }
}
