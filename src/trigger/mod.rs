//! The value types of triggers and runs. This module does no I/O.
//!
//! A [`Trigger`] is one occasion on which a job is due. A *run* is one attempt at a trigger, stored as a row of `runs`.
//! Every host computes the same triggers, and [`rank()`] orders the hosts' claims. The database accepts only one run
//! for each trigger and attempt number.
//!
//! A run moves through these [`RunState`]s:
//!
//! | From | Event | To |
//! |---|---|---|
//! | (new) | Claimed while the lock is free, or retried under the same lock | `claimed` |
//! | (new) | Claimed while the lock is held | `skipped` or `waiting`, depending on `overlap` |
//! | (new) | Queued by catch-up, by the jobs in `after`, or as the rerun of a lost run | `waiting` |
//! | (new) | No host could run it | `missed` |
//! | `waiting` | A host acquires the lock | `claimed` |
//! | `waiting` | It is still blocked when its wait times out, or a newer trigger replaces it | `skipped` |
//! | `waiting` | The job is paused, an edit rules the run out, or no host claims it in time | `missed` |
//! | `claimed` | The job starts | `running` |
//! | `claimed` | The host requeues it without starting it | `waiting` |
//! | `claimed`, `running` | The job exits, times out or cannot start | `succeeded` or `failed` |
//! | `claimed`, `running` | The host dies or its lease ends | `lost` |
//! | `waiting`, `claimed`, `running` | A user cancels it | `cancelled` |
//!
//! A retry or rerun is a new run with the next attempt number. The store enforces the transitions.

mod enclosing;
pub(crate) mod host;
mod id;
mod manual;
pub(crate) mod outcome;
mod rank;
pub(crate) mod reason;
mod signal;
mod state;
pub(crate) mod waiting;

pub(crate) use enclosing::EnclosingRun;
pub use id::{Origin, RunId, RunIdSuffix, Target, Trigger};
pub use manual::{ManualDetails, RerunOf};
pub(crate) use rank::is_standby;
pub(crate) use rank::{claim_delay, rank};
pub(crate) use reason::{Reason, ReasonCode};
pub(crate) use signal::TerminationSignal;
pub use state::{MissedReason, RangeKind, RequestOutcome, RunState, SkipReason, TriggerKind};
pub(crate) use waiting::{Cause, OWED_WAIT, Wait, WaitPolicy};
