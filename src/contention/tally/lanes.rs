//! Builds the timeline of each lock: its individual holds and blocked triggers.

use std::collections::{BTreeMap, HashMap, HashSet};

use chrono::{DateTime, Utc};

use super::{HoldRecord, Tally, Window};
use crate::contention::{BlockedTrigger, Holder, Loss};

/// The timeline of one lock in a time window.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lane {
    /// The holds that intersect the window, in order. They do not overlap.
    pub holds: Vec<LaneHold>,
    /// The triggers that were blocked or waiting in the window, oldest first.
    pub held_off: Vec<BlockedTrigger>,
}

/// One hold in a [`Lane`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneHold {
    /// The fencing token.
    pub token: i64,
    /// The holder and the start of the hold.
    pub holder: Holder,
    /// The end of the hold, or `None` while the lock is still held.
    pub to: Option<DateTime<Utc>>,
    /// How it ended.
    pub ended: HoldOutcome,
    /// The expired holder, if this hold was a takeover.
    pub taken_from: Option<PreviousHolder>,
    /// The triggers that it blocked, as indices into [`Lane::held_off`].
    pub held_off: Vec<usize>,
}

impl LaneHold {
    /// Returns whether the hold blocked a trigger, ended abnormally or was a takeover.
    pub fn is_notable(&self) -> bool {
        !self.held_off.is_empty() || self.ended != HoldOutcome::Well || self.taken_from.is_some()
    }
}

/// How a hold ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HoldOutcome {
    /// The lock is still held or was released normally.
    Well,
    /// The lease expired.
    Expired,
    /// Its run was lost for another reason.
    Lost {
        /// The reason code.
        reason: String,
    },
    /// The lock was force-released.
    TakenAway {
        /// Who released it and why. Empty if that is no longer recorded.
        why: String,
    },
}

/// The holder whose expired lock was taken over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreviousHolder {
    /// Its fencing token.
    pub token: i64,
    /// Its host, if known.
    pub host: Option<String>,
}

impl Tally {
    /// Returns the lane of each lock, by name.
    pub fn lanes(&self, window: Window) -> BTreeMap<String, Lane> {
        let mut by_lock = self.blocked_triggers(window.to, |at| at < window.to);
        let lane = |lock: &str| {
            let mut blocked = by_lock.remove(lock).unwrap_or_default();
            blocked.retain(|trigger| trigger.at + trigger.waited >= window.from);
            (lock.to_owned(), self.lane(lock, blocked, window))
        };
        self.locks().map(lane).collect()
    }

    fn lane(&self, lock: &str, blocked: Vec<BlockedTrigger>, window: Window) -> Lane {
        let intervals = self.intervals(lock);
        let records: HashMap<i64, &HoldRecord> = intervals.iter().map(|hold| (hold.token, hold.record)).collect();
        let lost: HashMap<i64, &Loss> = self.losses(lock).map(|loss| (loss.token, loss)).collect();
        let keys = (lock.to_owned(), i64::MIN)..=(lock.to_owned(), i64::MAX);
        let taken_over: HashMap<i64, i64> = self.taken_over.range(keys).map(|((_, by), from)| (*by, *from)).collect();
        let expired: HashSet<i64> = taken_over.values().copied().collect();
        let host_of = |token| records.get(&token).and_then(|record| record.host.clone());
        let mut holds = Vec::new();
        let mut by_run: HashMap<&str, usize> = HashMap::new();
        for hold in intervals.iter().filter(|hold| hold.from < window.to && hold.to.is_none_or(|to| to >= window.from))
        {
            let runs = hold.record.attempts.iter().filter_map(|attempt| attempt.run.as_deref());
            by_run.extend(runs.map(|run| (run, holds.len())));
            holds.push(LaneHold {
                token: hold.token,
                holder: hold.record.holder(hold.from),
                to: hold.to.map(|to| to.max(hold.from)),
                ended: outcome(hold.record, lost.get(&hold.token).copied(), expired.contains(&hold.token)),
                taken_from: taken_over.get(&hold.token).map(|&token| PreviousHolder { token, host: host_of(token) }),
                held_off: Vec::new(),
            });
        }
        for (index, trigger) in blocked.iter().enumerate() {
            let run = trigger.by.run.as_deref();
            if let Some(blocker) = run.map_or_else(|| hold_at(&holds, trigger.at), |run| by_run.get(run).copied()) {
                holds[blocker].held_off.push(index);
            }
        }
        Lane { holds, held_off: blocked }
    }
}

fn outcome(record: &HoldRecord, lost: Option<&Loss>, was_taken_over: bool) -> HoldOutcome {
    match (&record.force_release_reason, lost) {
        (Some(why), _) => HoldOutcome::TakenAway { why: why.clone() },
        _ if record.has_expired || was_taken_over => HoldOutcome::Expired,
        (None, Some(loss)) if loss.is_by_expiry() => HoldOutcome::Expired,
        (None, Some(loss)) => HoldOutcome::Lost { reason: loss.reason.clone() },
        (None, None) => HoldOutcome::Well,
    }
}

/// Returns the index of the hold in effect at `at`. This identifies a blocker that has no run ID.
fn hold_at(holds: &[LaneHold], at: DateTime<Utc>) -> Option<usize> {
    let index = holds.partition_point(|hold| hold.holder.since <= at).checked_sub(1)?;
    holds[index].to.is_none_or(|to| to >= at).then_some(index)
}
