//! Silence means that the work is being done: a late job and a hung run are alerted, and only those are called so.

use super::Check;
use super::absent_hosts::alert_after;
use super::definition::{DAY, HOUR};
use super::lateness::Bound::{Certain, Possible};
use super::lateness::Subject;
use super::model::{GRACE, Model};
use super::receiver::job_incident;
use super::spans::Spans;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{NEVER, State, clock};

pub const CHECKS: &[Check] = &[late_jobs, false_late, hung_runs, false_too_long, critical_problems];

/// When the receiver had an open incident for the job or for an upstream job. A failure counts for a day.
fn reported(subject: Subject<'_>) -> Spans {
    let model = subject.model;
    let covered = |it: &Subject<'_>| {
        let incident = job_incident(it.job, it.target);
        let alerts = model.alerts().filter(|alert| alert.incident == incident && alert.is_problem());
        let told = alerts.map(|it| (it.received, if it.event == "failure" { it.received + DAY } else { NEVER }));
        let ended = model.outcomes(it.job, it.target).into_iter().map(|outcome| (outcome.ended, outcome.ended + DAY));
        model.open(&incident) & told.chain(ended).collect()
    };
    subject.chain().iter().map(covered).collect()
}

/// While a job is late, the receiver has an open incident for it and `status` shows a problem.
fn late_jobs(model: &Model<'_>) {
    for subject @ Subject { job, target, .. } in model.defined_subjects() {
        let delay =
            model.time_to_notice_beyond(model.definitions(job).map(|(_, _, it)| it.late_after()).max().unwrap());
        let late = (subject.late(Certain) & model.watched()) - model.during(job, &[State::Muted]);
        if let Some((from, to)) = (late.clone() - reported(subject)).first_longer_than(delay) {
            let text = format!("{job} {target} was late without an incident from {} to {}", clock(from), clock(to));
            model.report("silent_job", text);
        }
        let noticed = late.shifted(delay, -SECOND);
        let mut inspections = model.trace.inspections.iter().filter(|it| noticed.contains(it.time));
        let is_about_job = |(_, of): &(_, String)| subject.chain().iter().any(|it| it.job == of);
        if let Some(inspection) = inspections.find(|it| !it.problems.iter().any(is_about_job)) {
            model.report("status_hides_late", format!("status at {} omits {job} {target}", clock(inspection.time)));
        }
    }
}

fn false_late(model: &Model<'_>) {
    for alert in model.alerts().filter(|alert| alert.event == "late") {
        let subject = Subject { model, job: alert.text("job"), target: alert.text("target") };
        let (decided, at) = (model.decided_after(&alert), clock(alert.received));
        if !subject.late(Possible).touches(decided, alert.received) {
            model.report("false_late", format!("{} was not late at {at}", alert.incident));
        }
        for incident in subject.chain().iter().map(|it| job_incident(it.job, it.target)) {
            let previous = model.alerts().filter(|it| it.incident == incident && it.received < alert.received).last();
            let Some(previous) = previous.filter(|it| it.is_problem() && it.received < decided) else { continue };
            let has_expired =
                previous.event == "failure" && model.decided_after(&previous) + DAY - HOUR < alert.received;
            if !has_expired && (previous.event != "late" || incident == alert.incident) {
                let text = format!("{} at {at} follows the open {} of {incident}", alert.incident, previous.event);
                model.report("redundant_late", text);
            }
        }
    }
    for job in model.jobs() {
        let shown = model.trace.inspections.iter().find(|it| it.problems.contains(&("late", job.to_owned())));
        let Some(time) = shown.map(|inspection| inspection.time) else { continue };
        if !model.defined_subjects().iter().any(|it| it.job == job && it.late(Possible).touches(0, time)) {
            model.report("status_invents_late", format!("status at {} calls {job} late", clock(time)));
        }
    }
}

fn hung_runs(model: &Model<'_>) {
    for process in model.trace.executions.iter().filter(|it| it.definition.reports_hung_runs()) {
        let hung = Spans::between(model.hung_at(process, &process.definition), process.end);
        let limit = model.time_to_notice_beyond(HOUR);
        if hung.length() <= limit || model.alerts().any(|it| it.event == "too_long" && it.text("id") == process.run) {
            continue;
        }
        let subject = Subject { model, job: &process.job, target: "" };
        let excused = model.during(&process.job, &[State::Muted]) | subject.when(Possible, |job| !job.is_enabled());
        if let Some((from, _)) = ((hung & model.watched()) - excused).first_longer_than(limit) {
            model.report("silent_hung_run", format!("{} was hung at {}", process.name(), clock(from)));
        }
    }
}

fn false_too_long(model: &Model<'_>) {
    for alert in model.alerts().filter(|alert| alert.event == "too_long") {
        let Some(row) = model.trace.rows.get(alert.text("id")) else { continue };
        let Some(process) = model.execution(row) else { continue };
        // The database counts a run as active until its end is recorded.
        let is_recorded = model.is_healthy(&process.host, row.ended(), row.ended() + GRACE);
        let end = if is_recorded { row.ended().min(alert.received) } else { alert.received };
        let is_hung = model.ever(&row.job, process.start, end, |job| {
            job.reports_hung_runs() && model.hung_at(process, job) <= end + SECOND
        });
        if !is_hung {
            model.report("false_too_long", format!("{} was not hung at {}", process.name(), clock(alert.received)));
        }
    }
}

/// Alert rule 2: a job's critical problem has an incident. `no_daemon` is left to the ping, and `all_drained` to rule 1.
fn critical_problems(model: &Model<'_>) {
    let kinds = [("overdue", "job"), ("on_stop_failed", "on_stop_failed")];
    for (job, (kind, incident)) in model.jobs().flat_map(|job| kinds.map(|kind| (job, kind))) {
        let problem = (kind, job.to_owned());
        let pairs =
            model.trace.inspections.windows(2).filter(|pair| pair.iter().all(|it| it.problems.contains(&problem)));
        let shown: Spans = pairs.map(|pair| (pair[0].time, pair[1].time)).collect();
        let names = model.hosts().flat_map(|host| [format!("{incident}/{job}/{host}"), format!("host/{host}")]);
        let open: Spans = names.chain([format!("{incident}/{job}")]).map(|name| model.open(&name)).collect();
        let silent = (shown & model.watched()) - open - model.during(job, &[State::Muted, State::Paused]);
        if let Some((from, _)) =
            silent.first_longer_than(5 * alert_after(model).max().unwrap() + model.time_to_notice())
        {
            model.report("silent_critical_problem", format!("{kind} of {job} from {}", clock(from)));
        }
    }
}
