//! Converts rows about runs and lock holds to the [`Fact`]s from which contention reports are built.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::{CommandHolder, HeldBy, HoldRow, LockUse};
use crate::contention::{Blocker, Command, Fact, Hold, HoldEnd, LockConflict, Loss, Tally};
use crate::lock::{FencingToken, split_slot};
use crate::trigger::reason::Summary;
use crate::trigger::{Reason, ReasonCode, RunState, SkipReason};

/// The commands and HTTP clients that held locks.
#[derive(Default)]
struct Commands {
    /// By lock name and acquisition time.
    by_time: HashMap<(String, DateTime<Utc>), CommandHolder>,
    /// For a client that has repeated its acquisition, and so has changed that time.
    by_label: HashMap<String, CommandHolder>,
}

/// Builds contention statistics from database rows. A blocking command is identified if its hold is in `holds`.
pub fn tally(uses: Vec<LockUse>, holds: Vec<HoldRow>) -> Tally {
    let mut tally = Tally::default();
    let commands = index_commands(&holds);
    let overwritten = Vec::from_iter(uses.iter().filter(|row| names_later_holder(row)).map(|row| row.run.to_string()));
    let uses = uses.into_iter().map(|row| with_command(row, &commands));
    uses.flat_map(run_facts).for_each(|fact| tally.add(fact));
    holds.into_iter().flat_map(hold_facts).for_each(|fact| tally.add(fact));
    tally.restore_first_holders(&overwritten);
    tally
}

/// A run that is still blocked at its deadline records the holder of that moment.
fn names_later_holder(row: &LockUse) -> bool {
    let reasons = [ReasonCode::WaitTimedOut, ReasonCode::StartDeadline].map(|reason| Some(reason.as_str()));
    let reached_deadline = row.token.is_none() && reasons.contains(&row.reason.as_deref());
    reached_deadline && row.held.as_ref().is_some_and(|held| held.since > Some(row.created_at))
}

fn run_facts(row: LockUse) -> Vec<Fact> {
    let run = row.run.to_string();
    let mut facts = Vec::new();
    match row.token.map(FencingToken::get) {
        Some(token) => {
            let ended = row.finished_at.filter(|_| row.state.is_final());
            // The loss of a run may be detected long after its lock expired.
            let ended = ended.map(|at| row.expired_at.unwrap_or(at).min(at));
            facts.push(Fact::Held(Hold {
                lock: row.resource.clone(),
                token,
                host: row.host.clone(),
                job: Some(row.job.clone()),
                command: None,
                run: Some(run.clone()),
                from: row.claimed_at,
                end: ended.map(|at| HoldEnd { at, held: None }),
            }));
            if let Some(from) = row.taken_from {
                facts.push(Fact::TakenOver { lock: row.resource.clone(), token, from: from.get() });
            }
            if let Some(why) = &row.reason
                && matches!(Reason::parse(why).summary, Summary::Forced(_))
            {
                facts.push(Fact::TakenAway { lock: row.resource.clone(), token, why: why.clone() });
            }
            if row.state == RunState::Lost {
                facts.push(loss_fact(&row, run.clone(), token));
            }
        }
        None if row.state.is_final() => {
            let reason = row.reason.clone().unwrap_or_else(|| row.state.to_string());
            let at = row.finished_at.unwrap_or(row.created_at);
            facts.push(Fact::Closed { run: run.clone(), at, state: row.state, reason });
        }
        None => {}
    }
    facts.extend(blocked_fact(row, run));
    facts
}

fn loss_fact(row: &LockUse, run: String, token: i64) -> Fact {
    Fact::Lost(Loss {
        lock: row.resource.clone(),
        token,
        run,
        job: row.job.clone(),
        host: row.host.clone(),
        at: row.finished_at.unwrap_or(row.created_at),
        reason: row.reason.clone().unwrap_or_default(),
    })
}

fn blocked_fact(row: LockUse, run: String) -> Option<Fact> {
    let held = row.held?;
    // The run was superseded by a later trigger, not blocked by a lock.
    if row.reason.as_deref() == Some(SkipReason::Superseded.as_str()) && held.since.is_none() {
        return None;
    }
    Some(Fact::HeldOff(LockConflict {
        lock: held.resource.clone().unwrap_or(row.resource),
        run,
        job: row.job,
        scheduled_at: Some(row.scheduled_at),
        at: row.created_at,
        by: blocker(held, row.created_at),
        granted_at: row.claimed_at,
    }))
}

fn blocker(held: HeldBy, at: DateTime<Utc>) -> Blocker {
    Blocker {
        run: held.run.map(|run| run.to_string()),
        job: held.job,
        command: held.holding.map(command),
        forced_by: held.forced_by,
        host: held.host,
        held: held.since.map(|since| (at - since).to_std().unwrap_or_default()),
        left: held.left,
    }
}

fn command(holding: CommandHolder) -> Command {
    Command { user: holding.user, program: holding.command, pid: holding.pid }
}

/// A blocked run may record the lock's own name for a holder in any slot.
fn index_commands(holds: &[HoldRow]) -> Commands {
    let mut commands = Commands::default();
    for (hold, command) in holds.iter().filter_map(|hold| Some((hold, hold.holding.as_ref()?))) {
        let lock = split_slot(&hold.resource).0.to_owned();
        commands.by_time.insert((hold.resource.clone(), hold.acquired_at), command.clone());
        commands.by_time.entry((lock, hold.acquired_at)).or_insert_with(|| command.clone());
        commands.by_label.extend(command.label(&hold.owner).map(|label| (label.to_owned(), command.clone())));
    }
    commands
}

/// Fills in the command that blocked the run, if the blocker was not another run.
fn with_command(mut row: LockUse, commands: &Commands) -> LockUse {
    if let Some(held) = row.held.as_mut().filter(|held| held.run.is_none() && !held.is_waiter()) {
        let key = held.resource.clone().zip(held.since);
        let by_label = || commands.by_label.get(held.host.as_ref()?);
        held.holding = key.and_then(|key| commands.by_time.get(&key).or_else(by_label)).cloned();
    }
    row
}

fn hold_facts(row: HoldRow) -> Vec<Fact> {
    let (lock, token) = (row.resource.clone(), row.token.get());
    let ending = match row.ending.as_deref() {
        Some("expired") => Some(Fact::Expired { lock, token }),
        Some("forced") => Some(Fact::TakenAway { lock, token, why: row.forced.unwrap_or_default() }),
        _ => None,
    };
    let label = row.holding.as_ref().and_then(|holding| holding.label(&row.owner));
    let held = Fact::Held(Hold {
        lock: row.resource,
        token,
        host: Some(label.map_or_else(|| row.owner.describe().into_owned(), str::to_owned)),
        job: None,
        command: row.holding.map(command),
        run: None,
        from: Some(row.acquired_at),
        end: row.ended_at.map(|at| HoldEnd { at, held: None }),
    });
    [held].into_iter().chain(ending).collect()
}
