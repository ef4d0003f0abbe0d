//! Turns triggers into running jobs: wait for a run slot, claim, execute.
//!
//! Work comes from three sources: `dispatcher` takes scheduled triggers, `manual` takes `cronlatch trigger` requests,
//! and `waiting` takes runs that are queued in the database. They share the later stages: `admission` (a run slot),
//! `claim` (the retry loop) and `executor` (supervision until the run ends). `standby` keeps the hosts of a large fleet
//! from all claiming the same late triggers, and `inheritance` finds the parameters of downstream runs.
//! `host_choice` decides which host claims first, and `held_locks` tells a full host which triggers need no slot.

mod admission;
mod blocked;
mod claim;
mod claim_calls;
mod claim_mutex;
mod dispatcher;
mod executor;
mod held_locks;
mod host_choice;
mod hosted_run;
mod inheritance;
mod manual;
mod pending_results;
mod queue_heads;
mod standby;
mod waiting;

pub(crate) use admission::Admission;
pub(crate) use blocked::{BlockedRuns, BlockedRunsSnapshot};
pub(crate) use claim::Claimer;
pub(crate) use claim_mutex::ClaimMutexes;
pub(crate) use dispatcher::Dispatcher;
pub(crate) use executor::RunExecutor;
pub(crate) use host_choice::HostChoice;
pub(crate) use manual::ManualTriggers;
pub(crate) use pending_results::PendingResults;
pub(crate) use waiting::WaitingRuns;

#[cfg(test)]
mod tests;
