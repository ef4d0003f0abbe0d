//! What must never happen: duplicates, overlap, the wrong host, and runs that the schedule excludes.

use super::Check;
use super::model::{GRACE, Model};
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Execution, Row, State, clock};

pub const CHECKS: &[Check] = &[panics, duplicates, overlap, slots, sharing, hosts, requested, schedule, chains];

fn started<'a>(model: &Model<'a>) -> impl Iterator<Item = (&'a Execution, &'a Row)> {
    let trace = model.trace;
    trace.executions.iter().filter_map(|execution| Some((execution, trace.rows.get(&execution.run)?)))
}

fn pairs<'a>(model: &Model<'a>) -> impl Iterator<Item = (&'a Execution, &'a Execution)> {
    let all = &model.trace.executions;
    all.iter().enumerate().flat_map(|(index, later)| all[..index].iter().map(move |earlier| (earlier, later)))
}

fn panics(model: &Model<'_>) {
    model.trace.panics.iter().for_each(|panic| model.report("panic", panic.clone()));
}

/// A job runs again for a time only on request, as a retry, or as a rerun of a run whose result may be unknown.
fn duplicates(model: &Model<'_>) {
    for (earlier, later) in pairs(model).filter(|(a, b)| a.job == b.job && a.time == b.time) {
        let (Some(first), Some(second)) = (model.trace.rows.get(&earlier.run), model.trace.rows.get(&later.run)) else {
            continue;
        };
        let job = &earlier.definition;
        // Run rules 1 and 2: the further attempts of a host's own copy outlast a change of `run_on`.
        let continue_own_copies = [(first, earlier), (second, later)]
            .iter()
            .all(|(row, process)| row.attempt > 1 && row.target == process.host)
            && model.ever(&first.job, first.at, later.start, |job| job.runs_everywhere());
        let is_per_host = continue_own_copies || job.runs_everywhere() || later.definition.runs_everywhere();
        let is_requested =
            first.origin != second.origin && [first, second].iter().any(|it| model.request(it).is_some());
        let may_rerun = model.ever(&first.job, first.at, later.start, |job| job.text("on_crash") == "rerun");
        let may_retry = model.ever(&first.job, first.at, later.start, |job| job.has("retries"));
        let is_unrecorded = !model.is_healthy(&earlier.host, earlier.start, earlier.end + SECOND);
        let has_timed_out = job.duration("timeout").is_some_and(|timeout| earlier.end - earlier.start >= timeout);
        let has_failed = !earlier.succeeded() || has_timed_out;
        let is_repeated = may_rerun && is_unrecorded || has_failed && (may_rerun || may_retry) || earlier.declined();
        let is_attempt = first.origin == second.origin && first.attempt < second.attempt && is_repeated;
        let is_other_copy = earlier.host != later.host || first.target != second.target && earlier.declined();
        if !(is_per_host && is_other_copy || is_requested || is_attempt) {
            model.report("duplicate", format!("{} repeats {}", later.name(), earlier.name()));
        }
    }
    for attempts in &model.triggers {
        let (first, retries) = (attempts[0], model.retries_used(attempts));
        let losses = attempts.iter().rev().skip(1).filter(|row| row.state == "lost").count() as i64;
        if !model
            .ever(&first.job, first.at, model.now, |job| job.number("max_reruns", 2) >= losses || job.may_run_offline())
        {
            model.report("too_many_reruns", format!("{} was rerun after {losses} losses", first.name()));
        }
        if retries > 0 && !model.ever(&first.job, first.at, model.now, |job| job.number("retries", 0) >= retries) {
            model.report("too_many_retries", format!("{} has {retries} retries", first.name()));
        }
    }
}

fn overlap(model: &Model<'_>) {
    for (earlier, later) in pairs(model) {
        let (a, b) = (&earlier.definition, &later.definition);
        if earlier.lock == later.lock && earlier.token > later.token && later.token > 0 && !b.may_run_offline() {
            model.report("token", format!("{} has a lower token than {}", later.name(), earlier.name()));
        }
        let is_per_host = a.runs_everywhere() && b.runs_everywhere() && earlier.host != later.host;
        let is_both_offline = a.may_run_offline() && b.may_run_offline();
        if later.start >= earlier.end || (a.may_outlive_lease() || b.may_run_offline()) && !is_both_offline {
            continue;
        }
        if earlier.job == later.job && !is_per_host {
            model.report("self_overlap", format!("{} started during {}", later.name(), earlier.name()));
        } else if earlier.lock == later.lock {
            model.report("lock_overlap", format!("{} started during {}", later.name(), earlier.name()));
        }
    }
}

fn slots(model: &Model<'_>) {
    let lock = |execution: &'_ Execution| execution.lock.split("#slot").next().unwrap().to_owned();
    for (execution, row) in started(model) {
        let is_active = |other: &&Execution| other.start <= execution.start && execution.start < other.end;
        let active: Vec<_> = model.trace.executions.iter().filter(is_active).collect();
        let holders = active.iter().filter(|it| lock(it) == lock(execution) && !it.definition.may_outlive_lease());
        let name = execution.definition.text("lock");
        let files = model.files(model.attempts(row)[0].created, execution.start);
        let limit = files.map(|files| files.slots.get(name).copied().unwrap_or(1)).max().unwrap();
        if holders.count() > limit as usize {
            model.report("slots", format!("{} exceeds the {limit} slots of its lock", execution.name()));
        }
        let limit = model.scenario.hosts[&execution.host].get("max_running_jobs").and_then(|limit| limit.as_u64());
        // A daemon does not know the jobs that the shims of its predecessor are still stopping.
        let is_own = |it: &&&Execution| {
            it.host == execution.host && !model.was(&it.host, State::Down, it.start + 1, execution.start)
        };
        if limit.is_some_and(|limit| active.iter().filter(is_own).count() as u64 > limit) {
            model.report("max_running_jobs", format!("{} started on a full host", execution.name()));
        }
    }
}

/// An exclusive run is alone on its lock, and `lock_scope` decides whether each host has its own.
fn sharing(model: &Model<'_>) {
    let lock = |execution: &'_ Execution| execution.lock.split("#slot").next().unwrap().to_owned();
    for (earlier, later) in pairs(model).filter(|(a, b)| lock(a) == lock(b) && b.start < a.end) {
        let (a, b) = (&earlier.definition, &later.definition);
        if (a.is_exclusive() || b.is_exclusive()) && !a.may_outlive_lease() && !b.may_run_offline() {
            model.report("exclusive", format!("{} started during {}", later.name(), earlier.name()));
        }
    }
    for execution in &model.trace.executions {
        let job = &execution.definition;
        if execution.lock.contains('@') != job.has_host_lock() {
            model.report("lock_scope", format!("{} ran under {}", execution.name(), execution.lock));
        }
    }
}

fn hosts(model: &Model<'_>) {
    for (execution, row) in started(model) {
        let (host, job) = (&execution.host, &execution.definition);
        if !model.may_take(job, row, host) {
            model.report("wrong_host", format!("{} may not run there", execution.name()));
        }
        let claimed = row.claimed.unwrap_or(execution.start);
        let is_drained = model.periods(host, State::Drained).any(|drain| drain.from < claimed && claimed < drain.to);
        if is_drained && row.kind != "retry" && !model.may_be_offline_run(row) {
            model.report("drained_host", format!("{} was claimed by a drained host", execution.name()));
        }
    }
}

/// Rule 2: a run keeps its parameters and its scheduled time.
fn requested(model: &Model<'_>) {
    for (execution, row) in started(model) {
        if execution.time != model.time(row) || execution.attempt != row.attempt && execution.token > 0 {
            model.report("wrong_time", format!("{} is recorded as {}", execution.name(), row.name()));
        }
        let job = &execution.definition;
        let day = match model.request(row) {
            Some(request) => request.day.clone(),
            None if job.inherits_day() => {
                let upstream = model.upstream(row).and_then(|upstream| model.execution(upstream));
                match upstream.filter(|it| job.list("after").len() == 1 && it.day.is_some()) {
                    Some(upstream) => upstream.day.clone(),
                    None => continue,
                }
            }
            None => None,
        };
        if job.has("parameters") && execution.day != day.or(Some("0".to_owned())) {
            model.report("parameters", format!("{} has day {:?}", execution.name(), execution.day));
        }
    }
}

fn schedule(model: &Model<'_>) {
    for (execution, row) in started(model).filter(|(_, row)| row.origin == "schedule") {
        let is_due =
            |job: &Job| job.is_enabled() && !job.times(row.at, row.at).is_empty() && !job.is_blacked_out(row.at);
        if execution.start < row.at || !model.ever(&row.job, row.at - SECOND, execution.start, is_due) {
            model.report("not_scheduled", format!("{} started at {}", execution.name(), clock(execution.start)));
        }
    }
}

fn chains(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.kind == "after" && !row.target.is_empty()) {
        let job = model.stable(&row.job, row.at - GRACE, row.created).filter(|job| job.runs_everywhere());
        if job.is_some_and(|job| !model.admits(job, &row.target)) {
            model.report("ineligible_target", format!("{} was queued for {}", row.name(), row.target));
        }
    }
    for (execution, _) in started(model).filter(|(_, row)| row.kind == "after") {
        for upstream in execution.definition.list("after") {
            let is_success = |it: &Execution| {
                it.job == upstream && it.time == execution.time && it.succeeded() && it.end <= execution.start
            };
            if !model.trace.executions.iter().any(is_success) {
                model
                    .report("before_upstream", format!("{} started without a success of {upstream}", execution.name()));
            }
        }
    }
}
