//! Finds the holder at the start of a wait, for runs whose record names a later one.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::{HoldInterval, Tally, elapsed};
use crate::contention::{Blocker, Holder, LockConflict};
use crate::lock::split_slot;

impl Tally {
    /// Attributes the conflict of each of these runs to the oldest hold at the start of its wait, if one is known.
    pub(crate) fn restore_first_holders(&mut self, runs: &[String]) {
        let mut by_lock = HashMap::new();
        let restored = Vec::from_iter(runs.iter().filter_map(|run| {
            let conflict = self.blocked.get(run)?;
            let lock = split_slot(&conflict.lock).0;
            let slots = by_lock.entry(lock).or_insert_with(|| self.intervals_by_slot(lock));
            let first = slots.iter().filter_map(|holds| held_at(holds, conflict.at)).min_by_key(|hold| hold.from)?;
            let by = blocker(first, conflict.at);
            Some((run.clone(), LockConflict { lock: first.lock.to_owned(), by, ..conflict.clone() }))
        }));
        self.blocked.extend(restored);
    }

    fn intervals_by_slot(&self, lock: &str) -> Vec<Vec<HoldInterval<'_>>> {
        let slots = self.holds.keys().filter(|slot| split_slot(slot).0 == lock);
        slots.map(|slot| self.intervals(slot)).collect()
    }
}

fn held_at<'a>(holds: &[HoldInterval<'a>], at: DateTime<Utc>) -> Option<HoldInterval<'a>> {
    let ended = holds.partition_point(|hold| hold.to.is_some_and(|to| to <= at));
    holds.get(ended).copied().filter(|hold| hold.from <= at)
}

/// The time that was left on the lease is no longer known.
fn blocker(hold: HoldInterval<'_>, at: DateTime<Utc>) -> Blocker {
    let Holder { host, job, command, since, .. } = hold.record.holder(hold.from);
    let begun = hold.record.started().filter(|attempt| attempt.from <= Some(at));
    let run = begun.max_by_key(|attempt| attempt.from).and_then(|attempt| attempt.run.clone());
    Blocker { run, job, command, host, held: Some(elapsed(since, at)), left: None, forced_by: None }
}
