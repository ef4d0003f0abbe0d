//! Finds the runs and `cronlatch lock` commands that enclose this process, and detects a wait for one of their locks.
//!
//! An enclosing holder releases its lock only after this process has exited, so such a wait could not succeed. Each
//! holder passes its grant in `CRONLATCH_*` variables. An inner holder overwrites them and `sudo` removes them, so the
//! environments of this process's ancestors are read too. A grant is missed if it is only in an environment that this
//! user may not read, or outside this PID namespace. A cycle of waits between different runs is not detected.
//!
//! A command can get another slot of an enclosing holder's lock, unless it, that holder or an earlier waiter is
//! exclusive.

use std::collections::HashMap;
use std::os::unix::ffi::OsStringExt;
use std::{env, fs, iter};

use crate::lock::{FencingToken, Resource, split_slot};
use crate::store::{Holder, LockRow};
use crate::trigger::{EnclosingRun, RunId};

/// Bounds the walk, because process IDs can be reused while it reads them.
const MAX_ANCESTORS: usize = 256;

/// The `CRONLATCH_*` variables of one process, without that prefix.
type Variables = HashMap<String, String>;

/// What encloses a request for one lock.
#[derive(Debug)]
pub(super) struct Nesting {
    /// The innermost run, whichever lock it holds.
    pub(super) run: Option<EnclosingRun>,
    lock: Resource,
    /// The grants of the slots of `lock`. They can be outdated, or from another database.
    grants: Vec<EnclosingGrant>,
}

#[derive(Debug)]
struct EnclosingGrant {
    slot: String,
    token: FencingToken,
    /// A run that started offline gets another token when the database returns.
    run: Option<RunId>,
    /// The slot is blocked until `on_stop` has finished, even if it has another holder meanwhile.
    is_on_stop: bool,
}

/// The token of each slot that has ever been granted, and whether it is held. Every grant and release changes it.
pub(super) type SlotStates = Vec<(FencingToken, bool)>;

/// Whether a request that was refused waits for an enclosing holder.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SelfWait {
    No,
    /// Enclosing holders have so many slots that the request cannot be granted.
    Certain,
    /// Only enclosing holders have slots. Either the lock admits no further holder, as when one of them or an earlier
    /// waiter is exclusive, or another holder has left since the refusal. It is the former if the same states are found
    /// after the next refusal.
    Likely(SlotStates),
}

impl Nesting {
    pub(super) fn of_this_process(lock: &Resource) -> Self {
        let own = env::vars_os().map(|(name, value)| [name.into_vec(), value.into_vec()].join(&b'='));
        let ancestors = iter::successors(parent_of("self"), |pid| parent_of(pid)).take(MAX_ANCESTORS);
        let inherited = ancestors.filter_map(|pid| fs::read(format!("/proc/{pid}/environ")).ok());
        let inherited = inherited.map(|bytes| variables(bytes.split(|byte| *byte == 0)));
        Self::new(lock, &Vec::from_iter(iter::once(variables(own)).chain(inherited)))
    }

    /// `processes` starts with the innermost one.
    fn new(lock: &Resource, processes: &[Variables]) -> Self {
        let grants = processes.iter().filter_map(EnclosingGrant::of).filter(|grant| is_slot_of(&grant.slot, lock));
        Self { run: processes.iter().find_map(run_of), lock: lock.clone(), grants: grants.collect() }
    }

    /// Whether [`Self::self_wait`] can return anything but `No`.
    pub(super) fn may_hold_the_lock(&self) -> bool {
        !self.grants.is_empty()
    }

    /// `blocker` is the holder that the refusal named, and `rows` are the locks as they were read afterwards. The
    /// request is for one of `slots`, or is [exclusive](crate::lock::EXCLUSIVE).
    pub(super) fn self_wait(&self, slots: u32, blocker: &Holder, rows: &[LockRow]) -> SelfWait {
        let rows = Vec::from_iter(rows.iter().filter(|row| is_slot_of(row.holder.resource.as_str(), &self.lock)));
        let live = Vec::from_iter(rows.iter().filter(|row| row.is_live()).map(|row| &row.holder));
        let enclosing = live.iter().filter(|holder| self.is_enclosing(holder)).count();
        // An owed `on_stop` blocks its slot without holding it.
        let enclosing_slots = enclosing.max(usize::from(self.is_enclosing(blocker)));
        if enclosing_slots >= slots.max(1) as usize {
            SelfWait::Certain
        } else if self.is_enclosing(blocker) && enclosing == live.len() {
            SelfWait::Likely(rows.iter().map(|row| (row.holder.token, row.is_live())).collect())
        } else {
            SelfWait::No
        }
    }

    fn is_enclosing(&self, holder: &Holder) -> bool {
        let mut grants = self.grants.iter().filter(|grant| grant.slot == holder.resource.as_str());
        grants.any(|grant| {
            grant.is_on_stop || grant.token == holder.token || grant.run.is_some() && grant.run == holder.run
        })
    }
}

impl EnclosingGrant {
    /// Returns `None` for a notification command, which has no token and does not keep the run's lock held.
    fn of(variables: &Variables) -> Option<Self> {
        Some(Self {
            slot: variables.get("LOCK")?.clone(),
            token: FencingToken::new(variables.get("FENCING_TOKEN")?.parse().ok()?),
            run: run_of(variables).map(|enclosing| enclosing.run),
            is_on_stop: variables.contains_key("STOP_REASON"),
        })
    }
}

/// A configuration without the lock's `[locks.NAME]` table lets a command name a single slot.
fn is_slot_of(slot: &str, lock: &Resource) -> bool {
    slot == lock.as_str() || split_slot(slot).0 == lock.as_str()
}

fn run_of(variables: &Variables) -> Option<EnclosingRun> {
    EnclosingRun::parse(variables.get("JOB")?, variables.get("RUN_ID")?)
}

/// Selects the variables from entries of the form `NAME=VALUE`.
fn variables(entries: impl Iterator<Item = impl AsRef<[u8]>>) -> Variables {
    let parse = |entry: &[u8]| {
        let (name, value) = str::from_utf8(entry).ok()?.strip_prefix("CRONLATCH_")?.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    };
    entries.filter_map(|entry| parse(entry.as_ref())).collect()
}

/// Takes and returns the name of a directory in `/proc`. The topmost process has the parent 0, which has none.
fn parent_of(process: &str) -> Option<String> {
    // The process's name in this file need not be UTF-8.
    let status = fs::read(format!("/proc/{process}/status")).ok()?;
    String::from_utf8_lossy(&status).lines().find_map(|line| Some(line.strip_prefix("PPid:")?.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::time::Duration;

    use chrono::DateTime;

    use super::*;
    use crate::lock::{EXCLUSIVE, PublicOwner};

    const RUN: &str = "01a2b113-1335-7447-93a7-7fe90df1cae0";

    /// Each text has the variables of one process, without their prefix.
    fn nesting(processes: &[&str]) -> Nesting {
        let process = |text: &&str| variables(text.split(' ').map(|entry| format!("CRONLATCH_{entry}")));
        Nesting::new(&Resource::new("db").unwrap(), &Vec::from_iter(processes.iter().map(process)))
    }

    fn held(slot: &str, token: i64) -> LockRow {
        let holder = Holder {
            resource: Resource::new(slot).unwrap(),
            owner: PublicOwner::of("owner"),
            token: FencingToken::new(token),
            acquired_at: DateTime::UNIX_EPOCH,
            expires_at: DateTime::UNIX_EPOCH,
            held: Duration::ZERO,
            remaining: Duration::from_secs(1),
            run: None,
        };
        LockRow { holder, renewed_at: DateTime::UNIX_EPOCH, released_at: None }
    }

    #[test]
    fn a_wait_is_hopeless_only_if_the_slots_of_other_holders_cannot_satisfy_it() {
        let rows = [held("db", 1), held("db#slot2", 2), held("mail", 3)];
        let wait = |processes: &[&str], slots| nesting(processes).self_wait(slots, &rows[0].holder, &rows);
        let (first, second) = ("LOCK=db FENCING_TOKEN=1", "LOCK=db#slot2 FENCING_TOKEN=2");
        assert_eq!(wait(&[first], 2), SelfWait::No);
        assert_eq!(wait(&[second], 2), SelfWait::No);
        assert_eq!(wait(&[second], EXCLUSIVE), SelfWait::Certain);
        assert_eq!(wait(&[second, first], 2), SelfWait::Certain);
        assert_eq!(wait(&[first, first], 2), SelfWait::No, "two ancestors with one grant");
        assert_matches!(wait(&[second, first], 3), SelfWait::Likely(states) if states.len() == 2);
        assert_eq!(wait(&["LOCK=db FENCING_TOKEN=9"], 1), SelfWait::No, "an earlier grant");
        assert_eq!(wait(&["LOCK=mail FENCING_TOKEN=1"], 1), SelfWait::No, "another database");
    }

    #[test]
    fn a_grant_is_recognized_after_its_token_has_changed() {
        let mut row = held("db", 7);
        row.holder.run = Some(RunId::from_uuid(RUN.parse().unwrap()));
        let rows = [row];
        let wait = |process: &str, rows: &[LockRow]| nesting(&[process]).self_wait(1, &held("db", 7).holder, rows);
        assert_eq!(wait(&format!("LOCK=db FENCING_TOKEN=-5 JOB=a RUN_ID={RUN}"), &rows), SelfWait::Certain);
        assert_eq!(wait("LOCK=db FENCING_TOKEN=1 STOP_REASON=lost", &rows), SelfWait::Certain);
        assert_eq!(wait("LOCK=db FENCING_TOKEN=1 STOP_REASON=lost", &[]), SelfWait::Certain);
        assert_eq!(wait(&format!("LOCK=db JOB=a RUN_ID={RUN}"), &rows), SelfWait::No, "a notification");
    }

    #[test]
    fn the_innermost_valid_run_is_named() {
        let (inner, outer) = (format!("JOB=inner RUN_ID={RUN}"), format!("JOB=outer RUN_ID={RUN}"));
        let run = nesting(&["JOB=a RUN_ID=junk", &format!("JOB=\x1b[2J RUN_ID={RUN}"), &inner, &outer]).run;
        assert_eq!(run, EnclosingRun::parse("inner", RUN));
    }
}
