//! Logs runs that a held lock blocks, and follows them until their wait ends.
//!
//! Any host may start a waiting run or find that its wait has timed out. A pause, a cancellation or a newer trigger's
//! claim can also end a wait, and none of those logs it. The host that logged a wait therefore logs its end too, so that
//! its log is complete by itself.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::claim::label;
use crate::clock::human;
use crate::daemon::database::Database;
use crate::daemon::holders::holder_name;
use crate::events::{self, Contention, ContentionDetails, LockSettings, LockWait, RunLabel, WaitEnd};
use crate::fleet::HostName;
use crate::job::Job;
use crate::lock::Resource;
use crate::store::{Attempt, BlockedOutcome, Claim, Holder, StoreError};
use crate::trigger::{MissedReason, RunId, RunState, SkipReason, Trigger};

/// How many runs one query looks up.
const BATCH: usize = 500;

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
    /// When it found the lock held.
    since: Option<DateTime<Utc>>,
}

impl BlockedRuns {
    pub(crate) fn from_snapshot(BlockedRunsSnapshot(runs): BlockedRunsSnapshot) -> Self {
        Self(Mutex::new(runs.into_iter().collect()))
    }

    pub(crate) fn snapshot(&self) -> BlockedRunsSnapshot {
        BlockedRunsSnapshot(self.0.lock().clone().into_iter().collect())
    }

    /// Logs that a run found its lock held and what became of it, and follows it if it waits.
    pub(super) async fn log(
        &self,
        db: &Database,
        claim: &Claim,
        job: &Job,
        holder: Option<&Holder>,
        outcome: BlockedOutcome,
    ) {
        // This comes before the lookup, during which the run may start.
        if !matches!(outcome, BlockedOutcome::Skipped(_)) {
            let (trigger, lock) = (claim.trigger.clone(), claim.claimant.resource.clone());
            let since = holder.map(|holder| holder.acquired_at + holder.held);
            self.0.lock().insert(claim.run, BlockedRun { trigger, attempt: claim.attempt, lock, since });
        }
        let Some(holder) = holder else {
            if let BlockedOutcome::Skipped(reason) = outcome {
                events::run_skipped(label(claim), reason);
            }
            return;
        };
        let run = db.with_blockers(&[claim.run]).await.pop();
        let (name, now) =
            (holder_name(run.as_ref().and_then(|run| run.held.as_ref())), holder.acquired_at + holder.held);
        let (became, action) = describe(outcome, run.and_then(|run| run.row.wait_until), now);
        // The run records an exclusive waiter as its blocker. The event names both that and the holder.
        let (lock, has_free_slot) = (&claim.claimant.resource, holder.is_waiter());
        let is_behind_retry = holder.is_waiting_retry();
        let oldest = if has_free_slot { db.oldest_holder(lock).await } else { None };
        let (Holder { owner, run, resource, held, remaining, .. }, holder) =
            oldest.unwrap_or_else(|| (holder.clone(), name.clone()));
        let by = Contention { holder: &owner, holder_run: run, held_lock: &resource, held, remaining, became: &became };
        let behind = match has_free_slot {
            true => Some(name.clone()),
            false if job.lock_limit() > 1 => db.exclusive_waiter(lock, claim.run).await,
            false => None,
        };
        let details = ContentionDetails {
            action,
            holder,
            behind,
            has_free_slot,
            is_behind_retry,
            settings: LockSettings::of(job),
        };
        events::lock_contended(label(claim), by, details);
        if let BlockedOutcome::Skipped(reason) = outcome {
            events::run_skipped_as_announced(label(claim), reason, &name, is_behind_retry);
        }
    }

    /// Stops following a run whose start or end this host logs itself.
    pub(crate) fn forget(&self, run: RunId) {
        self.0.lock().remove(&run);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Whether a tracked run is not among these.
    pub(super) fn has_others_than(&self, listed: &HashSet<RunId>) -> bool {
        self.0.lock().keys().any(|run| !listed.contains(run))
    }

    /// Looks up the tracked runs that are missing from `waiting`, and logs how their wait ended.
    pub(super) async fn log_ended(
        &self,
        db: &Database,
        host: &HostName,
        waiting: &HashSet<RunId>,
    ) -> Result<(), StoreError> {
        let unlisted: Vec<_> = self.0.lock().keys().filter(|run| !waiting.contains(run)).take(BATCH).copied().collect();
        if unlisted.is_empty() {
            return Ok(());
        }
        let rows = db.store.with_blockers(&unlisted).await?;
        for run in unlisted {
            let row = rows.iter().find(|it| it.row.run == run);
            if row.is_some_and(|it| it.row.state == RunState::Waiting) {
                continue;
            }
            let blocked = self.0.lock().remove(&run);
            if let (Some(blocked), Some(row)) = (blocked, row) {
                blocked.log_end(row, host);
            }
        }
        Ok(())
    }
}

impl BlockedRun {
    fn log_end(&self, Attempt { row, created_at, held, .. }: &Attempt, this_host: &HostName) {
        let label =
            RunLabel { trigger: &self.trigger, run: row.run, attempt: self.attempt, lock: &self.lock, token: None };
        let (reason, holder) = (row.reason.as_deref().unwrap_or_default(), holder_name(held.as_ref()));
        let end = match (row.state, row.host.as_deref()) {
            (RunState::Missed, _) if reason == MissedReason::Paused.as_str() => {
                return events::run_missed(label, reason);
            }
            // A row with a host was skipped, and logged, by that host.
            (RunState::Skipped, None) if reason == SkipReason::Superseded.as_str() => {
                return events::run_skipped_after_waiting(label, SkipReason::Superseded, &holder);
            }
            (RunState::Cancelled, _) if row.claimed_at.is_none() => {
                return events::run_cancelled_while_waiting(label, reason);
            }
            (_, Some(host)) if host == this_host.as_str() => return,
            (_, Some(host)) if row.claimed_at.is_some() => WaitEnd::Granted { host },
            (state, _) => WaitEnd::Closed { state, reason },
        };
        let ended_at = row.claimed_at.or(row.finished_at).unwrap_or(*created_at);
        let waited = (ended_at - self.since.unwrap_or(*created_at)).to_std().unwrap_or_default();
        events::lock_wait_ended(label, &LockWait { waited, holder }, ended_at, end);
    }
}

/// Returns the `became` field of `lock.contended`, and what its message says before the lock's name. `stored` is the
/// deadline in the run's row, which the attempt that found the lock held may have moved.
fn describe(outcome: BlockedOutcome, stored: Option<DateTime<Utc>>, now: DateTime<Utc>) -> (String, String) {
    let wait = |until: DateTime<Utc>| {
        let until = stored.unwrap_or(until);
        let limit = (until - now + TimeDelta::milliseconds(500)).num_seconds().max(1).unsigned_abs();
        (until.to_rfc3339_opts(SecondsFormat::Secs, true), human(Duration::from_secs(limit)))
    };
    match outcome {
        BlockedOutcome::Skipped(reason) => {
            let cause = match reason {
                SkipReason::AlreadyWaiting => "an earlier trigger already waits for",
                SkipReason::Superseded => "a later trigger comes first for",
                _ => "it needs",
            };
            (format!("it is skipped ({reason})"), format!("is skipped because {cause}"))
        }
        BlockedOutcome::Waiting { until } => {
            let (until, limit) = wait(until);
            (format!("it waits until {until}"), format!("waits up to {limit} for"))
        }
        BlockedOutcome::Replacing { until } => {
            let (until, limit) = wait(until);
            let became = format!("it replaces that run, and waits for its end until {until}");
            (became, format!("replaces its previous run, and waits up to {limit} for"))
        }
    }
}

#[cfg(test)]
mod tests;
