//! `on_stop`: a stopped run's external work ends before its lock is granted again, and a failure to end it is reported.
//!
//! The work of a run that was stopped or lost continues until an `on_stop` succeeds: on any host or, with
//! `on_stop_local`,
//! on the run's own.

use std::collections::BTreeSet;

use super::Check;
use super::model::{GRACE, Model, lock_of};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND};
use crate::simulation::trace::{Execution, NEVER, OnStop, Row, State, clock, short};

pub const CHECKS: &[Check] = &[overlap, under_the_lock, context, foreign_hosts, needless, retries, alerts, status];

/// What must happen once the faults have ended.
pub const PROGRESS: &[Check] = &[completion];

const LONGEST_RETRY_DELAY: Time = 60 * SECOND;

impl OnStop {
    fn name(&self) -> String {
        format!("the on_stop on {} at {} for {}", self.host, clock(self.process.start), self.process.name())
    }

    pub fn succeeded(&self) -> bool {
        self.process.exit_code == Some(0)
    }

    pub fn is_foreign(&self) -> bool {
        self.host != self.process.host
    }
}

impl<'a> Model<'a> {
    pub fn stops(&self, run: &str) -> impl Iterator<Item = &'a OnStop> {
        self.trace.stops.iter().filter(move |stop| stop.process.run == run)
    }

    /// Returns the runs that left external work.
    fn stopped(&self) -> impl Iterator<Item = &'a Execution> + use<'a> {
        self.trace.executions.iter().filter(|it| it.definition.has("on_stop") && it.was_stopped())
    }

    /// Returns when the operator cleared the run's cleanup, or one of these `on_stop` commands first succeeded.
    pub fn cleaned_at(&self, run: &str, counts: impl Fn(&OnStop) -> bool) -> Time {
        let clears = self.trace.clears.iter().filter(|(_, of)| of == run).map(|(time, _)| *time);
        let successes = self.stops(run).filter(|stop| stop.succeeded() && counts(stop)).map(|stop| stop.process.end);
        clears.chain(successes).min().unwrap_or(NEVER)
    }

    /// Whether the database may have had an owed cleanup of the run's job or lock during this time.
    pub fn may_wait_for_cleanup(&self, row: &Row, from: Time, to: Time) -> bool {
        let is_related = |it: &&Row| it.job == row.job || lock_of(&it.lock) == lock_of(&row.lock);
        self.rows().filter(is_related).any(|it| self.may_be_owed(it, from, to))
    }

    /// A host that cannot record the end of a cleanup leaves it owed, even if its work has ended or never began.
    fn may_be_owed(&self, row: &Row, from: Time, to: Time) -> bool {
        let (Some(host), Some(claimed)) = (&row.host, row.claimed) else { return false };
        let last = self.stops(&row.id).last();
        let is_done = |stop: &&OnStop| {
            stop.succeeded() && !stop.is_foreign() && self.is_healthy(host, stop.process.end, stop.process.end + SECOND)
        };
        let done = match last {
            Some(_) => last.filter(is_done).map_or(NEVER, |stop| stop.process.end),
            None if self.is_healthy(host, claimed, row.ended()) => row.ended(),
            // The run counts as lost until its host can record the success.
            None if row.state == "succeeded" => self.connected(host).next(row.ended()),
            None => NEVER,
        };
        let cleared = self.trace.clears.iter().find(|(_, of)| *of == row.id).map_or(NEVER, |(time, _)| *time);
        let end = cleared.min(done).max(last.map_or(0, |stop| stop.process.end));
        // A retry on the same host keeps the definition of the attempt before it.
        let has_on_stop = self.execution(row).is_some_and(|it| it.definition.has("on_stop"))
            || self.ever(&row.job, claimed, claimed, |job| job.has("on_stop"));
        claimed <= to && from <= end && has_on_stop
    }
}

/// Whether two runs must not be active at the same time.
fn excludes(earlier: &Execution, later: &Execution) -> bool {
    let (a, b) = (&earlier.definition, &later.definition);
    let is_per_host = a.runs_everywhere() && b.runs_everywhere() && earlier.host != later.host;
    let is_exclusive = (a.is_exclusive() || b.is_exclusive()) && lock_of(&earlier.lock) == lock_of(&later.lock);
    earlier.run != later.run
        && (earlier.lock == later.lock || earlier.job == later.job && !is_per_host || is_exclusive)
        && !a.may_outlive_lease()
        && !b.may_run_offline()
}

/// No run starts before an `on_stop` has succeeded. If only another host's has, the run's own host must be absent
/// and the work must not be local.
fn overlap(model: &Model<'_>) {
    for earlier in model.stopped() {
        let anywhere = model.cleaned_at(&earlier.run, |_| true);
        let at_home = model.cleaned_at(&earlier.run, |stop| !stop.is_foreign());
        let is_later = |it: &&Execution| (earlier.start..at_home).contains(&it.start) && excludes(earlier, it);
        for later in model.trace.executions.iter().filter(is_later) {
            // A retry has its lock from the first attempt on.
            let granted = model.trace.executions.iter().find(|it| it.lock == later.lock && it.token == later.token);
            let claimed = granted.and_then(|it| model.trace.rows.get(&it.run)?.claimed).unwrap_or(later.start);
            let is_absent = later.host != earlier.host
                && !model.is_healthy(&earlier.host, claimed, later.start)
                && (earlier.definition.has_host_lock() || !earlier.definition.has("on_stop_local"));
            if later.start < anywhere && !(earlier.definition.has_host_lock() && is_absent) {
                model.report("work_overlap", format!("{} started during the work of {}", later.name(), earlier.name()));
            } else if !is_absent {
                let text = format!("{} started before the own host had cleaned up {}", later.name(), earlier.name());
                model.report("local_work_overlap", text);
            }
        }
    }
}

/// An `on_stop` runs after its job's processes. Only the own host's owed one may meet another holder of the lock.
fn under_the_lock(model: &Model<'_>) {
    for stop in &model.trace.stops {
        let OnStop { process, is_owed, .. } = stop;
        // Another host cleans up only under the lock, so the lock had expired by then.
        if !is_owed && model.stops(&process.run).any(|other| other.is_foreign() && other.process.start < process.end) {
            model.report("on_stop_outlives_lock", format!("{} ended after its lock had expired", stop.name()));
        }
        for other in model.trace.executions.iter().filter(|it| it.start < process.end && process.start < it.end) {
            if other.run == process.run {
                model.report("on_stop_during_its_run", format!("{} did not wait for the job", stop.name()));
            } else if other.lock == process.lock
                && excludes(process, other)
                && (!is_owed || stop.is_foreign())
                && !model.may_have_outlived_lease(other, process.start)
            {
                model.report("on_stop_without_lock", format!("{} ran during {}", stop.name(), other.name()));
            }
        }
    }
}

/// An `on_stop` gets the variables of the stopped run, the host that executes it, and a true reason.
fn context(model: &Model<'_>) {
    let variables = |it: &Execution| (it.job.clone(), it.time, it.attempt, it.host.clone(), it.day.clone());
    for stop in &model.trace.stops {
        let Some(run) = model.trace.executions.iter().find(|it| it.run == stop.process.run) else { continue };
        // An offline run gets its token when it is recorded.
        let has_grant =
            (&run.lock, run.token) == (&stop.process.lock, stop.process.token) || run.definition.may_run_offline();
        if variables(run) != variables(&stop.process) || !has_grant || stop.named_host != stop.host {
            model.report("on_stop_variables", format!("{} got {stop:?}", stop.name()));
        }
        let (job, was) = (&run.definition, |state| model.was(&run.host, state, run.start, run.end));
        let is_cancelled = model.trace.cancelled.contains(&run.run);
        let is_true = match stop.reason.as_str() {
            "timeout" => job.duration("timeout").is_some_and(|timeout| run.end - run.start >= timeout),
            "cancelled" => is_cancelled,
            "replaced" => model.ever(&run.job, run.start, run.end, |job| job.text("overlap") == "replace"),
            "shutdown" => was(State::Stopping),
            "lease_lost" => is_cancelled || !model.is_healthy(&run.host, run.start, run.end),
            "daemon_lost" => was(State::Down),
            "lost" => stop.is_owed,
            _ => false,
        };
        if !is_true {
            model.report("on_stop_reason", format!("{} got the reason {}", stop.name(), stop.reason));
        }
    }
}

/// Another host cleans up only if it is eligible, the run's own is absent, and the job allows that.
fn foreign_hosts(model: &Model<'_>) {
    for stop in model.trace.stops.iter().filter(|stop| stop.is_foreign()) {
        let process = &stop.process;
        let run = model.trace.executions.iter().find(|it| it.run == process.run).map(|it| &it.definition);
        if !model.admits(&process.definition, &stop.host)
            || model.is_healthy(&process.host, process.start - GRACE, process.start)
            || run.is_some_and(|job| job.has_host_lock() || job.has("on_stop_local"))
            || run.is_some_and(|job| job.may_outlive_lease()) && !model.has_tried_own_cleanup(stop)
        {
            model.report("on_stop_on_wrong_host", format!("{} was not that host's to run", stop.name()));
        }
    }
}

/// Without a fault, no `on_stop` follows an exit of the job's own accord, or a success on the run's host.
fn needless(model: &Model<'_>) {
    for stop in &model.trace.stops {
        let Some(run) = model.trace.executions.iter().find(|it| it.run == stop.process.run) else { continue };
        let done = if run.was_stopped() { model.cleaned_at(&run.run, |it| !it.is_foreign()) } else { run.end };
        let is_cleared =
            model.trace.clears.iter().any(|(time, of)| *of == run.run && *time + GRACE > stop.process.start);
        if done < stop.process.start && !is_cleared && model.is_healthy(&run.host, run.start, stop.process.start) {
            model.report("needless_on_stop", format!("{} had nothing to end", stop.name()));
        }
    }
}

/// Whether the run's host could run the job's `on_stop` during all of this time.
fn can_clean_up(model: &Model<'_>, run: &Execution, from: Time, to: Time) -> bool {
    to < model.now
        && model.is_healthy(&run.host, from, to)
        && model.always(&run.job, from, to, |job: &Job| job.has("on_stop"))
}

/// The run's host repeats a failed `on_stop`, neither at once nor after more than the longest delay.
fn retries(model: &Model<'_>) {
    for run in model.stopped() {
        let own = Vec::from_iter(model.stops(&run.run).filter(|stop| !stop.is_foreign()));
        for (index, stop) in own.iter().enumerate().filter(|(_, stop)| !stop.succeeded()) {
            let (failed, next) = (stop.process.end, own.get(index + 1).map_or(NEVER, |next| next.process.start));
            let (limit, cleared) = (failed + LONGEST_RETRY_DELAY + GRACE, model.cleaned_at(&run.run, |_| false));
            if next.min(cleared) > limit && can_clean_up(model, run, stop.process.start, limit) {
                model.report("on_stop_not_retried", format!("{} failed", stop.name()));
            } else if next < failed + SECOND
                && model.is_calm(stop.process.start, next)
                && !run.definition.may_run_offline()
            {
                model.report("on_stop_retried_at_once", format!("{} failed", stop.name()));
            }
        }
    }
}

/// The run's own host cleans up in the end, unless its job has lost the means.
fn completion(model: &Model<'_>) {
    for run in model.stopped().filter(|run| run.end <= model.trace.healed) {
        let is_done = model.cleaned_at(&run.run, |stop| !stop.is_foreign()) != NEVER;
        if !is_done && model.always(&run.job, model.now, model.now, |job| job.has("on_stop")) {
            model.report("never_cleaned_up", format!("{} has had no on_stop on its host", run.name()));
        }
    }
}

/// Returns the failures that a healthy daemon saw and that no success or `locks clear` followed at once.
fn known_failures<'a>(model: &Model<'a>) -> impl Iterator<Item = &'a OnStop> {
    model.trace.stops.iter().filter(|stop| {
        let Execution { run, start, end, .. } = &stop.process;
        !stop.succeeded()
            && *end < model.now - 3 * GRACE
            && model.is_calm(*start, end + GRACE)
            && model.cleaned_at(run, |_| false) > end + GRACE
    })
}

/// A run whose `on_stop` failed is reported once, and no other is. After a success on another host, the repetition on the
/// run's own host blocks the job anew, and alert rule 2 demands an incident for that.
fn alerts(model: &Model<'_>) {
    let alerts = || model.trace.alerts.iter().map(|(_, alert)| alert).filter(|it| it["event"] == "on_stop_failed");
    let is_delivered = !model.was("", State::ReceiverDown, model.now - 400 * SECOND, model.now);
    for stop in known_failures(model).filter(|_| is_delivered) {
        let Execution { run, job, start, .. } = &stop.process;
        if !alerts().any(|alert| alert["id"] == **run) && model.always(job, *start, model.now, |_| true) {
            model.report("no_on_stop_alert", format!("{} failed", stop.name()));
        }
    }
    for run in BTreeSet::from_iter(alerts().filter_map(|alert| alert["id"].as_str())) {
        // `repeats` checks the reminders.
        let reports = model.trace.alerts.iter().filter(|(_, it)| {
            it["event"] == "on_stop_failed" && it["id"] == run && !it["text"].as_str().unwrap().contains("Reminder:")
        });
        let ids = BTreeSet::from_iter(reports.clone().map(|(_, alert)| alert["notification_id"].as_str()));
        // A fault can keep a delivery from being recorded.
        let is_repeated = |id: &Option<&str>| {
            let deliveries = reports.clone().filter(|(_, alert)| alert["notification_id"].as_str() == *id);
            deliveries.rev().skip(1).any(|(time, _)| model.is_calm(*time, time + GRACE))
        };
        // A host that was cut off records its failure only when it returns, which can be after another's success.
        let failures = model.stops(run).filter(|it| !it.succeeded()).count();
        let since_failure = model.stops(run).skip_while(|it| it.succeeded());
        let repetitions = since_failure.filter(|it| it.succeeded() && it.is_foreign()).count();
        if ids.len() > failures.clamp(1, 1 + repetitions) || ids.iter().any(is_repeated) {
            model.report("repeated_on_stop_alert", format!("run {} was reported more than once", short(run)));
        }
        if model.trace.rows.get(run).is_some_and(|row| !may_have_failed(model, row)) {
            model.report("false_on_stop_alert", format!("no on_stop of run {} failed", short(run)));
        }
    }
}

/// A cleanup also fails if no daemon can run it, or if its time runs out before it can start.
fn may_have_failed(model: &Model<'_>, row: &Row) -> bool {
    let is_undisturbed = model.is_calm(row.created, model.stops(&row.id).last().map_or(model.now, |it| it.process.end));
    model.stops(&row.id).any(|stop| !stop.succeeded())
        || !is_undisturbed
        || !model.always(&row.job, row.created, model.now, |job| job.has("on_stop"))
}

/// `status` shows a failed `on_stop` from the failure to the success, and at no other time.
fn status(model: &Model<'_>) {
    for (inspection, job) in model.trace.inspections.iter().flat_map(|it| model.jobs().map(move |job| (it, job))) {
        let (time, is_shown) = (inspection.time, inspection.problems.contains(&("on_stop_failed", job.to_owned())));
        let is_failing = |stop: &OnStop| {
            let Execution { run, host, end, .. } = &stop.process;
            stop.process.job == job
                && end + SECOND < time
                && model.is_calm(*end, time)
                && model.is_healthy(host, *end, time)
                && model.cleaned_at(run, |_| true) > time
        };
        if let Some(stop) = known_failures(model).find(|stop| is_failing(stop)).filter(|_| !is_shown) {
            model.report("status_hides_on_stop", format!("status at {} omits {}", clock(time), stop.name()));
        }
        let is_cause = |row: &Row| row.job == job && model.may_be_owed(row, time - SECOND, time);
        if is_shown && !model.rows().any(|row| is_cause(row) && may_have_failed(model, row)) {
            model.report("status_invents_on_stop", format!("status at {} warns about {job}", clock(time)));
        }
    }
}
