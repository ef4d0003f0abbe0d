//! Sorts the rows of a timeline query into locks and their slots. Does no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use chrono::{DateTime, Utc};

use super::span::Span;
use crate::contention::{BlockedTrigger, Lane, LaneHold, Window};
use crate::lock::split_slot;
use crate::operator::orphans::Orphans;
use crate::store::{self, BriefHolds, LockCount, LockUse, Timeline};
use crate::trigger::{Reason, ReasonCode, RunState};

/// A lock and all its slots. An ordinary lock has only slot 1.
#[derive(Debug)]
pub struct LockTracks {
    /// The totals of all slots, under the lock's own name.
    pub count: LockCount,
    /// The slots that were used, by number. Their holds refer to the triggers in `blocked`.
    pub slots: BTreeMap<u32, Track>,
    /// Has the lock's blocked triggers, oldest first, and no holds.
    pub blocked: Track,
}

/// The data that is laid out together.
#[derive(Clone, Debug, Default)]
pub struct Track {
    pub lane: Lane,
    pub brief: Vec<BriefHolds>,
    /// By the index of their hold, oldest first. A hold has several if its run was retried.
    pub failures: BTreeMap<usize, Vec<Failure>>,
    /// The indexes of the holds that took all slots of the lock.
    pub exclusive: BTreeSet<usize>,
    /// The index of the open hold, if the daemon of its run is dead.
    pub orphaned: Option<usize>,
}

/// A run that held a lock and did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub kind: FailureKind,
    pub run: String,
    pub at: DateTime<Utc>,
    pub reason: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureKind {
    Failed,
    TimedOut,
    Lost,
}

impl FailureKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::TimedOut => "timed out",
            Self::Lost => "lost",
        }
    }
}

impl Failure {
    fn of(run: &LockUse) -> Option<Self> {
        let kind = match (run.state, run.reason.as_deref().and_then(|reason| Reason::parse(reason).code())) {
            (RunState::Failed, Some(ReasonCode::Timeout)) => FailureKind::TimedOut,
            (RunState::Failed, _) => FailureKind::Failed,
            (RunState::Lost, _) => FailureKind::Lost,
            _ => return None,
        };
        Some(Self { kind, run: run.run.to_string(), at: run.finished_at?, reason: run.reason.clone() })
    }
}

impl Track {
    pub fn failures_of(&self, hold: usize) -> &[Failure] {
        self.failures.get(&hold).map_or(&[], Vec::as_slice)
    }

    /// Returns whether the last attempt of a hold failed.
    pub fn has_failed(&self, hold: usize) -> bool {
        let last_run = self.lane.holds[hold].holder.run.as_ref();
        self.failures_of(hold).iter().any(|failure| Some(&failure.run) == last_run)
    }
}

/// Returns the locks in the order of `timeline.locks`. `exclusive` has the tokens of the holds that took all slots.
pub fn lock_tracks(mut timeline: Timeline, exclusive: &HashSet<i64>, orphans: &Orphans, span: Span) -> Vec<LockTracks> {
    // The tally has to produce one lane per slot, so it is given names that it cannot recognize as slots.
    const OPAQUE: char = '\n';
    let mut failures: HashMap<(String, i64), Vec<Failure>> = HashMap::new();
    for run in &mut timeline.uses {
        if let Some((token, failure)) = run.token.zip(Failure::of(run)) {
            failures.entry((run.resource.clone(), token.get())).or_default().push(failure);
        }
        run.resource.push(OPAQUE);
        run.held.iter_mut().flat_map(|held| &mut held.resource).for_each(|name| name.push(OPAQUE));
    }
    timeline.holds.iter_mut().for_each(|hold| hold.resource.push(OPAQUE));
    let mut lanes =
        store::tally(timeline.uses, timeline.holds).lanes(Window { from: span.from, to: span.to, parts: 1 });
    let orphans: HashSet<String> = orphans.ids().map(|run| run.to_string()).collect();
    let is_orphaned =
        |hold: &LaneHold| hold.to.is_none() && hold.holder.run.as_ref().is_some_and(|run| orphans.contains(run));
    let mut locks: Vec<LockTracks> = Vec::new();
    for count in timeline.locks {
        let lane = lanes.remove(&format!("{}{OPAQUE}", count.lock)).unwrap_or_default();
        let mut track = Track { lane, ..Track::default() };
        track.brief = timeline.brief.extract_if(.., |brief| brief.lock == count.lock).collect();
        track.orphaned = track.lane.holds.iter().rposition(is_orphaned);
        for (index, hold) in track.lane.holds.iter().enumerate() {
            track.exclusive.extend(exclusive.contains(&hold.token).then_some(index));
            if let Some(mut found) = failures.remove(&(count.lock.clone(), hold.token)) {
                found.sort_by_key(|failure| failure.at);
                track.failures.insert(index, found);
            }
        }
        let (name, slot) = split_slot(&count.lock);
        let index = locks.iter().position(|lock| lock.count.lock == name).unwrap_or_else(|| {
            let count = LockCount { lock: name.to_owned(), held_off: 0, held: 0 };
            locks.push(LockTracks { count, slots: BTreeMap::new(), blocked: Track::default() });
            locks.len() - 1
        });
        let lock = &mut locks[index];
        lock.count.held_off += count.held_off;
        lock.count.held += count.held;
        lock.slots.insert(slot, track);
    }
    locks.iter_mut().for_each(LockTracks::gather_blocked);
    locks
}

impl LockTracks {
    /// Moves the blocked triggers from the slots to the lock, and links each to its blocker in whichever slot that is.
    fn gather_blocked(&mut self) {
        // A slot number and an index into that slot's holds.
        type Place = (u32, usize);
        let mut by_run: HashMap<String, Place> = HashMap::new();
        let mut triggers: Vec<(BlockedTrigger, Option<Place>)> = Vec::new();
        for (&slot, Track { lane, .. }) in &mut self.slots {
            let first = triggers.len();
            triggers.extend(lane.held_off.drain(..).map(|trigger| (trigger, None)));
            for (index, hold) in lane.holds.iter_mut().enumerate() {
                hold.held_off.drain(..).for_each(|trigger| triggers[first + trigger].1 = Some((slot, index)));
                by_run.extend(hold.holder.run.clone().map(|run| (run, (slot, index))));
            }
        }
        triggers.sort_by_key(|(trigger, _)| trigger.at);
        let blocked = &mut self.blocked.lane.held_off;
        for (trigger, place) in triggers {
            if let Some((slot, hold)) = place.or_else(|| by_run.get(trigger.by.run.as_ref()?).copied())
                && let Some(track) = self.slots.get_mut(&slot)
            {
                track.lane.holds[hold].held_off.push(blocked.len());
            }
            blocked.push(trigger);
        }
    }
}
