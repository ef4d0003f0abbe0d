//! The invariants. Each failure begins with `invariant NAME:`, which `mutants::races` looks for.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use cronlatch::store::{LockAtEnd, Recorded, RunRow, WaitingRun};
use cronlatch::trigger::{RunId, RunState};

use super::journal::{Entry, Event, Journal};
use super::plan::SLOTS;
use crate::store::database::TestDb;
use crate::store::fixtures::everything;

#[track_caller]
fn require(invariant: &str, holds: bool, evidence: impl Debug) {
    assert!(holds, "invariant {invariant}: {evidence:#?}");
}

/// Checks the queue between two rounds. A crash rerun is exempt: it is owed, and recovery queues it without the job's
/// lock, so a concurrent pause leaves it for the resume to close.
pub fn waiting_runs(journal: &Journal, waiting: &[WaitingRun]) {
    let mut jobs = BTreeSet::new();
    for run in waiting.iter().filter(|run| run.attempt == 1) {
        require("a pause closes waiting runs", !journal.is_paused(run.trigger.job.as_str()), run);
        require("one perishable run waits", jobs.insert(&run.trigger.job), waiting);
    }
}

pub fn answers(journal: &Journal) {
    let entries = journal.entries();
    let mut triggers = BTreeMap::new();
    for entry in entries.iter() {
        if let Event::Created(_, at, _) = entry.event {
            let earlier = triggers.insert((entry.job, at), entry);
            require("no duplicates", earlier.is_none(), (earlier, entry));
        }
        if matches!(entry.event, Event::Created(..) | Event::Granted(_)) {
            require("a pause stops claims", !journal.was_paused(entry.job, entry.sent, entry.answered), entry);
        }
    }
    let lives = lives(&entries);
    lives.values().for_each(Life::check);
    grants(&entries, &lives);
}

fn grants(entries: &[Entry], lives: &BTreeMap<RunId, Life<'_>>) {
    let grants =
        entries.iter().filter_map(|it| if let Event::Granted(key) = &it.event { Some((it, key)) } else { None });
    let grants: Vec<_> = grants.map(|(entry, key)| (entry, key, lives[&key.run].held_until())).collect();
    for (index, (entry, key, _)) in grants.iter().enumerate() {
        let mut sharing = vec![entry];
        for (earlier, earlier_key, held_until) in &grants[..index] {
            let is_concurrent = entry.sent < earlier.answered;
            let is_ordered = earlier_key.token < key.token || is_concurrent && earlier_key.token != key.token;
            require("tokens increase", is_ordered, (earlier, entry));
            if entry.answered < *held_until {
                require(
                    "no overlap",
                    earlier.job != entry.job && earlier_key.resource != key.resource,
                    (earlier, entry),
                );
                sharing.push(earlier);
            }
        }
        sharing.retain(|holder| holder.job.starts_with("shared"));
        require("no more holders than slots", sharing.len() <= SLOTS as usize, &sharing);
    }
}

/// The entries about one run.
#[derive(Debug, Default)]
struct Life<'a>(Vec<&'a Entry>);

fn lives(entries: &[Entry]) -> BTreeMap<RunId, Life<'_>> {
    let mut lives = BTreeMap::<_, Life<'_>>::new();
    for entry in entries {
        if let Some(run) = entry.run() {
            lives.entry(run).or_default().0.push(entry);
        }
        if let Event::Lost { rerun: Some(rerun), .. } = entry.event {
            lives.entry(rerun).or_default();
        }
    }
    lives
}

impl Life<'_> {
    fn count(&self, matches: impl Fn(&Event) -> bool) -> usize {
        self.0.iter().filter(|entry| matches(&entry.event)).count()
    }

    /// The tick until which the run certainly held its lock.
    fn held_until(&self) -> u64 {
        self.0.iter().find(|entry| matches!(entry.event, Event::Shortened(_) | Event::Finished(..))).unwrap().sent
    }

    fn check(&self) {
        let ends_of_waiting = self.count(|it| matches!(it, Event::Granted(_) | Event::Cancelled(_)));
        require("a run is granted or cancelled once", ends_of_waiting <= 1, self);

        let is_cancelled = self.count(|it| matches!(it, Event::CancelRequested(_))) > 0;
        let is_rerun = self.count(|it| matches!(it, Event::Lost { rerun: Some(_), .. })) > 0;
        require("a cancelled run is not rerun", !(is_cancelled && is_rerun), self);

        let grants = self.count(|it| matches!(it, Event::Granted(_)));
        let ends = self.count(|it| matches!(it, Event::Lost { .. } | Event::Finished(_, _, Recorded::Yes, _)));
        require("a run ends once", ends == grants, self);

        let may_expire =
            self.count(|it| matches!(it, Event::Shortened(_))) > self.count(|it| matches!(it, Event::Renewed(_)));
        let releases = self.count(|it| matches!(it, Event::Finished(_, _, Recorded::Yes, LockAtEnd::Released)));
        require("a live lease is kept", may_expire || releases == grants, self);
    }

    fn explains(&self, row: &RunRow) -> bool {
        let answered = self.0.iter().find_map(|entry| match entry.event {
            Event::Finished(_, state, ..) | Event::Created(_, _, state @ RunState::Skipped) => Some(state),
            Event::Cancelled(_) => Some(RunState::Cancelled),
            _ => None,
        });
        match (answered, row.state, row.reason.as_deref()) {
            (Some(state), ..) => state == row.state,
            // No answer names the waiting runs that a pause or a late success closes.
            (None, RunState::Missed, Some("paused")) | (None, RunState::Cancelled, Some("late_success")) => true,
            (None, state, _) => state == RunState::Waiting,
        }
    }
}

/// Checks the tables once every granted run has been finished.
pub async fn tables(db: &TestDb, journal: &Journal) {
    let rows = db.store().history(&everything()).await.unwrap();
    let held = db.sql("SELECT resource FROM distributed_locks WHERE released_at IS NULL").await;
    require("every lock is released", held.is_empty(), &held);

    let entries = journal.entries();
    let lives = lives(&entries);
    for row in &rows {
        let life = lives.get(&row.run);
        require("the history matches the answers", life.is_some_and(|life| life.explains(row)), (row, life));
    }
    let pruned: u64 = entries.iter().map(|entry| if let Event::Pruned(runs) = entry.event { runs } else { 0 }).sum();
    let missing = (lives.len() - rows.len()) as u64;
    require("only pruning removes runs", missing == pruned, (missing, pruned));
}
