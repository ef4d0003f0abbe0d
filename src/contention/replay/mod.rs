//! Plays requests for locks forward in time, for the advice of `contention` and for the forecast.
//!
//! Each request brings its [`Wait`](crate::trigger::waiting::Wait) from the daemon's waiting policy, and this module applies it as the stores do: a job
//! never overlaps with itself, waiters are served in order, and a slot is granted only below the lowest limit of the
//! caller and the holders. Claims and releases take no time, and hosts are never full. A request that arrives exactly when
//! a hold ends still finds it, unless an earlier request of its job is waiting for that.

mod closures;
mod engine;

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::trigger::{Cause, MissedReason, SkipReason, TriggerKind, WaitPolicy};
pub(super) use closures::Closures;
pub(super) use engine::play;
pub(super) use engine::stream::Stream;

type Time = DateTime<Utc>;

/// A job on one target, or a command. It holds at most one slot at a time. Locks and actors are numbered from 0.
#[derive(Clone, Debug)]
pub(super) struct Actor {
    pub lock: usize,
    /// The most holders with which it shares its lock, itself included.
    pub limit: u32,
    pub policy: WaitPolicy,
    /// How long a run holds the lock, unless its request says otherwise.
    pub duration: Duration,
    /// Whether its runs succeed, and thereby start downstream runs.
    pub succeeds: bool,
    pub downstream: Vec<usize>,
    /// The number of actors that have it among their `downstream`.
    pub upstreams: usize,
    pub closures: Closures,
}

impl Actor {
    /// An actor that has lock 0 to itself and is not part of a chain.
    pub(super) fn plain(policy: WaitPolicy) -> Self {
        let (duration, downstream) = (Duration::ZERO, Vec::new());
        Self {
            lock: 0,
            limit: 1,
            policy,
            duration,
            succeeds: true,
            downstream,
            upstreams: 0,
            closures: Closures::none(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    /// A trigger of the job's schedule.
    Scheduled,
    Manual(Cause),
    /// A run that the store created. It waits for its lock whatever its job's `overlap` is.
    Downstream {
        is_backlog: bool,
    },
    /// A run that is already waiting.
    Waiting {
        since: Time,
        until: Time,
        is_owed: bool,
        is_backlog: bool,
    },
    /// A run or command that already holds a slot. Its lock and limit may differ from those of its job's next runs.
    Holding {
        lock: usize,
        limit: u32,
        slot: u32,
        is_backlog: bool,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub actor: usize,
    pub entry: Entry,
    pub scheduled_at: Time,
    pub arrival: Time,
    pub duration: Option<Duration>,
    pub kind: TriggerKind,
    /// Whether it is a retry, or was requested with `--even-if-paused`.
    pub ignores_pauses: bool,
}

/// A request and what became of it. Runs refer to each other by their index in [`Replay::runs`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    pub request: Request,
    pub lock: usize,
    pub limit: u32,
    pub fate: Fate,
    /// The holder that the daemon would name: the job's own run, or else the oldest.
    pub blocker: Option<usize>,
    /// The waiter that the run could not pass, if a slot was free.
    pub behind: Option<usize>,
    /// The run whose end let this one start after a wait.
    pub released_by: Option<usize>,
    /// The end of the last pause or blackout that held it.
    pub resumed_at: Option<Time>,
    pub rank: Rank,
    is_owed: bool,
    is_backlog: bool,
    /// Whether a [`Stream`] has passed it to its caller.
    is_reported: bool,
    /// Its key in the lock's queue.
    place: Option<usize>,
}

/// The order of runs to which something happens at the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    is_downstream: bool,
    arrival: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Waiting,
    Held { from: Time, to: Time, slot: u32, is_replaced: bool },
    Skipped { at: Time, reason: SkipReason },
    Missed { at: Time, reason: MissedReason },
}

#[derive(Debug)]
pub(super) struct Replay {
    /// The requests in their given order, and then the downstream runs.
    pub runs: Vec<Run>,
    /// The runs in the order in which they were granted their lock.
    pub grants: Vec<usize>,
}

/// The replay would have more runs than were allowed.
#[derive(Debug)]
pub(super) struct TooManyRuns;

impl Run {
    fn new(request: Request, actors: &[Actor]) -> Self {
        let Actor { lock, limit, policy, .. } = actors[request.actor];
        let (lock, limit, is_owed, is_backlog) = match request.entry {
            Entry::Scheduled => (lock, limit, false, false),
            // The downstream runs of a manual rerun are owed, like those of a backlog.
            Entry::Manual(cause) => (lock, limit, policy.wait(cause).is_owed, cause == Cause::Rerun),
            Entry::Downstream { is_backlog } => (lock, limit, is_backlog, is_backlog),
            Entry::Waiting { is_owed, is_backlog, .. } => (lock, limit, is_owed, is_backlog),
            Entry::Holding { lock, limit, is_backlog, .. } => (lock, limit, false, is_backlog),
        };
        Self {
            request,
            lock,
            limit,
            fate: Fate::Waiting,
            blocker: None,
            behind: None,
            released_by: None,
            resumed_at: None,
            rank: Rank::default(),
            is_owed,
            is_backlog,
            is_reported: false,
            place: None,
        }
    }

    pub(super) fn hold(&self) -> Option<(Time, Time)> {
        if let Fate::Held { from, to, .. } = self.fate { Some((from, to)) } else { None }
    }
}
