//! The history agrees with what the stand-ins saw.

use super::Check;
use super::definition::{DAY, HOUR};
use super::model::{GRACE, Model};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Execution, Range, State, clock};

pub const CHECKS: &[Check] = &[results, known_results, skips_after_outages, ranges, excuses];

/// Whether the daemon lived and kept trying until it could reach the database again.
fn could_record(model: &Model<'_>, execution: &Execution) -> bool {
    let (host, mut reachable) = (&execution.host, execution.end);
    let faults = || model.periods(host, State::Cut).chain(model.periods(host, State::Degraded));
    while let Some(fault) = faults().find(|it| it.from <= reachable + GRACE && reachable < it.to) {
        reachable = fault.to;
    }
    let until = reachable + if reachable == execution.end { SECOND } else { GRACE };
    let halts = [State::Down, State::Stopping, State::Suspended];
    until < model.now && !halts.iter().any(|state| model.was(host, *state, execution.start, until))
}

/// Rule 5: whether the daemon had time to save the result, and a later one on its host to record it.
fn could_save(model: &Model<'_>, execution: &Execution) -> bool {
    let host = &execution.host;
    let halts = [State::Down, State::Stopping, State::Suspended];
    let has_saved = !halts.iter().any(|state| model.was(host, *state, execution.start, execution.end + 2 * SECOND));
    let faults = [State::Cut, State::Degraded, State::Forgotten].into_iter().chain(halts);
    has_saved && !faults.into_iter().any(|state| model.was(host, state, model.now - 2 * GRACE, model.now))
}

fn results(model: &Model<'_>) {
    for execution in model.trace.executions.iter().filter(|it| it.end < model.now - GRACE) {
        let Some(row) = model.trace.rows.get(&execution.run) else {
            model.report("unrecorded_run", format!("{} is not in the history", execution.name()));
            continue;
        };
        let was_stopped = execution.exit_code.is_none() || execution.had_term || row.reason == "lease_not_renewed";
        let is_true = match row.state {
            "succeeded" => {
                execution.succeeded() && row.reason.starts_with("background_killed") == execution.leaves_process
            }
            "failed" => !execution.succeeded() && !execution.declined() || row.reason == "timeout",
            "skipped" => execution.declined() && row.reason == "declined",
            "cancelled" => match row.reason.as_str() {
                "drained" => model.was(&execution.host, State::Stopping, execution.start, execution.end),
                "replaced" => model.ever(&row.job, row.created, execution.end, |job| job.text("overlap") == "replace"),
                _ => model.was_cancelled(row),
            },
            "lost" => {
                was_stopped
                    || !could_record(model, execution) && !could_save(model, execution)
                    || model.was_cancelled(row)
            }
            "claimed" | "running" => execution.end > model.trace.healed,
            _ => false,
        };
        if !is_true || row.host.as_ref() != Some(&execution.host) {
            let text =
                format!("{} ended with {:?}, but is recorded as {}", execution.name(), execution.exit_code, row.name());
            model.report("wrong_result", text);
        }
    }
    for row in model.rows().filter(|row| matches!(row.state, "succeeded" | "failed") && model.execution(row).is_none())
    {
        if !row.reason.starts_with("cannot inherit") {
            model.report("invented_run", format!("{} never started", row.name()));
        }
    }
}

/// Rule 5: after an outage of the database, a result that its daemon knows is not declared lost.
fn known_results(model: &Model<'_>) {
    for execution in model.trace.executions.iter().filter(|it| it.succeeded() && could_record(model, it)) {
        let Some(row) = model.trace.rows.get(&execution.run).filter(|row| row.state == "succeeded") else { continue };
        let faults = model.periods(&execution.host, State::Cut).chain(model.periods(&execution.host, State::Degraded));
        let mut faults =
            faults.filter(|it| execution.start - 60 * SECOND <= it.to && it.from <= execution.end + 300 * SECOND);
        // Other hosts cannot tell a host that is cut off from one that has crashed.
        if faults.any(|it| !it.of.is_empty() && model.hosts().count() > 1 || it.state == State::Degraded) {
            continue;
        }
        let was_rerun = model.attempts(row).iter().any(|it| it.attempt > row.attempt && model.execution(it).is_some());
        let was_reported =
            model.trace.alerts.iter().any(|(_, alert)| alert["id"] == row.id && alert["state"] == "lost");
        if (was_rerun || was_reported) && !execution.definition.may_outlive_lease() {
            model.report("false_loss", format!("{} succeeded, but was declared lost", execution.name()));
        }
    }
}

/// Rule 5: a run that has ended in an outage of the whole database makes no later trigger skip.
fn skips_after_outages(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.kind == "schedule" && row.state == "skipped" && row.reason == "lock_held")
    {
        let Some(job) = model.stable(&row.job, row.at - HOUR, row.created) else { continue };
        let own = || model.trace.executions.iter().filter(|it| it.job == row.job && it.start < row.created);
        let Some(last) = own().max_by_key(|it| it.end).filter(|it| it.succeeded() && it.end < row.at) else { continue };
        let faults = [State::Cut, State::Degraded, State::Down, State::Stopping, State::Suspended];
        let is_near = |from: Time, to: Time| from <= row.created && last.start - 60 * SECOND <= to;
        let near = model.trace.periods.iter().filter(|it| faults.contains(&it.state) && is_near(it.from, it.to));
        let is_one_outage =
            matches!(near.collect::<Vec<_>>()[..], [only] if only.state == State::Cut && only.of.is_empty());
        let others = || model.rows().filter(|it| it.job == row.job && it.id != row.id && it.id != last.run);
        // Anything else that can hold the lock, or reserve it, may have been in the way.
        let is_alone = !job.has("lock") && !job.has("run_on") && others().all(|it| it.kind == "schedule");
        let was_preceded = others().any(|it| last.time < it.at && it.at < row.at && it.state != "skipped");
        if is_one_outage && is_alone && !was_preceded {
            model.report("false_skip", format!("{} was skipped behind {}, which had ended", row.name(), last.name()));
        }
    }
}

/// A range counts the due times in it that have no run.
fn ranges(model: &Model<'_>) {
    for range in model.trace.ranges.iter().filter(|it| it.to - it.from < 3 * HOUR) {
        let Some(job) = model.stable(&range.job, range.from, range.recorded) else { continue };
        let rows =
            || model.rows().filter(|it| it.job == range.job && it.target == range.target && it.origin == "schedule");
        let is_counted =
            |time: &i64| job.is_blacked_out(*time) == (range.kind == "blackout") && !rows().any(|row| row.at == *time);
        let times = job.times(range.from, range.to);
        let count = times.iter().copied().filter(is_counted).count() as u64;
        if count != range.count && !model.may_have_run_offline(job, range.from, range.recorded) {
            let text = format!("{}@{} counts {} times instead of {count}", range.job, clock(range.from), range.count);
            model.report("wrong_count", text);
        }
    }
}

/// A miss is recorded with an excuse only if that applies.
fn excuses(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.state == "missed") {
        if !is_true_excuse(model, &row.job, &row.reason, row.at.min(row.created), row.ended()) {
            model.report("wrong_reason", format!("{} has no such cause", row.name()));
        }
    }
    for Range { job, reason, to, recorded, .. } in model.trace.ranges.iter().filter(|range| range.kind == "missed") {
        if !is_true_excuse(model, job, reason, *to, *recorded) {
            model.report("wrong_reason", format!("{job}@{} was not missed as {reason}", clock(*to)));
        }
    }
}

fn is_true_excuse(model: &Model<'_>, job: &str, reason: &str, time: Time, recorded: Time) -> bool {
    // A time counts only if its schedule was in effect then.
    let has_later_time = |(first, last, job): (Time, Time, &Job)| {
        let from = first.max(time + 1);
        !job.times(from, last.min(recorded).min(from + 2 * DAY) + 2 * SECOND).is_empty()
    };
    match reason {
        "paused" => model.was(job, State::Paused, time, recorded),
        "blackout" => model.ever(job, recorded, recorded, |job| {
            let longest_wait = job.splay() + job.wait_for() + job.start_deadline();
            job.text("catch_up") == "none"
                && job.blackout().is_some_and(|(from, _)| (time..=recorded.min(time + longest_wait)).contains(&from))
        }),
        "superseded" => {
            model.ever(job, time, recorded, |job| matches!(job.text("catch_up"), "" | "latest"))
                && model.definitions(job).any(has_later_time)
        }
        "disabled" => model
            .ever(job, recorded, recorded, |job| !job.is_wanted() && (!job.has("_absent") || recorded - time >= HOUR)),
        _ => !model.is_excused_miss(reason),
    }
}
