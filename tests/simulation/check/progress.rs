//! What must happen once the faults have ended: every due time, request, retry and downstream run gets its turn.

use super::Check;
use super::model::{GRACE, Model};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Row, State, clock, short};

pub const CHECKS: &[Check] =
    &[due_times, times_across_run_on, times_while_absent, requests, open_runs, further_attempts, downstream];

/// Of a long time without daemons, only this much at each end is examined.
const EDGE: Time = 600 * SECOND;

/// Returns the parts of the scenario in which due times are examined.
fn spans(model: &Model<'_>) -> Vec<(Time, Time)> {
    let mut marks: Vec<_> = model.trace.periods.iter().flat_map(|it| [it.from, it.to]).collect();
    marks.push(model.trace.healed);
    marks.retain(|mark| *mark <= model.trace.healed);
    marks.sort_unstable();
    let parts = |pair: &[Time]| {
        [(pair[0] + 1, pair[1].min(pair[0] + EDGE)), ((pair[1] - EDGE).max(pair[0] + EDGE) + 1, pair[1])]
    };
    marks.windows(2).flat_map(parts).filter(|(from, to)| from <= to).collect()
}

/// Rule 8: a due time has a record if a daemon knew the job by then and the job still exists.
fn due_times(model: &Model<'_>) {
    for (name, (from, to)) in model.jobs().flat_map(|name| spans(model).into_iter().map(move |span| (name, span))) {
        let Some(job) = model.files(from, to).next().map(|files| &files.jobs[name]) else { continue };
        for time in job.times(from, to) {
            let is_due =
                model.always(name, time - 2 * SECOND, time + 2 * SECOND, |it| !it.times(time, time).is_empty());
            let has_kind = |it: &Job| it.runs_everywhere() == job.runs_everywhere();
            let is_due = is_due && model.always(name, time - 2 * SECOND, time + 2 * SECOND, has_kind);
            if !is_due || model.is_switched_off_before_record(name, time) || model.is_recorded_later(name, time) {
                continue;
            }
            for target in targets(model, name, job, time) {
                if !has_record(model, name, target, time) {
                    model.report("no_record", format!("{name}@{} {target} has no record", clock(time)));
                }
            }
        }
    }
}

/// Rule 8: a change of `run_on` only moves a time to other targets, even if no daemon could register it at first.
fn times_across_run_on(model: &Model<'_>) {
    let other_keys = |job: &Job| Vec::from_iter(job.0.clone().into_iter().filter(|(key, _)| key != "run_on"));
    for (name, job) in &model.scenario.files.jobs {
        let changes = model.ever(name, 0, model.now, |it| it.runs_everywhere() != job.runs_everywhere());
        if !changes || !model.always(name, 0, model.now, |it| other_keys(it) == other_keys(job)) {
            continue;
        }
        let times = spans(model).into_iter().flat_map(|(from, to)| job.times(from, to));
        for time in times.skip_while(|time| targets(model, name, job, *time).is_empty()) {
            let is_due =
                model.hosts().any(|host| !model.has_no_copy(name, host, time)) && !model.is_recorded_later(name, time);
            if is_due && !model.hosts().chain([""]).any(|target| has_record(model, name, target, time)) {
                model.report("no_record", format!("{name}@{} has no record for any target", clock(time)));
            }
        }
    }
}

fn has_record(model: &Model<'_>, job: &str, target: &str, time: Time) -> bool {
    let mut ranges = model.trace.ranges.iter().filter(|range| range.job == job && range.target == target);
    model.rows().any(|row| row.job == job && row.at == time && row.target == target && row.origin == "schedule")
        || ranges.any(|range| (range.from..=range.to).contains(&time))
}

/// Rule 8: so do the times of a job that was briefly missing, and an `at` time that passed just before it was loaded.
fn times_while_absent(model: &Model<'_>) {
    let versions = &model.trace.versions;
    for (name, index) in model.jobs().flat_map(|name| (1..versions.len()).map(move |index| (name, index))) {
        let ((added, files), (removed, before)) = (&versions[index], &versions[index - 1]);
        let job = &files.jobs[name];
        let has_returned =
            index > 1 && versions[index - 2].1.jobs[name] == *job && model.is_calm(removed - GRACE, *removed);
        let from = match (has_returned, job.has("at")) {
            (true, _) => *removed,
            (false, true) if versions[..index].iter().all(|(_, files)| files.jobs[name].has("_absent")) => {
                added - 60 * SECOND
            }
            _ => continue,
        };
        let stays = versions[index..].iter().all(|(_, files)| files.jobs[name] == *job);
        if before.jobs[name].has("_absent") && job.is_enabled() && stays && model.is_calm(from, added + GRACE) {
            for time in job.times(from, *added) {
                let has_copy = |host: &&str| model.admits(job, host) && !model.has_no_copy(name, host, added + GRACE);
                let targets = if job.runs_everywhere() { model.hosts().filter(has_copy).collect() } else { vec![""] };
                // A trigger is claimed just before its time, which can be under an earlier `run_on`.
                let is_time = |row: &&Row| row.job == name && row.at == time && row.origin == "schedule";
                let mut claims = model.rows().filter(is_time).filter(|row| row.claimed.is_some_and(|at| at <= from));
                let has_moved = claims.any(|row| row.target.is_empty() == job.runs_everywhere());
                if !has_moved && !targets.iter().all(|target| has_record(model, name, target, time)) {
                    model.report("no_record_while_absent", format!("{name}@{} has no record", clock(time)));
                }
            }
        }
    }
}

/// Returns the targets for which a daemon had registered this definition of the job before this time.
fn targets<'a>(model: &Model<'a>, name: &str, job: &Job, time: Time) -> Vec<&'a str> {
    let has_registered = |host: &&str| {
        model.trace.periods.iter().filter(|it| it.of == *host && matches!(it.state, State::Loaded(_))).any(|it| {
            let registered = it.from + 2 * SECOND;
            let has_fault =
                [State::Cut, State::Degraded, State::Stopping].map(|state| model.was(host, state, it.from, registered));
            let is_forgotten_since = job.runs_everywhere() && model.was(host, State::Forgotten, registered, time);
            registered < time.min(it.to)
                && !is_forgotten_since
                && has_fault == [false; 3]
                && model.stable(name, registered + SECOND, time) == Some(job)
        })
    };
    let mut hosts = model.hosts().filter(has_registered);
    if job.runs_everywhere() {
        return hosts.filter(|host| !model.has_no_copy(name, host, time)).collect();
    }
    Vec::from_iter(hosts.next().map(|_| ""))
}

fn requests(model: &Model<'_>) {
    for request in &model.trace.requests {
        let may_take =
            |job: &Job, host: &str| model.admits(job, host) && request.host.as_ref().is_none_or(|it| it == host);
        if !model.has_no_host(&request.job, may_take) && !model.rows().any(|row| row.origin == request.id) {
            model.report("request_ignored", format!("request {} for {} has no run", short(&request.id), request.job));
        }
    }
}

fn open_runs(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.finished.is_none() && row.created <= model.trace.healed) {
        let may_wait = model.has_no_host(&row.job, |job, host| model.may_take(job, row, host))
            || model.is_held_by_blackout(row, model.now);
        if row.state != "waiting" || !may_wait {
            model.report("stuck", format!("{} has not ended", row.name()));
        }
    }
}

/// A failure with retries left is retried, and a crash or shutdown with reruns left is rerun.
fn further_attempts(model: &Model<'_>) {
    for attempts in &model.triggers {
        let (first, last) = (attempts[0], attempts[attempts.len() - 1]);
        let count = |matches: &dyn Fn(&Row) -> bool| attempts.iter().filter(|row| matches(row)).count() as i64;
        let always =
            |condition: &dyn Fn(&Job) -> bool| model.always(&last.job, first.created - GRACE, last.ended(), condition);
        if last.ended() > model.trace.healed || model.may_end_trigger(attempts) {
            continue;
        }
        if last.state == "failed"
            && let Some(execution) = model.execution(last)
            && always(&|job| !execution.forbids_retry(job))
            && always(&|job| job.number("retries", 0) > model.retries_used(attempts))
        {
            model.report("not_retried", format!("{} has retries left", last.name()));
        }
        if last.reason == "declined" && last.target.is_empty() {
            model.report("not_handed_on", format!("{} was not offered to another host", last.name()));
        }
        // An earlier attempt that succeeded was declared lost, and rerun, before its result arrived.
        let losses = count(&|row| row.state == "lost" || row.state == "succeeded" && row.id != last.id);
        let has_reruns = |job: &Job| job.text("on_crash") == "rerun" && job.number("max_reruns", 2) >= losses;
        if (last.state == "lost" || last.state == "cancelled" && last.reason == "drained") && always(&has_reruns) {
            model.report("not_rerun", format!("{} has reruns left", last.name()));
        }
    }
}

/// Rule 4. A job counts as defined by the cluster if one healthy daemon has it.
fn downstream(model: &Model<'_>) {
    for row in model.rows().filter(|row| row.state == "succeeded" && row.ended() <= model.trace.healed) {
        let (time, ended) = (model.time(row), row.ended());
        let is_for_it = |it: &Row, job: &str| it.job == job && it.target == row.target && model.time(it) == time;
        let has_succeeded =
            |job: &&str| model.rows().any(|it| is_for_it(it, job) && it.state == "succeeded" && it.ended() <= ended);
        for period in model.trace.periods.iter().filter(|it| it.from + GRACE < ended && ended + GRACE < it.to) {
            let State::Loaded(version) = period.state else { continue };
            let host = row.host.as_deref().unwrap_or_default();
            if !model.is_healthy(&period.of, ended, ended + GRACE) || model.was(host, State::Cut, ended, ended + GRACE)
            {
                continue;
            }
            for (name, job) in model.trace.versions[version].1.jobs.iter().filter(|(_, job)| job.is_enabled()) {
                let upstreams = job.list("after");
                if upstreams.contains(&row.job.as_str())
                    && job.runs_everywhere() != row.target.is_empty()
                    && (row.target.is_empty() || model.admits(job, &row.target))
                    && !model.has_excluded_itself(&row.target, name, ended)
                    && upstreams.iter().all(has_succeeded)
                    && !model.rows().any(|it| is_for_it(it, name))
                {
                    model.report("no_downstream", format!("{name} has no record after {}", row.name()));
                }
            }
        }
    }
}
