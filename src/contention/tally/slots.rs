//! Combines the slots of a counted lock into one summary.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{HoldInterval, Tally, Window, by_activity, elapsed, has_activity};
use crate::contention::advice::{self, Activity, Suggestion, Usage};
use crate::contention::{BlockedTrigger, Blocker, LockReport, Refusals, RefusedClient};
use crate::lock::split_slot;

/// The report on a lock with all its slots.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LockSummary {
    /// Its shares count the time in which any slot was held, and its holder is the longest current one.
    report: LockReport,
    /// The holds of each slot that was seen, by number. Empty unless a slot above the first was seen.
    pub slots: Vec<(u32, LockReport)>,
    /// The most holders at one time.
    pub peak_holders: usize,
    /// The number of holds that took all slots, and their total time.
    pub exclusive: (usize, Duration),
    pub suggestions: Vec<Suggestion>,
    /// Whether there are no suggestions because a hold that blocked a trigger is in none of the logs.
    pub lacks_logs: bool,
    /// The HTTP clients that were refused the lock, the most often refused first.
    pub refused: Vec<RefusedClient>,
}

impl LockSummary {
    pub(crate) fn refused_requests(&self) -> u64 {
        self.refused.iter().map(|client| client.count).fold(0, u64::saturating_add)
    }
}

impl Deref for LockSummary {
    type Target = LockReport;

    fn deref(&self) -> &LockReport {
        &self.report
    }
}

impl DerefMut for LockSummary {
    fn deref_mut(&mut self) -> &mut LockReport {
        &mut self.report
    }
}

impl Tally {
    /// Like [`Self::reports`], but with one summary for all slots of a lock. `selected` limits it to one lock.
    pub(crate) fn summaries(&self, window: Window, selected: Option<&str>) -> Vec<LockSummary> {
        let mut blocked = self.blocked_triggers(window.to, |at| at >= window.from && at <= window.to);
        let mut locks: BTreeMap<&str, BTreeMap<u32, &str>> = BTreeMap::new();
        for name in self.locks() {
            let (lock, number) = split_slot(name);
            if selected.is_none_or(|selected| selected == lock) {
                locks.entry(lock).or_default().insert(number, name);
            }
        }
        let summaries = locks.into_iter().map(|(lock, slots)| {
            let mut triggers: Vec<_> = slots.values().filter_map(|name| blocked.remove(name)).flatten().collect();
            triggers.sort_by(|a, b| (a.at, &a.run).cmp(&(b.at, &b.run)));
            self.summary(lock, &slots, triggers, window)
        });
        let mut summaries: Vec<_> = summaries.filter(|it| has_activity(it) || !it.refused.is_empty()).collect();
        let blocked = |summary: &LockSummary| (summary.held_off.len(), summary.refused_requests());
        summaries.sort_by(|a, b| blocked(b).cmp(&blocked(a)).then_with(|| by_activity(a, b)));
        advice::reconcile(summaries.iter_mut().flat_map(|summary| &mut summary.suggestions).collect());
        summaries
    }

    fn summary(
        &self,
        lock: &str,
        slots: &BTreeMap<u32, &str>,
        blocked: Vec<BlockedTrigger>,
        window: Window,
    ) -> LockSummary {
        let names: Vec<&str> = slots.values().copied().collect();
        let report = self.report(lock, &names, blocked, window);
        let mut holds: Vec<_> = names.iter().flat_map(|name| self.intervals(name)).collect();
        holds.retain(|hold| hold.from <= window.to && hold.to.is_none_or(|to| to >= window.from));
        let highest = slots.keys().next_back().copied().unwrap_or(1);
        let activity = report.held_off.iter().any(advice::is_skip).then(|| Activity {
            report: &report,
            slots: highest as usize,
            holds: holds.iter().map(usage).collect(),
            sharing: &self.sharing,
            now: window.to,
        });
        let lacks_logs = self.is_from_logs && activity.as_ref().is_some_and(advice::lacks_a_blocker);
        let suggestions = activity.filter(|_| !lacks_logs).map_or_default(|activity| advice::suggest(&activity));
        let slot = |(number, name): (&u32, &&str)| (*number, self.report(name, &[*name], Vec::new(), window));
        let slots = slots.iter().filter(|_| highest > 1).map(slot).collect();
        let exclusive = holds.iter().filter(|hold| self.sharing.is_exclusive_hold(hold.token));
        let time = |hold: &HoldInterval<'_>| elapsed(hold.from.max(window.from), hold.to.unwrap_or(window.to));
        let exclusive = (exclusive.clone().count(), exclusive.map(time).sum());
        let refused = self.refusals.by_client(&names, window.from, |refusals| self.last_holder(refusals));
        LockSummary { report, slots, peak_holders: peak_holders(&holds), exclusive, suggestions, lacks_logs, refused }
    }

    /// Returns the holder at the last refusal, with its job or command if its hold is known.
    fn last_holder(&self, refusals: &Refusals) -> Blocker {
        let record = self.holds.get(&refusals.lock).and_then(|holds| holds.get(&refusals.token));
        Blocker {
            job: record.and_then(|record| record.job.clone()),
            command: record.and_then(|record| record.command.clone()),
            host: record.and_then(|record| record.host.clone()).or_else(|| Some(refusals.holder.clone())),
            ..Blocker::default()
        }
    }
}

fn usage<'a>(hold: &HoldInterval<'a>) -> Usage<'a> {
    let record = hold.record;
    let runs = record.attempts.iter().filter_map(|attempt| attempt.run.as_deref()).collect();
    Usage { job: record.job.as_deref(), runs, token: hold.token, from: hold.from, to: hold.to }
}

/// A hold that ends when another begins does not overlap with it.
fn peak_holders(holds: &[HoldInterval<'_>]) -> usize {
    let mut changes: BTreeMap<DateTime<Utc>, isize> = BTreeMap::new();
    for hold in holds {
        *changes.entry(hold.from).or_default() += 1;
        if let Some(to) = hold.to {
            *changes.entry(to.max(hold.from)).or_default() -= 1;
        }
    }
    let counts = changes.into_values().scan(0, |holders, change| {
        *holders += change;
        Some(holders.unsigned_abs())
    });
    counts.max().map_or(0, |peak| peak.max(1))
}
