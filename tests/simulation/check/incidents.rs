//! The life of an incident: a mute holds it back, `remind_every` repeats it, and the removal of its subject ends it.

use std::collections::BTreeSet;

use super::Check;
use super::definition::parse_duration;
use super::lateness::Bound::Certain;
use super::model::{GRACE, Model};
use super::receiver::job_incident;
use super::spans::Spans;
use crate::simulation::trace::{State, clock};

pub const CHECKS: &[Check] = &[mutes, reminders, removals, invalid_files];

fn mutes(model: &Model<'_>) {
    for alert in model.alerts_and_reminders().filter(|alert| alert.is_problem()) {
        let undelivered = Spans::between(model.decided_after(&alert), alert.received);
        if (undelivered - model.during(alert.text("job"), &[State::Muted])).length() == 0 {
            model.report("muted_alert", format!("{} of {} at {}", alert.event, alert.incident, clock(alert.received)));
        }
    }
}

fn reminders(model: &Model<'_>) {
    let interval = model.scenario.files.webhook.get("remind_every").and_then(parse_duration);
    for incident in BTreeSet::from_iter(model.alerts_and_reminders().map(|alert| alert.incident)) {
        let alerts = Vec::from_iter(model.alerts_and_reminders().filter(|alert| alert.incident == incident));
        for (index, alert) in alerts.iter().enumerate().filter(|(_, alert)| alert.is_reminder()) {
            let previous = alerts[..index].last().filter(|previous| previous.is_problem());
            if previous.zip(interval).is_none_or(|(it, interval)| alert.received < model.decided_after(it) + interval) {
                model.report("false_reminder", format!("{incident} at {}", clock(alert.received)));
            }
        }
        let Some(interval) = interval else { continue };
        let (job, host) = (alerts[0].text("job"), alerts[0].text("host"));
        let held_back = match incident.split('/').next() {
            Some("job") => model.during(job, &[State::Muted, State::Paused]),
            Some("host") => Spans::default(),
            // Each host sends these itself.
            Some("config" | "database") => model.during(host, &[State::Down, State::Stopping]),
            _ => continue,
        };
        let recent = alerts.iter().map(|alert| (alert.received, alert.received + interval)).collect();
        let owed = (model.open(incident) & model.watched()) - recent - held_back;
        if let Some((from, _)) = owed.first_longer_than(model.time_to_notice()) {
            model.report("no_reminder", format!("{incident} was not repeated at {}", clock(from)));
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

fn removals(model: &Model<'_>) {
    for subject in model.defined_subjects() {
        let removed =
            subject.when(Certain, |job| job.has("_absent")) | model.during(subject.target, &[State::Forgotten]);
        require_closed(model, &job_incident(subject.job, subject.target), removed);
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
