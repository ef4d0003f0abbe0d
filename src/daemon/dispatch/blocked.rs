//! Logs runs that a held lock blocks, and follows them until their wait ends.
//!
//! The host that starts a waiting run, or finds that its wait has timed out, logs that itself. A wait can also be ended
//! by a pause, a cancellation or a newer trigger's claim, none of which logs it. Without an event from here, such a run
//! would appear to wait forever in `cronlatch contention --from-log`.

use std::collections::{HashMap, HashSet};

use chrono::{DateTime, SecondsFormat, Utc};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::events::{self, Contention, RunLabel};
use crate::lock::Resource;
use crate::store::{BlockedOutcome, Claim, Holder, RunRow, Runs, StoreError, WaitingRun};
use crate::trigger::{MissedReason, RunId, RunState, SkipReason, Trigger};

/// How many runs one query looks up.
const BATCH: usize = 20;

/// A list of waiting runs of this length may have been truncated.
const LIST_LIMIT: usize = 1_000;

/// The runs that this host has logged as waiting for their lock.
#[derive(Debug, Default)]
pub(crate) struct BlockedRuns(Mutex<HashMap<RunId, BlockedRun>>);

/// The form that an upgrade hands over.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BlockedRunsSnapshot(Vec<(RunId, BlockedRun)>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct BlockedRun {
    trigger: Trigger,
    attempt: u32,
    lock: Resource,
}

impl BlockedRuns {
    pub(crate) fn from_snapshot(BlockedRunsSnapshot(runs): BlockedRunsSnapshot) -> Self {
        Self(Mutex::new(runs.into_iter().collect()))
    }

    pub(crate) fn snapshot(&self) -> BlockedRunsSnapshot {
        BlockedRunsSnapshot(self.0.lock().clone().into_iter().collect())
    }

    pub(super) fn track(&self, claim: &Claim) {
        let (trigger, lock) = (claim.trigger.clone(), claim.claimant.resource.clone());
        self.0.lock().insert(claim.run, BlockedRun { trigger, attempt: claim.attempt, lock });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Looks up the tracked runs that are missing from `waiting`, and logs how their wait ended.
    pub(super) async fn log_ended(&self, store: &dyn Runs, waiting: &[WaitingRun]) -> Result<(), StoreError> {
        if self.is_empty() || waiting.len() >= LIST_LIMIT {
            return Ok(());
        }
        let listed: HashSet<RunId> = waiting.iter().map(|waiting| waiting.run).collect();
        let unlisted: Vec<_> = self.0.lock().keys().filter(|run| !listed.contains(run)).take(BATCH).copied().collect();
        if unlisted.is_empty() {
            return Ok(());
        }
        let rows = store.rows_of(&unlisted).await?;
        for run in unlisted {
            let row = rows.iter().find(|row| row.run == run);
            if row.is_some_and(|row| row.state == RunState::Waiting) {
                continue;
            }
            let blocked = self.0.lock().remove(&run);
            if let (Some(blocked), Some(row)) = (blocked, row) {
                blocked.log_end(row);
            }
        }
        Ok(())
    }
}

impl BlockedRun {
    fn log_end(&self, row: &RunRow) {
        let label =
            RunLabel { trigger: &self.trigger, run: row.run, attempt: self.attempt, lock: &self.lock, token: None };
        let reason = row.reason.as_deref().unwrap_or_default();
        match row.state {
            RunState::Missed if reason == MissedReason::Paused.as_str() => events::run_missed(label, reason),
            // A row with a host was skipped, and logged, by that host.
            RunState::Skipped if reason == SkipReason::Superseded.as_str() && row.host.is_none() => {
                events::run_skipped_after_contention(label, SkipReason::Superseded);
            }
            RunState::Cancelled if row.claimed_at.is_none() => events::run_cancelled_while_waiting(label, reason),
            _ => {}
        }
    }
}

/// Logs that a run found its lock held, and what became of the run.
pub(super) fn log_blocked(label: RunLabel<'_>, holder: Option<&Holder>, outcome: BlockedOutcome) {
    if let Some(holder) = holder {
        let time = |at: DateTime<Utc>| at.to_rfc3339_opts(SecondsFormat::Secs, true);
        let description = match outcome {
            BlockedOutcome::Skipped(reason) => format!("it is skipped ({reason})"),
            BlockedOutcome::Waiting { until } => format!("it waits until {}", time(until)),
            BlockedOutcome::Replacing { until } => {
                format!("it replaces that run, and waits for its end until {}", time(until))
            }
        };
        let Holder { ref owner, run, ref resource, held, remaining, .. } = *holder;
        let contention =
            Contention { holder: owner, holder_run: run, held_lock: resource, held, remaining, became: &description };
        events::lock_contended(label, contention);
    }
    if let BlockedOutcome::Skipped(reason) = outcome {
        let log = if holder.is_some() { events::run_skipped_after_contention } else { events::run_skipped };
        log(label, reason);
    }
}
