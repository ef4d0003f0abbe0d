//! Rule 3: a pause closes what waits. A window, a planned pause or a blackout holds some of it instead.

use super::Check;
use super::model::{GRACE, Model};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{Execution, Period, Row, State, clock};

pub const CHECKS: &[Check] = &[paused_runs, held_runs, held_times, blackouts, awaited_runs];

/// Returns the runs that started and that a pause applies to.
fn pausable<'a>(model: &Model<'a>) -> impl Iterator<Item = (&'a Execution, &'a Row)> {
    let started = model.rows().filter_map(|row| Some((model.execution(row)?, row)));
    started.filter(|(_, row)| {
        let is_offline = model.may_be_offline_run(row);
        row.kind != "retry" && !is_offline && !model.overrides_pause(row)
    })
}

/// Whether a window may hold the run until its end.
fn may_be_held(model: &Model<'_>, row: &Row, window: &Period) -> bool {
    match row.kind {
        "after" => model.root(row).at < window.from,
        "catch_up" => true,
        _ => !model.is_perishable(row),
    }
}

/// A pause comes too late for a run that was claimed just before it, unless it was planned.
fn paused_runs(model: &Model<'_>) {
    for (execution, row) in pausable(model) {
        let due = if row.kind == "after" || row.attempt > 1 { row.created } else { row.at };
        let waited_since = match row.kind {
            "catch_up" => row.created,
            // It does not wait before its share of the splay has passed.
            "schedule" => row.created.clamp(due, due + execution.definition.splay()),
            _ => due,
        };
        let claimed = row.claimed.unwrap_or(execution.start);
        for pause in model.periods(&row.job, State::Closed).chain(model.periods(&row.job, State::Held)) {
            let is_held = pause.state == State::Held && may_be_held(model, row, pause);
            let is_planned = model.trace.planned_pauses.iter().any(|it| it.of == row.job && it.from == pause.from);
            let is_in_time = pause.from + SECOND < claimed;
            let has_begun = if is_planned { pause.from <= due } else { pause.from < due && is_in_time };
            let is_new_work = row.attempt == 1 && !(is_held && row.kind == "after");
            if has_begun && due + execution.definition.splay() < pause.to && is_new_work {
                model.report("due_in_pause", format!("{} fell due during a pause", execution.name()));
            } else if is_in_time && (claimed < pause.to || waited_since < pause.from && !is_held) {
                model.report("waited_in_pause", format!("{} waited during a pause", execution.name()));
            }
        }
    }
}

/// A window closes neither a late run nor the rest of a chain. `ends` checks the same for owed runs.
fn held_runs(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.reason == "paused" && matches!(row.kind, "after" | "catch_up")) {
        if !model.may_close_by_pause(row, row.created) {
            model.report("closed_by_window", format!("{} was to run after the window", row.name()));
        }
    }
}

/// A window does not keep an earlier time from catching up.
fn held_times(model: &Model<'_>) {
    for range in model.trace.ranges.iter().filter(|range| range.kind == "missed" && range.reason == "paused") {
        let catches_up = model.always(&range.job, range.to, range.recorded, |job| job.text("catch_up") != "none");
        let splay = model.files(range.to, range.recorded).map(|files| files.jobs[&range.job].splay()).max().unwrap();
        let is_due_in_window = model.was(&range.job, State::Held, range.from, range.from + splay);
        if catches_up && !is_due_in_window && !model.was(&range.job, State::Closed, range.to, range.recorded) {
            model.report("closed_by_window", format!("{}@{} was to catch up", range.job, clock(range.to)));
        }
    }
}

fn blackouts(model: &Model<'_>) {
    for row in model.rows().filter(|row| matches!(row.kind, "catch_up" | "rerun" | "retry")) {
        let is_requested_inside =
            model.request(row).is_some() && model.ever(&row.job, row.at, model.now, |job| job.is_blacked_out(row.at));
        let Some(execution) = model.execution(row).filter(|_| !is_requested_inside) else { continue };
        let is_inside = |time: Time| {
            model.always(&row.job, time - GRACE, time, |job| {
                job.is_blacked_out(time - SECOND) && job.is_blacked_out(time)
            })
        };
        // On a slow link, the claim arrives some time after the host has decided on it.
        let is_decided_inside = |time| is_inside(time) && (model.is_calm(time, time) || is_inside(time - GRACE));
        // A retry that keeps its lock is claimed before its delay.
        let decided = if row.kind == "retry" { Some(execution.start) } else { row.claimed };
        if decided.is_some_and(is_decided_inside) {
            model.report("started_in_blackout", format!("{} was not held", execution.name()));
        }
    }
}

/// `pause --wait` returns once every trigger that was in progress has had its last attempt, and no later.
fn awaited_runs(model: &Model<'_>) {
    for (wait, job) in model.trace.awaited.iter().filter(|(wait, _)| model.is_calm(wait.start - 60 * SECOND, wait.end))
    {
        let began = |row: &&Row| row.claimed.is_some_and(|at| at <= wait.start);
        let triggers = model.triggers.iter().filter(|attempts| attempts[0].job == *job && attempts.iter().any(began));
        let ends = triggers.flatten().filter(|row| row.kind == "retry" || began(row)).map(|row| row.ended());
        let last = ends.fold(wait.start, Time::max);
        if last > wait.end || last + SECOND < wait.end && !model.may_start_in_pause(job, wait.clone()) {
            model.report("pause_wait", format!("{job} was idle at {}, not at {}", clock(last), clock(wait.end)));
        }
    }
}
