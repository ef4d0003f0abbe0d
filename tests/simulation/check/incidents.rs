//! The life of an incident: a mute holds it back, and the end of its problem or subject closes it.

use super::Check;
use super::definition::DAY;
use super::lateness::Bound::Certain;
use super::model::{GRACE, Model};
use super::receiver::{Alert, job_incident};
use super::spans::Spans;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{NEVER, Row, State, clock};

pub const CHECKS: &[Check] = &[mutes, run_incidents, removals, invalid_files];

fn mutes(model: &Model<'_>) {
    for alert in model.alerts_and_reminders().filter(|alert| alert.is_problem()) {
        let undelivered = Spans::between(model.decided_after(&alert), alert.received);
        if (undelivered - model.during(alert.text("job"), &[State::Muted])).length() == 0 {
            model.report("muted_alert", format!("{} of {} at {}", alert.event, alert.incident, clock(alert.received)));
        }
    }
}

/// The incident must not be open during these times, once the cluster has had time to notice.
fn require_closed(model: &Model<'_>, incident: &str, times: Spans) {
    if let Some((from, _)) = (model.open(incident) & times & model.watched()).first_longer_than(model.time_to_notice())
    {
        model.report("open_incident", format!("{incident} had no cause from {}", clock(from)));
    }
}

/// An incident about one run closes when the job next succeeds without that problem, and not before.
fn run_incidents(model: &Model<'_>) {
    let is_of_run = |alert: &Alert<'_>| alert.fields["job"].is_string() && !alert.incident.starts_with("job/");
    for alert in model.alerts().filter(is_of_run) {
        let rows = || model.rows().filter(|row| row.job == alert.text("job") && row.target == alert.text("target"));
        let problems = || model.alerts().filter(|it| it.incident == alert.incident && it.is_problem());
        let is_clean = |row: &Row| row.state == "succeeded" && problems().all(|it| it.text("id") != row.id);
        if !alert.is_problem() {
            let previous =
                model.alerts().take_while(|it| it.fields != alert.fields).filter(|it| it.incident == alert.incident);
            let is_open = previous.last().is_some_and(|it| it.is_problem());
            if !is_open || rows().any(|row| row.id == alert.text("id") && !is_clean(row)) {
                model.report("false_recovery", format!("{} at {}", alert.incident, clock(alert.received)));
            }
            continue;
        }
        let over = rows().find(|row| row.id == alert.text("id")).map_or(0, Row::ended).max(alert.received);
        let is_muted = |row: &Row| model.was(&row.job, State::Muted, row.waited_until(), row.ended() + GRACE);
        let leaves_open =
            |row: &Row| alert.event == "on_stop_failed" && model.succeeded_before_cleanup(row, alert.text("id"));
        let successes = rows().filter(|row| row.waited_until() > over && is_clean(row) && !is_muted(row));
        let success = successes.filter(|row| !leaves_open(row)).map(Row::ended).min();
        let next = problems().map(|it| it.received).find(|time| *time > alert.received);
        require_closed(model, alert.incident, Spans::between(success.unwrap_or(NEVER), next.unwrap_or(NEVER)));
    }
}

fn removals(model: &Model<'_>) {
    for subject in model.defined_subjects() {
        let removed =
            subject.when(Certain, |job| job.has("_absent")) | model.during(subject.target, &[State::Forgotten]);
        require_closed(model, &job_incident(subject.job, subject.target), removed);
    }
    let failing = model.during("", &[State::ReceiverDown]).shifted(0, 300 * SECOND);
    if model.trace.periods.iter().all(|period| period.state != State::ReceiverDown || period.to - period.from < DAY) {
        require_closed(model, "undelivered", Spans::always() - failing);
    }
    for host in model.hosts() {
        let connected = model.connected(host);
        require_closed(model, &format!("host/{host}"), connected | model.during(host, &[State::Forgotten]));
    }
}

fn invalid_files(model: &Model<'_>) {
    for host in model.hosts() {
        let (incident, invalid) = (format!("config/{host}"), model.during(host, &[State::InvalidFile]));
        let running = model.watched() - model.impaired(host);
        if let Some((from, _)) = ((invalid.clone() & running.clone()) - model.open(&incident)).first_longer_than(GRACE)
        {
            model.report("no_config_alert", format!("{host} had an invalid file at {}", clock(from)));
        }
        require_closed(model, &incident, running - invalid);
    }
}
