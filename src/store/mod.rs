//! Floor 3: the shared tables, and the only user of `sqlx`.
//!
//! A narrow port, one trait per subject ([`Locks`], [`Forcing`], [`Holds`], [`Runs`], [`Requests`], [`Starts`], [`Notices`], [`Silences`], [`Jobs`], [`Hosts`], [`Drains`],
//! [`Reports`], [`Timelines`], [`Schema`], [`Checkup`], [`Restores`]), and two
//! adapters with the same behaviour: PostgreSQL for several hosts, SQLite for several daemons on
//! one machine. One conformance suite (`tests/store`) runs every case against both.
//!
//! What it does *not* guarantee: that a holder stops in time (floor 4 and 5), and anything at all
//! once the database forgets commits (asynchronous failover, `synchronous_commit = off`).
//!
//! Instants in answers are the database's, except `valid_until`, which is this host's and never
//! later than the row's expiry.

mod catch_up;
mod checkup;
mod claims;
mod connect;
mod connections;
mod drains;
mod endings;
mod error;
mod facts;
mod fleet;
mod forcing;
mod history;
mod holds;
mod jobs;
mod locks;
mod notices;
mod open;
mod postgres;
mod receipts;
mod reports;
mod requests;
mod restores;
mod runs;
mod sandbox;
mod schema;
mod silences;
mod sqlite;
mod starts;
mod time_zones;
mod timeline;

use std::sync::Arc;

pub use catch_up::{CatchUpPlan, FormerSchedule, JobProgress, LateRun, Pause, ProgressQuery, TriggerRange};
pub use checkup::{Checkup, Examined, PostgresFacts, SqliteFacts};
pub use claims::{Became, Claim, Claimant, Claimed, Taken, WaitingRun, WhenHeld};
pub use drains::{Drained, Draining, Drains, HostDrain};
pub use endings::{Ending, Finished, Follower, LockAtEnd, LostRun, OverdueRun, Recorded, Recovered, Retried, RunKey};
pub use error::{SchemaError, StoreError};
pub use facts::tally;
pub use fleet::{Fleet, HostBeat, Hosts};
pub use forcing::{Evicted, Forced, ForcedRelease, Forcing, Freed};
pub use history::{MissedRow, Pruned, Retention, RunFilter, RunRow};
pub use holds::{Holding, Holds};
pub use jobs::{Disagreement, JobHost, JobRow, JobSeen, Jobs, Paused, PausedJob, Pausing, Resumed};
pub use locks::{
    Acquire, Acquired, BetweenWrites, Grant, Holder, LockRow, Locks, Loss, PreviousOwner, Released, Renewal, Renewed,
};
pub use notices::{EndOf, Notices, Standing, Telling, Told};
pub use open::{Location, OpenOptions, open, open_pair};
pub(crate) use receipts::{Audit, Receipt};
pub use reports::{Attempt, HeldBy, HoldRow, JobStanding, LastSuccess, LockUse, Outage, PauseTold, RangeAt, Reports};
pub use requests::{Asked, AskedFor, Cancel, CancelAsked, Listener, Notified, OpenCancel, Requests};
pub use restores::{Counter, Judge, Restore, Restored, Restores, Unknown};
pub use runs::Runs;
pub use sandbox::{Sandbox, Server};
pub use schema::{Migrated, SCHEMA_VERSION, Schema};
pub use silences::{Due, Silence, Silences, Watched};
pub(crate) use sqlite::access::check_files as check_sqlite_files;
pub use starts::{CancelledStart, MissedStart, OpenStart, StartWish, StartedBy, Starts};
pub(crate) use time_zones::{HostTzdata, RulesRow, RulesStamp, StoredRules, TimeZones, zone_histories};
pub use timeline::{BriefHolds, LockCount, Timeline, TimelineQuery, Timelines};

pub use crate::trigger::RangeKind;

/// Makes [`Store`] of the ports: whatever has all of them is one.
macro_rules! store_of {
    ($($port:ident),+ $(,)?) => {
        /// Everything that the shared tables can do.
        pub trait Store: $($port +)+ std::fmt::Debug {}

        impl<T: $($port +)+ std::fmt::Debug> Store for T {}
    };
}

store_of!(
    Locks, Forcing, Holds, Runs, Requests, Starts, Notices, Silences, Jobs, Hosts, Drains, Reports, Timelines, Schema,
    Checkup, Restores,
);

/// A store that tasks share.
pub type SharedStore = Arc<dyn Store>;
