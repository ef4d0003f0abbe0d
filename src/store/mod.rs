//! The shared database, through which hosts coordinate. This is the only module that uses `sqlx`.
//!
//! Daemons never talk to each other: every decision that must be unique is one transaction here. [`Store`] has the
//! operations, in one file for each subject. It uses PostgreSQL for several hosts or SQLite for several daemons on one
//! machine, and `tests/store` runs the same cases against both. Create a store with [`open()`].
//!
//! # From claim to release
//!
//! 1. **Claim.** When a trigger is due, a host calls [`Store::claim`], which inserts the run and acquires the job's
//!    lock. The run's unique key lets only one host succeed. If the lock is held, the run is skipped or waits for
//!    [`Store::take`].
//! 2. **Grant.** The winner receives a [`Grant`]. It contains the *fencing token*, a number higher than that of every
//!    earlier grant, and the time on the host's own clock until which the lock is certain to be valid.
//! 3. **Renewal.** While the job runs, [`lease`](crate::lease) extends the lock with [`Store::renew`]. If renewals
//!    fail, the job is stopped at the *lease deadline*, shortly before the lock can expire.
//! 4. **Release.** [`Store::finish`] records the result and releases the lock. Like a renewal, it must match the owner
//!    and the token, so a delayed call from an earlier holder cannot affect the current one.
//! 5. **Recovery.** If the host dies, its lock expires and [`Store::lose_runs`] on another host marks the run as lost.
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
//! Daemons detect such a loss afterwards, and [`Store::restore`] repairs it.

/// Calls and awaits a method that each database implements. The box keeps the callers' futures small.
macro_rules! on_database {
    ($store:ident.$method:ident($($argument:expr),*)) => {
        match &$store.0 {
            $crate::store::Database::Postgres(db) => futures_util::FutureExt::boxed(db.$method($($argument),*)),
            $crate::store::Database::Sqlite(db) => futures_util::FutureExt::boxed(db.$method($($argument),*)),
        }
        .await
    };
}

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
mod connect;
mod contention;
mod copy;
pub(crate) mod daemons;
mod drains;
mod error;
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

pub use activity::Attribution;
pub use catch_up::{CatchUpPlan, FormerSchedule, JobProgress, LateRun, Pause, ProgressQuery, TriggerRange};
pub use checkup::DatabaseFacts;
pub(crate) use checkup::{ActivityFacts, SchemaFacts, SnapshotHolder, examine_schema};
pub(crate) use checkup::{PostgresFacts, SqliteFacts};
pub use claims::{BlockedOutcome, Claim, Claimant, Claimed, Taken, WaitingRun, WhenHeld};
pub use contention::tally;
pub(crate) use copy::{CopyProgress, copy_from_sqlite};
pub use drains::{DrainRequest, Drained, HostDrain};
pub(crate) use error::UPGRADE_STEPS;
pub use error::{SchemaError, StoreError};
pub(crate) use fleet::Fleet;
pub use fleet::HostHeartbeat;
pub use forced_release::{Evicted, Forced, ForcedRelease, ForcedReleaseMode};
pub use history::{MissedRow, Pruned, Retention, RunFilter, RunRow};
pub use holds::CommandHolder;
pub use jobs::{Disagreement, JobHost, JobRegistration, PauseRequest, Paused, Resumed};
pub(crate) use jobs::{JobRow, PausedJob};
pub(crate) use locks::WriteBarrier;
pub use locks::{Acquire, Acquired, Grant, Holder, LockRow, Loss, PreviousOwner, Released, Renewal, Renewed};
pub(crate) use manual::StartedBy;
pub(crate) use manual::StoredStart;
pub use manual::{CancelledStart, ManualRequest, MissedStart, OpenStart};
pub use notices::{NotificationLease, NotifiedState, OutcomeSubject, TriggerOutcome};
pub use open::{Location, OpenOptions, open};
pub(crate) use open::{PostgresOptions, open_pair, open_with};
pub(crate) use pages::PageQuery;
pub use postgres::Listener;
pub(crate) use receipts::{Audit, Receipt};
pub use reports::{Attempt, LockUse, Outage};
pub(crate) use reports::{HeldBy, HoldRow, LastSuccess, PauseDetails, RangeAt, StoredJobState};
pub use requests::{Cancel, CancelCause, CancelOutcome, Notified, OpenCancel, PendingRequests};
pub(crate) use restores::TokenCounter;
pub use restores::{Restore, RestoreGap, Restored};
pub use results::{DownstreamJob, Finished, LockAtEnd, LostRun, OverdueRun, Recorded, Retried, RunKey, RunResult};
pub use runs::backfills::BackfillRun;
pub(crate) use sandbox::Sandbox;
pub use sandbox::Server;
pub use schema::{Migrated, SCHEMA_VERSION};
pub use silences::{Silence, SilenceAlert, WatchedJob};
pub(crate) use sqlite::access::check_files as check_sqlite_files;
pub(crate) use sqlite::checkpoint as sqlite_checkpoint;
pub(crate) use time_zones::{HostTzdata, RulesRow, RulesStamp, StoredRules, zone_histories};
pub(crate) use timeline::BriefHolds;
pub use timeline::{LockCount, Timeline, TimelineQuery};

pub use crate::trigger::RangeKind;

/// A handle to the database. Its clones share their connections.
#[derive(Clone, Debug)]
pub struct Store(Database);

#[derive(Clone, Debug)]
enum Database {
    Postgres(Arc<postgres::PostgresStore>),
    Sqlite(Arc<sqlite::SqliteStore>),
}
