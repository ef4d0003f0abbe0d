//! The shared database, through which hosts coordinate. This is the only module that uses `sqlx`.
//!
//! Daemons never talk to each other: every decision that must be unique is one transaction here. [`Store`] combines one
//! trait per subject. PostgreSQL implements it for several hosts and SQLite for several daemons on one machine, and
//! `tests/store` runs the same cases against both. Create a store with [`open()`].
//!
//! # From claim to release
//!
//! 1. **Claim.** When a trigger is due, a host calls [`Runs::claim`], which inserts the run and acquires the job's
//!    lock. The run's unique key lets only one host succeed. If the lock is held, the run is skipped or waits for
//!    [`Runs::take`].
//! 2. **Grant.** The winner receives a [`Grant`]. It contains the *fencing token*, a number higher than that of every
//!    earlier grant, and the time on the host's own clock until which the lock is certain to be valid.
//! 3. **Renewal.** While the job runs, [`lease`](crate::lease) extends the lock with [`Locks::renew`]. If renewals
//!    fail, the job is stopped at the *lease deadline*, shortly before the lock can expire.
//! 4. **Release.** [`Runs::finish`] records the result and releases the lock. Like a renewal, it must match the owner
//!    and the token, so a delayed call from an earlier holder cannot affect the current one.
//! 5. **Recovery.** If the host dies, its lock expires and [`Runs::recover`] on another host marks the run as lost.
//!
//! # Implementing `Store`
//!
//! A daemon can run on another implementation of the traits, but features that were added after release 0.1.0 need one
//! of the two built-in stores. They include webhooks, stored output, lock queues and slots. A daemon on another store
//! lists them at startup, in the event `database.limited`.
//!
//! # Errors and cancel safety
//!
//! Expected outcomes, such as a held lock, are enum results; a [`StoreError`] means that the call itself failed. A
//! write that times out, loses its connection or is cancelled by dropping its future may still have committed (see
//! [`StoreError::may_have_committed`]). Writing methods document how they can be repeated. Methods that only read or
//! wait are cancel safe, unless they state otherwise.
//!
//! # Clocks
//!
//! Times in results are by the database's clock. The exception is `valid_until`, which is by this host's monotonic
//! clock.
//!
//! # Limits
//!
//! The store does not ensure that a holder stops before its lock expires; leases and the shim do. Its guarantees also
//! assume that the database keeps its commits, which asynchronous failover and `fsync = off` can violate.
//! [`Restores`] detects and repairs such a loss afterwards.

// These come first, because a macro is visible only in the modules that follow it.
#[macro_use]
mod json_table;
#[macro_use]
mod predicates;

pub(crate) mod activity;
pub(crate) mod alerts;
mod backend;
mod batch;
mod catch_up;
mod checkup;
mod claims;
pub(crate) mod cleanups;
pub(crate) mod cluster_events;
mod compat;
mod connect;
mod contention;
mod copy;
pub(crate) mod daemons;
mod drains;
mod error;
mod extensions;
mod fleet;
mod forced_release;
mod health;
mod history;
mod holders;
mod holds;
mod jobs;
mod locks;
mod manual;
pub(crate) mod members;
mod notices;
mod open;
pub(crate) mod outbox;
#[macro_use]
mod outcomes;
pub(crate) mod output;
mod pages;
pub(crate) mod pause_windows;
mod pool;
mod postgres;
pub(crate) mod problems;
pub(crate) mod pruning;
pub(crate) mod queues;
mod receipts;
mod refusals;
mod registered;
mod reports;
mod requests;
mod restores;
mod results;
mod rows;
#[macro_use]
mod runs;
mod sandbox;
pub(crate) mod schedules;
mod schema;
mod sessions;
mod silences;
mod sqlite;
mod stand_ins;
#[cfg(test)]
pub(crate) mod test_support;
mod time_zones;
mod timeline;
pub(crate) mod waits;
pub(crate) mod watches;

use std::sync::Arc;

pub use catch_up::{CatchUpPlan, FormerSchedule, JobProgress, LateRun, Pause, ProgressQuery, TriggerRange};
pub(crate) use checkup::{ActivityFacts, SchemaFacts, SnapshotHolder, examine_schema};
pub use checkup::{Checkup, DatabaseFacts, PostgresFacts, SqliteFacts};
pub use claims::{BlockedOutcome, Claim, Claimant, Claimed, Taken, WaitingRun, WhenHeld};
#[doc(hidden)]
pub use compat::*;
pub use contention::tally;
pub(crate) use copy::{CopyProgress, copy_from_sqlite};
pub use drains::{DrainRequest, Drained, Drains, HostDrain};
pub use error::{SchemaError, StoreError};
pub(crate) use extensions::Extensions;
pub use fleet::{Fleet, HostHeartbeat, Hosts};
pub use forced_release::{Evicted, Forced, ForcedRelease, ForcedReleaseMode, Forcing};
pub use history::{MissedRow, Pruned, Retention, RunFilter, RunRow};
pub use holds::{CommandHolder, Holds};
pub use jobs::{Disagreement, JobHost, JobRegistration, JobRow, Jobs, PauseRequest, Paused, PausedJob, Resumed};
pub use locks::{
    Acquire, Acquired, Grant, Holder, LockRow, Locks, Loss, PreviousOwner, Released, Renewal, Renewed, WriteBarrier,
};
pub(crate) use manual::StoredStart;
pub use manual::{CancelledStart, ManualRequest, MissedStart, OpenStart, StartedBy, Starts};
pub use notices::{Notices, NotificationLease, NotifiedState, OutcomeSubject, TriggerOutcome};
pub use open::{Location, OpenOptions, open, open_pair};
pub(crate) use open::{PostgresOptions, open_pair_with, open_with};
pub(crate) use pages::PageQuery;
pub(crate) use receipts::{Audit, Receipt};
pub use reports::{
    Attempt, HeldBy, HoldRow, LastSuccess, LockUse, Outage, PauseDetails, RangeAt, Reports, StoredJobState,
};
pub use requests::{Cancel, CancelCause, CancelOutcome, Listener, Notified, OpenCancel, PendingRequests, Requests};
pub use restores::{GapResolver, Restore, RestoreGap, Restored, Restores, TokenCounter};
pub use results::{
    DownstreamJob, Finished, LockAtEnd, LostRun, OverdueRun, Recorded, Recovered, Retried, RunKey, RunResult,
};
pub use runs::Runs;
pub(crate) use runs::backfills::BackfillRun;
pub use sandbox::{Sandbox, Server};
pub use schema::{Migrated, SCHEMA_VERSION, Schema};
pub use silences::{Silence, SilenceAlert, Silences, WatchedJob};
pub(crate) use sqlite::access::check_files as check_sqlite_files;
pub(crate) use sqlite::checkpoint as sqlite_checkpoint;
pub(crate) use time_zones::{HostTzdata, RulesRow, RulesStamp, StoredRules, TimeZones, zone_histories};
pub use timeline::{BriefHolds, LockCount, Timeline, TimelineQuery, Timelines};

pub use crate::trigger::RangeKind;

/// Defines [`Store`] and its blanket implementation from one list of traits.
macro_rules! store_of {
    ($($subject:ident),+ $(,)?) => {
        /// All database operations. Implemented for every type that implements the individual traits.
        pub trait Store: $($subject +)+ std::fmt::Debug {}

        impl<T: $($subject +)+ std::fmt::Debug> Store for T {}
    };
}

store_of!(
    Locks, Forcing, Holds, Runs, Requests, Starts, Notices, Silences, Jobs, Hosts, Drains, Reports, Timelines, Schema,
    Checkup, Restores,
);

/// A store shared between tasks.
pub type SharedStore = Arc<dyn Store>;
