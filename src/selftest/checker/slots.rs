//! Checks the limits of counted locks. Each slot has its own lock name in the ledger, so the checks for overlaps and
//! fencing tokens already apply to each slot.

use std::collections::{BTreeMap, HashMap};

use crate::lock::split_slot;
use crate::selftest::ledger::{Entries, Entry};
use crate::selftest::workload::slots_of;

/// Describes each run that had a slot it should not have, or that started while its lock was full or its job running.
pub(super) fn violations(entries: &Entries) -> Vec<String> {
    let last_lines: HashMap<&str, usize> =
        entries.iter().enumerate().map(|(line, it)| (it.run.as_str(), line)).collect();
    let mut alive: BTreeMap<&str, &Entry> = BTreeMap::new();
    let mut violations = Vec::new();
    for (line, entry) in entries.iter().enumerate() {
        if !alive.contains_key(entry.run.as_str()) {
            violations.extend(wrong_slot(entry, entries.slot_of(&entry.run)));
            violations.extend(too_many_holders(entry, &alive));
            alive.insert(&entry.run, entry);
        }
        if last_lines[entry.run.as_str()] == line {
            alive.remove(entry.run.as_str());
        }
    }
    violations
}

/// `reported` is the slot number that the job was given.
fn wrong_slot(entry: &Entry, reported: Option<u32>) -> Option<String> {
    let (lock, slot) = split_slot(&entry.lock);
    let (slots, reported) = (slots_of(lock), reported.unwrap_or(1));
    let problem = if slot > slots {
        format!("lock {lock} allows only {slots} at once")
    } else if reported != slot {
        format!("was told that it had slot {reported}")
    } else {
        return None;
    };
    Some(format!("Run {} held {}, but {problem}.", entry.describe(), entry.lock))
}

fn too_many_holders(entry: &Entry, alive: &BTreeMap<&str, &Entry>) -> Option<String> {
    let lock = split_slot(&entry.lock).0;
    let slots = Some(slots_of(lock) as usize).filter(|slots| *slots > 1)?;
    let holders: Vec<_> = alive.values().filter(|other| split_slot(&other.lock).0 == lock).collect();
    let problem = if holders.len() >= slots {
        let runs: Vec<_> = holders.iter().map(|holder| holder.run.as_str()).collect();
        format!("all {slots} slots of lock {lock} were in use by runs {}", runs.join(", "))
    } else {
        let same_job = holders.iter().find(|other| other.job == entry.job && other.lock != entry.lock)?;
        format!("run {} of the same job was alive in another slot", same_job.run)
    };
    Some(format!("Run {} started while {problem}.", entry.describe()))
}
