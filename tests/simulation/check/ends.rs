//! Rule 1: a wait ends by the facts at its end.

use super::Check;
use super::model::{GRACE, Model, lock_of};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Row, State};

pub const CHECKS: &[Check] = &[owed_runs_wait, deadlines, skips, cancellations, cancellations_of_all];

/// How long a free lock stays reserved for a waiter that has stopped confirming its place, and a moment.
const RESERVATION: Time = 4 * SECOND;

fn owed_runs_wait(model: &Model<'_>) {
    for row in model.rows().filter(|row| matches!(row.state, "skipped" | "missed") && model.is_owed(row)) {
        if !model.may_drop_owed_run(row) && !model.has_run_out_of_hosts(row) {
            let kind = if model.request(row).is_some() && row.attempt == 1 { "manual_rerun" } else { row.kind };
            let waited = (row.ended() - row.created) / SECOND;
            model.report(&format!("owed_{kind}_dropped"), format!("{} after {waited} s", row.name()));
        }
    }
}

/// Unless its lock was in the way, a trigger starts by its deadline. After that, `catch_up` decides on a scheduled one.
fn deadlines(model: &Model<'_>) {
    for row in model.rows().filter(|row| matches!(row.kind, "schedule" | "manual")) {
        let Some(job) = model.stable(&row.job, row.at - GRACE, row.waited_until()) else { continue };
        let is_missed = row.kind == "schedule" && row.state == "missed" && row.reason == "start_deadline";
        // One that has joined a backlog is owed, and waits for a week.
        if is_missed && job.text("catch_up") != "none" && !model.may_drop_owed_run(row) {
            model.report("not_caught_up", format!("{} was not left to catch-up", row.name()));
        }
        let Some((execution, limit)) = model.execution(row).zip(job.duration("start_deadline")) else { continue };
        let was_blocked =
            row.names_holder || model.holders(&row.lock, row.at, execution.start).any(|it| it.id != row.id);
        if execution.start > row.at + job.splay() + limit + SECOND && !was_blocked && model.is_perishable(row) {
            model.report("started_after_deadline", format!("{} started too late", execution.name()));
        }
    }
}

/// A run is skipped only if another run or a holder still blocks it.
fn skips(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.state == "skipped" && !row.is_declined()) {
        let (from, to) = (row.ended() - SECOND, row.ended());
        let is_sibling = |it: &&Row| it.job == row.job && it.id != row.id && it.created <= to;
        let has_cause = match row.reason.as_str() {
            "lock_held" | "wait_timed_out" => is_blocked(model, row),
            // A run that was requeued has no record of its earlier claim.
            "already_waiting" => {
                let mut waiting = model.rows().filter(is_sibling).filter(|it| from <= it.waited_until());
                waiting.any(|it| !is_for_another_host(model, row, it))
            }
            "superseded" => {
                model.ever(&row.job, row.created, to, |job| job.text("overlap") == "replace")
                    && model.rows().filter(is_sibling).any(|it| it.at >= row.at)
            }
            _ => false,
        };
        if !has_cause {
            model.report("skipped_without_blocker", format!("{} had nothing in its way", row.name()));
        }
    }
}

fn is_for_another_host(model: &Model<'_>, row: &Row, other: &Row) -> bool {
    model.always(&row.job, row.created, row.ended(), |job| job.has("same_host"))
        && model.upstream(row).zip(model.upstream(other)).is_some_and(|(own, other)| own.host != other.host)
}

/// Whether the run could not have had its lock when it ended.
fn is_blocked(model: &Model<'_>, row: &Row) -> bool {
    let (from, to) = (row.ended() - SECOND, row.ended());
    // A lock lasts until its holder can record the end, or until it expires.
    let holds = |it: &Row| {
        let is_recorded = it.host.as_ref().is_none_or(|host| model.is_healthy(host, it.ended(), it.ended() + SECOND));
        it.claimed.is_some_and(|at| at <= to) && from <= it.ended() + if is_recorded { 0 } else { 200 * SECOND }
    };
    // A full host claims a trigger to apply `overlap`, and requeues it if it gets a slot. That leaves no record.
    let was_requeued = |it: &Row| {
        row.blocked_by.as_ref() == Some(&it.id)
            && (from..=to).contains(&it.created)
            && model.hosts().any(|host| !model.has_room(host, from, to))
    };
    // A retry keeps the lock during its delay, and then while it waits up to `start_deadline` for a run slot. If its host
    // fails or stops meanwhile or stays full, the next claim overwrites that record.
    let was_delayed = |it: &Row| {
        if it.kind != "retry" || row.blocked_by.as_ref() != Some(&it.id) {
            return false;
        }
        let previous = model.attempts(it).iter().find(|earlier| earlier.attempt + 1 == it.attempt);
        previous.and_then(|earlier| model.execution(earlier)).is_some_and(|process| {
            let faults =
                model.during(&process.host, &[State::Cut, State::Down]) | model.during("", &[State::Suspended]);
            let fault = faults.next(it.inserted);
            let ttl = process.definition.duration("ttl").unwrap_or(180 * SECOND);
            let job = &process.definition;
            let given_up = it.inserted + job.longest_retry_delay(it.attempt) + job.start_deadline();
            let waited_for_slot = job.text("retry_on") != "other_host"
                && (it.inserted..=given_up).contains(&to)
                && !model.has_room(&process.host, to, to);
            let stop = model.during(&process.host, &[State::Stopping]).next(it.inserted);
            let was_given_back = job.text("retry_on") != "other_host"
                && stop <= it.waited_until().min(given_up).min(fault)
                && (it.inserted..=stop).contains(&to);
            waited_for_slot || was_given_back || fault <= it.created && (it.inserted..=fault + ttl).contains(&to)
        })
    };
    let waits = |it: &Row| it.inserted <= to && from <= it.waited_until() && may_have_host(model, it, to);
    let is_exclusive = |it: &Row| model.ever(&it.job, it.created, to, Job::is_exclusive);
    let is_held = model.holders(&row.lock, from, to).next().is_some();
    // An exclusive waiter reserves the free slots until the holders have ended.
    let is_next = |it: &Row| it.waited_until() <= to + RESERVATION || is_held && is_exclusive(it);
    let is_ahead = |it: &Row| it.created <= to && waits(it) && (is_next(it) || !model.is_calm(to, to + GRACE));
    let others = || model.rows().filter(|it| it.id != row.id);
    let is_own =
        |it: &&Row| it.job == row.job && (it.target == row.target || it.target.is_empty() != row.target.is_empty());
    let rivals = Vec::from_iter(others().filter(|it| {
        lock_of(&it.lock) == lock_of(&row.lock) && (holds(it) || was_requeued(it) || was_delayed(it) || is_ahead(it))
    }));
    let name = lock_of(&row.lock).split('@').next().unwrap();
    let since = rivals.iter().map(|it| it.created).fold(from, Time::min);
    let slots = model.files(since, to).map(|files| files.slots.get(name).copied().unwrap_or(1)).min().unwrap();
    others()
        .filter(is_own)
        .any(|it| holds(it) || model.may_be_granted_too_late(it, to) || it.kind == "retry" && waits(it))
        || rivals.len() >= slots as usize
        || !rivals.is_empty() && (is_exclusive(row) || rivals.iter().any(|it| is_exclusive(it)))
        || model.may_wait_for_cleanup(row, from, to)
}

/// Whether a run may be in the way of others. One that is tied to a host is not while that host is down.
fn may_have_host(model: &Model<'_>, row: &Row, at: Time) -> bool {
    let is_down = |host| model.periods(host, State::Down).any(|it| it.from < at - GRACE && at < it.to);
    let may_take = |host| model.ever(&row.job, at, at, |job| model.may_take(job, row, host));
    model.is_for_any_host(row) || model.hosts().any(|host| may_take(host) && !is_down(host))
}

/// A run is cancelled only by an operator, by `overlap = "replace"`, by a shutdown, or because its trigger has run.
fn cancellations(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.state == "cancelled" && !model.was_cancelled(row)) {
        let (from, to) = (row.created, row.ended());
        let has_cause = match row.reason.as_str() {
            "replaced" => model.ever(&row.job, from, to, |job| job.text("overlap") == "replace"),
            "drained" => row.host.as_ref().is_some_and(|host| model.was(host, State::Stopping, from, to)),
            "late_success" => model.attempts(row).iter().any(|it| it.id != row.id && model.execution(it).is_some()),
            _ => false,
        };
        if !has_cause {
            model.report("cancelled_by_nobody", format!("{} has no such cause", row.name()));
        }
    }
}

/// After `cancel --all`, no trigger that was open then starts another process, unless its host had just claimed it.
fn cancellations_of_all(model: &Model<'_>) {
    for (time, job) in &model.trace.emptied {
        let was_open = |attempts: &&Vec<&Row>| {
            attempts.iter().any(|row| row.job == *job && row.created < *time && *time < row.ended())
        };
        for row in model.triggers.iter().filter(was_open).flatten() {
            let is_known = row.host.as_ref().is_some_and(|host| model.is_healthy(host, *time - GRACE, *time + GRACE));
            if is_known && model.execution(row).is_some_and(|it| it.start > time + 3 * SECOND) {
                model.report("started_after_cancel", format!("{} started after `cancel --all`", row.name()));
            }
        }
    }
}
