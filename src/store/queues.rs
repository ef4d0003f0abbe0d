//! The queue and the slots of a lock, which decide whose turn it is.
//!
//! Waiting runs and commands are served in the order in which they joined. A command confirms its place about once a
//! second, and each host those of the first [`confirmed_places`] runs that it could start. A waiter that has not been
//! confirmed for [`PRESENCE`] keeps its place but is passed over, so a dead command or a run that no host can start
//! blocks nobody. [`Store::acquire`] and [`Store::hold`]
//! ignore the queue. [`Store::hold_unless_reserved`] respects it without joining it.
//!
//! A lock with several slots is several ordinary locks (see `lock/slots.rs`). A slot is granted only while the number
//! of holders is below the lowest limit of the caller, the live daemons, the holders and the waiters ahead.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::rows::{self, Row, column};
use super::{Acquire, Acquired, CommandHolder, Store, StoreError};
use crate::fleet::InstanceId;
use crate::lock::Resource;
use crate::trigger::RunId;

/// How long a confirmation lasts. Also in `cronlatch_is_present`, and SQLite's `cronlatch_queue` and `HOLD_BATCH`.
pub(crate) const PRESENCE: Duration = Duration::from_secs(3);

/// How often a waiter looks at its lock if it cannot be woken. An HTTP client leaves it a free lock for twice as long.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waiters beyond a lock's slots are counted only up to this number.
pub(super) const NEAR_THE_FRONT: u32 = 8;

/// How many places a host confirms in the queue of a lock with this many slots: enough to reserve every slot, also just
/// after it has taken some.
pub(crate) fn confirmed_places(slots: u32) -> usize {
    slots as usize + 2
}

/// What the queue made of an attempt to take a waiting run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Turn {
    /// The run was granted this slot.
    Granted(Resource),
    /// No slot is free, so no other run with the same limit can have one either.
    Full,
    /// The run must wait for earlier waiters, or for its job's previous run.
    Behind,
    /// The run cannot start for a reason other than its lock, or is no longer waiting.
    Absent,
}

/// What the database knew of a waiting run before an attempt to take it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EarlierWait {
    /// When the run joined the queue of a lock, if it has.
    pub queued_at: Option<DateTime<Utc>>,
    /// Whether a holder that blocked it has been recorded, or the present one will not be because it belongs to the same
    /// backlog. Either way, there is no new contention to report.
    pub has_blocker: bool,
}

impl EarlierWait {
    pub(super) fn of(row: &impl Row) -> Result<Self, StoreError> {
        Ok(Self { queued_at: column(row, "queued_at")?, has_blocker: column(row, "has_blocker")? })
    }
}

/// A run that the caller could start if it had the lock.
#[derive(Clone, Debug)]
pub struct Place {
    pub run: RunId,
    pub lock: Resource,
    pub slots: u32,
}

/// A command's request for a slot.
#[derive(Clone, Debug)]
pub struct CommandTurn {
    /// The same in all attempts of one command.
    pub waiter: Uuid,
    /// The lock's slots, or [`EXCLUSIVE`](crate::lock::EXCLUSIVE).
    pub slots: u32,
    /// The process that waits.
    pub pid: i32,
    /// Whether to join the queue, or confirm the place in it, if the lock is refused.
    pub waits: bool,
}

/// The result of [`Store::hold_in_turn`].
#[derive(Clone, Debug)]
pub struct HeldInTurn {
    /// `None` if a slot is free but reserved for an earlier waiter.
    pub acquired: Option<Acquired>,
    /// The slot, if one was granted.
    pub resource: Resource,
    /// Whether few enough waiters are ahead that the command's turn may come soon.
    pub is_near_the_front: bool,
}

/// An entry in a queue.
#[derive(Clone, Debug)]
pub struct Waiter {
    pub lock: String,
    pub since: DateTime<Utc>,
    pub who: Waiting,
    /// Counted from 1. `None` for a run near the front that no host can start at the moment.
    pub position: Option<usize>,
}

#[derive(Clone, Debug)]
pub enum Waiting {
    Run { run: RunId, job: String, scheduled_at: DateTime<Utc> },
    Command(CommandHolder),
}

/// The number of holders that a lock admits.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The lowest setting of the live daemons or, if none has one, the highest of the holders and waiters.
    pub slots: u32,
    /// The lowest limit of all these.
    pub in_force: u32,
}

/// Operations on the queues of locks. [`Store::claim`] and
/// [`Store::take`] take the turns of runs.
impl Store {
    /// Like [`Store::hold`], but only if it is the command's turn. Repeat it after an error.
    pub(crate) async fn hold_in_turn(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
        turn: &CommandTurn,
    ) -> Result<HeldInTurn, StoreError> {
        on_database!(self.hold_in_turn(acquire, holder, turn))
    }

    /// Like [`Store::hold`], but returns `None` if the lock is free and has a waiter that could take it.
    /// It then wakes the waiters, because nothing tells them when a lock expires. Without a waiter, it sends no more
    /// statements than `hold` does.
    pub async fn hold_unless_reserved(
        &self,
        acquire: &Acquire,
        holder: &CommandHolder,
    ) -> Result<Option<Acquired>, StoreError> {
        on_database!(self.hold_unless_reserved(acquire, holder))
    }

    /// Removes a command from the queue. Idempotent.
    pub(crate) async fn leave_queue(&self, lock: &Resource, waiter: Uuid) -> Result<(), StoreError> {
        on_database!(self.leave_queue(lock, waiter))
    }

    /// Adds runs to the end of their queues, or confirms their places. Idempotent.
    pub(crate) async fn keep_places(&self, places: &[Place]) -> Result<(), StoreError> {
        on_database!(self.keep_places(places))
    }

    /// Waits until a lock that has waiters may have been released. On PostgreSQL, an open
    /// [`Listener`](super::Listener) must be polled meanwhile. A store that cannot be woken returns after
    /// [`POLL_INTERVAL`]. A release can go unnoticed, so callers also retry once a second. Cancel safe.
    pub async fn until_released(&self) {
        on_database!(self.until_released())
    }

    /// Returns all queues, ordered by lock and place.
    pub(crate) async fn waiters(&self) -> Result<Vec<Waiter>, StoreError> {
        on_database!(self.waiters())
    }

    /// Replaces the limits of a daemon, which apply to all callers while it is live. Idempotent.
    pub async fn set_lock_limits(
        &self,
        instance: InstanceId,
        limits: &BTreeMap<Resource, u32>,
    ) -> Result<(), StoreError> {
        on_database!(self.set_lock_limits(instance, limits))
    }

    /// Returns the limits of each lock for which a live daemon, a holder or a waiter has one.
    pub(crate) async fn lock_limits(&self) -> Result<BTreeMap<String, Limits>, StoreError> {
        on_database!(self.lock_limits())
    }

    /// Deletes abandoned places, and the slots and limits of locks and daemons that have been pruned.
    pub async fn prune_queues(&self) -> Result<(), StoreError> {
        on_database!(self.prune_queues())
    }
}

/// Decodes the rows of `cronlatch_queue`, which must be in order, and numbers them.
pub(super) fn waiters(rows: &[impl Row]) -> Result<Vec<Waiter>, StoreError> {
    let mut lengths = BTreeMap::<String, (usize, usize)>::new();
    let mut waiters = Vec::with_capacity(rows.len());
    for row in rows {
        let (lock, is_present) = (column::<String>(row, "lock")?, column::<bool>(row, "is_present")?);
        let who = match rows::holding(row)? {
            Some(_) if !is_present => continue,
            Some(command) => Waiting::Command(command),
            None => {
                let (run, job) = (column(row, "waiter")?, column(row, "job")?);
                Waiting::Run { run, job, scheduled_at: column(row, "scheduled_at")? }
            }
        };
        let (length, confirmed_runs) = lengths.entry(lock.clone()).or_default();
        // No host confirms the runs behind those that it has confirmed enough of.
        let slots = u32::try_from(row.integer("slots")?).unwrap_or(1);
        let is_present = is_present || *confirmed_runs >= confirmed_places(slots);
        *confirmed_runs += usize::from(is_present && matches!(who, Waiting::Run { .. }));
        *length += usize::from(is_present);
        waiters.push(Waiter { lock, since: column(row, "since")?, who, position: is_present.then_some(*length) });
    }
    Ok(waiters)
}

pub(super) fn limit(row: &impl Row) -> Result<(String, Limits), StoreError> {
    let number = |name| u32::try_from(row.integer(name)?).map_err(rows::malformed);
    Ok((column(row, "lock")?, Limits { slots: number("slots")?, in_force: number("in_force")? }))
}
