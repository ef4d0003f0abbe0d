//! Rule 1: queues are bounded.

use super::Check;
use super::definition::HOUR;
use super::definition::WEEK;
use super::model::Model;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Action, SECOND, parse_time};
use crate::simulation::trace::{Row, clock};

pub const CHECKS: &[Check] = &[steady_state, excess_is_dropped, retries_block, backfills_keep_overlap];

/// By how many runs the length of a bounded queue may exceed its earlier peak by chance.
const FLUCTUATION: usize = 2;

/// If nothing has changed for an hour, no job has many more runs waiting in its last quarter than in its first half.
/// The load changes once more when a backfill's delays have been worked off, which can add the third quarter to that half.
fn steady_state(model: &Model<'_>) {
    let steps = model.scenario.steps.iter().filter(|step| !matches!(step.action, Action::Wait { .. }));
    let changes = model.trace.periods.iter().flat_map(|it| [it.from, it.to]).filter(|at| *at < model.trace.healed);
    let start = parse_time(&model.scenario.start);
    let from = steps.map(|step| start + step.at).chain(changes).fold(start, Time::max);
    let length = model.trace.healed - from;
    if length < HOUR {
        return;
    }
    let last_quarter = from + length * 3 / 4;
    let settled = (end_of_backfill_delays(model) + HOUR / 2).clamp(from + length / 2, last_quarter);
    for (job, target) in model.subjects() {
        let rows = model.rows().filter(|row| row.job == job && row.target == target);
        let rows = Vec::from_iter(rows.filter(|row| !model.is_bounded_only_by_its_deadline(row)));
        let waiting_at = |time| rows.iter().filter(|row| row.created <= time && time < row.waited_until()).count();
        let peak = |from: Time, to: Time| {
            let arrivals = rows.iter().map(|row| row.created).filter(|time| (from..to).contains(time));
            arrivals.chain([from]).map(waiting_at).max().unwrap_or(0)
        };
        let (early, late) = (peak(from, settled), peak(last_quarter, from + length));
        if late > early + FLUCTUATION {
            model.report("queue_grows", format!("{job} {target} had {early} waiting runs, and later {late}"));
        }
    }
}

/// A downstream run for which its job's queue has no room is dropped within a few minutes, and does not wait for its turn.
fn excess_is_dropped(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.kind == "after" && row.reason == "too_many") {
        let (from, to) = (row.inserted, row.inserted + 180 * SECOND);
        if to < row.ended() && model.is_calm(from, to) && model.files(from, row.ended()).count() == 1 {
            model.report("excess_kept", format!("{} waited until {}", row.name(), clock(row.ended())));
        }
    }
}

/// Returns when the last run ended that a backfill can have held up, which it does until an hour after its own last run.
fn end_of_backfill_delays(model: &Model<'_>) -> Time {
    let Some(end) = model.rows().filter(|row| model.is_of_backfill(row)).map(Row::ended).max() else { return 0 };
    model.rows().filter(|row| row.at <= end + HOUR).map(Row::ended).max().unwrap()
}

/// A perishable run does not start while a retry of its job waits.
fn retries_block(model: &Model<'_>) {
    for retry in model.rows().filter(|row| row.kind == "retry" && model.is_for_any_host(row)) {
        // The retry may have been recorded as the end of a run that had been declared lost.
        let passes = |it: &&Row| {
            (&it.job, &it.target) == (&retry.job, &retry.target)
                && it
                    .claimed
                    .is_some_and(|at| retry.created < at && at < retry.waited_until().min(retry.created + WEEK))
                && !model.may_await_requeue(retry, it.waited_until())
                && !model.may_be_held_retry(retry, it.waited_until())
                && model.execution(it).is_some()
                && !model.may_be_offline_run(it)
        };
        for row in model.rows().filter(passes).filter(|row| model.is_perishable(row)) {
            model.report("retry_passed", format!("{} started while {} waited", row.name(), retry.name()));
        }
    }
}

/// A backfill does not save a trigger that its job's own previous run blocks.
fn backfills_keep_overlap(model: &Model<'_>) {
    let is_on_time = |row: &Row| row.kind == "schedule" && row.claimed.is_some_and(|at| at < row.at + SECOND);
    for row in model.rows().filter(|row| row.kind == "schedule" && row.state != "skipped" && row.reason != "paused") {
        let skips = model.always(&row.job, row.at - 60 * SECOND, row.created, |job| {
            matches!(job.text("overlap"), "" | "skip") && job.text("catch_up") != "all"
        });
        let blocks = |it: &&Row| {
            (&it.job, &it.target) == (&row.job, &row.target)
                && it.at < row.at
                && is_on_time(it)
                && model.execution(it).is_some_and(|it| row.created + SECOND < it.end)
        };
        if let Some(earlier) = model.rows().find(blocks).filter(|it| skips && model.is_calm(it.at, row.created)) {
            let text = format!("{} was kept at {} behind {}", row.name(), clock(row.created), earlier.name());
            model.report("overlap_ignored", text);
        }
    }
}
