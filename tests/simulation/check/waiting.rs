//! Rule 1: how long each kind of run waits, and in which order.

use super::Check;
use super::lateness::Subject;
use super::model::{GRACE, Model};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{Row, State, clock};

pub const CHECKS: &[Check] = &[
    owed_runs_are_ordered,
    one_perishable_waits,
    queues,
    starts_after_a_wait,
    backlog,
    backfills,
    retry_delays,
    promptness,
    no_starvation,
];

/// Returns the pairs of runs of one job and target in which the first was created earlier.
fn pairs<'a>(rows: &'a [&'a Row]) -> impl Iterator<Item = (&'a Row, &'a Row)> {
    let all = rows.iter().flat_map(|first| rows.iter().map(move |second| (*first, *second)));
    all.filter(|(a, b)| a.job == b.job && a.target == b.target && (a.created, &a.id) < (b.created, &b.id))
}

fn owed_runs_are_ordered(model: &Model<'_>) {
    let is_free = |row: &&Row| model.is_for_any_host(row);
    let owed =
        model.rows().filter(|row| row.attempt == 1 && row.claimed.is_some() && model.is_owed(row)).filter(is_free);
    for (first, second) in pairs(&owed.collect::<Vec<_>>()) {
        let is_older = first.kind == second.kind && model.time(first) < model.time(second);
        let is_older = is_older && !model.started_before_queueing_of(second, first);
        // A backlog is queued just after a fault, so only a fault during the wait is an excuse.
        if is_older && second.claimed < first.claimed && model.is_calm(first.created + GRACE, first.waited_until()) {
            model.report("owed_order", format!("{} started before {}", second.name(), first.name()));
        }
    }
}

fn one_perishable_waits(model: &Model<'_>) {
    let waited_from = |row: &Row| match row.kind {
        "after" | "catch_up" => row.created,
        // A drained host leaves a request open, and it becomes a run only afterwards.
        "manual" if row.host.as_ref().is_some_and(|host| model.was(host, State::Drained, row.at, row.created)) => {
            row.created
        }
        _ => {
            let splay = model.files(row.at, row.created).map(|files| files.jobs[&row.job].splay()).max();
            row.created.clamp(row.at, row.at + splay.unwrap_or(0))
        }
    };
    let waited = model.rows().filter(|row| row.waited_until() - waited_from(row) > GRACE && model.is_perishable(row));
    for (first, second) in pairs(&waited.collect::<Vec<_>>()).filter(|(a, b)| !model.may_both_wait(a, b)) {
        let from = waited_from(first).max(waited_from(second));
        let has_both = |row: &Row| row.waited_until().min(model.now) - from > GRACE && row.claimed.is_some();
        if has_both(first) && has_both(second) && model.is_calm(waited_from(first).min(from), from + GRACE) {
            model.report("two_waiting", format!("{} and {} waited at {}", first.name(), second.name(), clock(from)));
        }
    }
}

/// Whether one run or another held the lock during all of this time.
fn is_held_throughout(model: &Model<'_>, row: &Row, from: Time, to: Time) -> bool {
    let is_held = |time| model.holders(&row.lock, time, time).next().is_some();
    let has_one_slot = model.files(from, to).all(|files| files.slots.values().all(|slots| *slots == 1));
    has_one_slot
        && is_held(from)
        && model.holders(&row.lock, from, to).all(|it| it.ended() >= to || is_held(it.ended() + SECOND))
}

/// A downstream run that only its lock has held up names the holder, also once it has started.
fn starts_after_a_wait(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.kind == "after" && !row.names_holder && model.execution(row).is_some()) {
        let (from, to) = (row.created, row.waited_until() - SECOND);
        if to - from <= GRACE {
            continue;
        }
        let Some(job) = model.stable(&row.job, row.at, to) else { continue };
        let has_host = model.hosts().any(|host| model.may_take(job, row, host) && model.has_room(host, from, to));
        let is_free_to_start = has_host && model.is_calm(from, to) && !model.was(&row.job, State::Paused, from, to);
        if is_free_to_start && model.is_perishable(row) && is_held_throughout(model, row, from, to) {
            model.report("holder_not_named", format!("{} started after waiting for its lock", row.name()));
        }
    }
}

/// A run that waits for its lock does so for `wait_for`, and its record then names the holder.
fn queues(model: &Model<'_>) {
    for row in model.rows().filter(|row| matches!(row.reason.as_str(), "start_deadline" | "wait_timed_out")) {
        let (from, to) = (row.created, row.ended());
        let Some(job) = model.stable(&row.job, row.at, to).filter(|_| to - from > GRACE) else { continue };
        let has_host = model.hosts().any(|host| model.may_take(job, row, host) && model.has_room(host, from, to));
        if !has_host || !is_held_throughout(model, row, from, to) {
            continue;
        }
        // Rule 8: no setting of the user's excuses this wait.
        let is_missed = row.kind == "after" && matches!(job.text("overlap"), "" | "skip");
        if job.text("overlap") == "wait" && row.kind != "catch_up" && to - from < job.wait_for() - SECOND {
            model.report("wait_for", format!("{} waited only {} s for its lock", row.name(), (to - from) / SECOND));
        } else if !row.names_holder || (row.reason == "start_deadline") != is_missed {
            model.report("holder_not_named", format!("{} waited for its lock", row.name()));
        }
    }
}

fn backlog(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.kind == "schedule" && row.state == "skipped" && row.reason == "lock_held")
    {
        let Some(holder) = row.blocked_by.as_ref().and_then(|id| model.trace.rows.get(id)) else { continue };
        let Some(job) = model.stable(&row.job, holder.at, row.ended()) else { continue };
        let is_open = |it: &&Row| {
            it.job == row.job && it.target == row.target && it.inserted <= row.created && row.created <= it.ended()
        };
        let has_room = (model.rows().filter(is_open).count() as i64) < job.number("catch_up_max_runs", 10);
        if holder.job == row.job
            && holder.target == row.target
            && holder.kind == "catch_up"
            && model.is_owed(holder)
            && has_room
        {
            model.report("backlog_skips", format!("{} was skipped for {}", row.name(), holder.name()));
        }
    }
}

/// A backfill runs only times that were due and repeats no success, and no trigger is skipped because one of its runs holds the lock.
fn backfills(model: &Model<'_>) {
    let backfill_of = |row: &Row| model.request(row).filter(|request| request.is_backfill);
    for row in model.rows() {
        let holder = row.blocked_by.as_ref().and_then(|id| model.trace.rows.get(id));
        let was_skipped = row.kind == "schedule" && row.state == "skipped" && row.reason == "lock_held";
        let is_for_backfill = |holder: &&Row| was_skipped && backfill_of(holder).is_some();
        if let Some(holder) = holder.filter(is_for_backfill).filter(|_| !model.is_blocked_without_backfill(row)) {
            model.report("backfill_skips", format!("{} was skipped for {}", row.name(), holder.name()));
        }
        let Some(request) = backfill_of(row) else { continue };
        let time = model.time(row);
        let was_due = |it: &Subject<'_>| {
            model.ever(it.job, time - SECOND, time + SECOND, |job| !job.times(time, time).is_empty())
        };
        let chain = Subject { model, job: &row.job, target: &row.target }.chain();
        if !chain.iter().any(was_due) && !model.trace.requests.iter().any(|it| it.at == time) {
            model.report("backfill_invents", format!("{} is for {}, which was never due", row.name(), clock(time)));
        }
        let is_same_trigger =
            |it: &&Row| it.job == row.job && it.target == row.target && model.time(it) == model.time(row);
        // A success can be recorded late, with an earlier end, for a run that was declared lost.
        let had_succeeded =
            |it: &&Row| it.state == "succeeded" && it.ended() < request.made && model.is_calm(it.at, request.made);
        if let Some(success) = model.rows().filter(is_same_trigger).find(had_succeeded) {
            model.report("backfill_repeats", format!("{} repeats {}", row.name(), success.name()));
        }
    }
}

/// A retry waits for its delay, less 25% of jitter, also if it moves to another daemon.
fn retry_delays(model: &Model<'_>) {
    for pair in model.triggers.iter().flat_map(|attempts| attempts.windows(2)).filter(|pair| pair[1].kind == "retry") {
        let failed = model.execution(pair[0]).filter(|it| !it.declined());
        let Some((failed, retry)) = failed.zip(model.execution(pair[1])) else { continue };
        let Some(job) = model.stable(&retry.job, pair[0].created - GRACE, retry.start) else { continue };
        let (delay, waited) = (job.duration("retry_delay").unwrap_or(10 * SECOND), retry.start - failed.end);
        if waited < delay * 3 / 4 - SECOND {
            model.report("retried_too_early", format!("{} started after {waited} ms", retry.name()));
        }
    }
}

/// A run does not wait while its lock is free and a host has room. A retry delay takes no room.
fn promptness(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.attempt == 1) {
        let from = if row.kind == "after" { row.created } else { row.at };
        let Some(job) = model.stable(&row.job, from - GRACE, row.waited_until()) else { continue };
        let to = from + job.splay() + GRACE;
        let is_open =
            |it: &Row| it.job == row.job && it.id != row.id && it.inserted <= to && from - SECOND <= it.ended();
        if row.waited_until().min(model.now) > to
            && model.is_calm(from - 60 * SECOND, to)
            && model.holders(&row.lock, from - 4 * SECOND, to).next().is_none()
            && !model.rows().any(is_open)
            && !model.may_wait_for_cleanup(row, from - 4 * SECOND, to)
            && !model.was(&row.job, State::Paused, from, to)
            && model.hosts().any(|host| model.may_take(job, row, host) && model.has_room(host, from, to))
        {
            model.report("late_start", format!("{} waited although nothing was in its way", row.name()));
        }
    }
}

/// No run that arrives later passes an exclusive run that waits for its lock and could start.
fn no_starvation(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.names_holder && row.attempt == 1 && row.kind != "catch_up") {
        let (from, to) = (row.created + GRACE, row.waited_until().min(model.now));
        let Some(job) = model.stable(&row.job, row.created - GRACE, to).filter(|job| job.is_exclusive()) else {
            continue;
        };
        let is_open = |it: &Row| {
            it.job == row.job
                && it.id != row.id
                && it.waited_until() < it.ended()
                && it.created <= to
                && row.created <= it.ended()
        };
        let is_available = |host: &&str| {
            model.may_take(job, row, host)
                && model.is_healthy(host, row.created, to)
                && !model.was(host, State::Drained, row.created - GRACE, to)
        };
        let hosts: Vec<_> = model.hosts().filter(is_available).collect();
        if model.rows().any(is_open) || hosts.is_empty() {
            continue;
        }
        // While its hosts are full, it may be passed only on a lock that has just been free.
        let has_room = hosts.iter().any(|host| model.has_room(host, row.created, to));
        let is_held = |at: Time| model.holders(&row.lock, at, at).any(|it| it.claimed < Some(at - 5 * SECOND));
        let is_later = |it: &&Row| {
            it.kind != "retry"
                && it.inserted > from
                && it.claimed.is_some_and(|at| at < to && (has_room || is_held(at)))
        };
        let is_online = |it: &&Row| model.execution(it).is_some() && !model.may_be_offline_run(it);
        let is_queued = |at: Time| model.is_owed(row) || !row.has_just_timed_out(job, at);
        let is_in_time = |it: &&Row| it.claimed.is_some_and(is_queued) && !model.may_be_held_out_of_queue(row, it);
        for other in model.holders(&row.lock, from, to).filter(is_later).filter(is_online).filter(is_in_time) {
            model.report("starved", format!("{} passed {}", other.name(), row.name()));
        }
    }
}
