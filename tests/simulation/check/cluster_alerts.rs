//! `[daemon] notify`: each long outage of a host's database link is reported, and each incident is real and ends.

use std::collections::BTreeMap;

use super::Check;
use super::definition::{HOUR, WEEK};
use super::model::Model;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{State, clock};

pub const CHECKS: &[Check] = &[incidents, outages];

/// Longer than the interval between checks, and than the delay before a delivery is retried after a short failure.
const LONG: Time = 200 * SECOND;

/// An `alert_after` of 10 s, plus a heartbeat and the time limit of its call, with a margin.
const NOTICED_WITHIN: Time = 44 * SECOND;

/// Five times the shortest `alert_after` of any scenario.
const SHORTEST_DELAY: Time = 50 * SECOND;

/// Returns the first delivery of each alert about the cluster, by incident.
fn alerts<'a>(model: &Model<'a>) -> BTreeMap<&'a str, Vec<(Time, &'a str)>> {
    let mut incidents = BTreeMap::<_, Vec<_>>::new();
    for alert in model.alerts().filter(|alert| alert.fields["job"].is_null()) {
        incidents.entry(alert.incident).or_default().push((alert.received, alert.event));
    }
    incidents
}

/// Whether an incident other than an outage had a cause by this time.
fn has_cause(model: &Model<'_>, incident: &str, time: Time) -> bool {
    let (kind, subject) = incident.split_once('/').unwrap_or((incident, ""));
    match kind {
        "config" => model.was(subject, State::InvalidFile, 0, time),
        "duplicate_host" => model.scenario.hosts.values().any(|it| it.get("host").is_some_and(|name| name == subject)),
        "on_stop_pending" => model.ever(subject, 0, time, |job| job.has("on_stop")),
        "replaced" => model.ever(subject, 0, time - HOUR, |job| job.text("overlap") == "replace"),
        "disagreement" => model.files(time - HOUR, time).count() > 1,
        "undelivered" => model.was("", State::ReceiverDown, 0, time - SHORTEST_DELAY),
        "endless_pause" => model.jobs().any(|job| model.was(job, State::Paused, time - WEEK, time - WEEK)),
        _ => false,
    }
}

fn incidents(model: &Model<'_>) {
    for (incident, alerts) in alerts(model) {
        let Some((kind @ ("host" | "database"), host)) = incident.split_once('/') else {
            if !has_cause(model, incident, alerts[0].0) {
                model.report("false_cluster_alert", format!("{incident} at {}", clock(alerts[0].0)));
            }
            continue;
        };
        for (index, (time, event)) in alerts.iter().enumerate() {
            if *event != format!("{kind}_{}", ["down", "up"][index % 2]) {
                model.report("repeated_cluster_alert", format!("{event} of {incident} at {}", clock(*time)));
            }
        }
        let causes = [State::Down, State::Cut, State::Degraded];
        if !causes.into_iter().any(|state| model.was(host, state, 0, alerts[0].0)) {
            model.report("false_cluster_alert", format!("{incident} at {}", clock(alerts[0].0)));
        }
        let has_settled = model.is_calm(model.now - LONG, model.now)
            && !model.was("", State::ReceiverDown, model.now - 3 * LONG, model.now);
        if has_settled && alerts.len() % 2 == 1 {
            model.report("open_incident", format!("{incident} has not ended"));
        }
    }
}

fn outages(model: &Model<'_>) {
    let alerts = alerts(model);
    for host in
        model.hosts().filter(|host| model.scenario.hosts[*host].get("alert_after").is_some_and(|it| it == "10s"))
    {
        for cut in model.periods(host, State::Cut).filter(|cut| cut.to.min(model.now) - cut.from > NOTICED_WITHIN) {
            let due = cut.from + NOTICED_WITHIN;
            let excuses = [State::Down, State::Stopping, State::Upgrading, State::Suspended, State::ReceiverDown];
            let is_excused = excuses.into_iter().any(|state| model.was(host, state, cut.from - LONG, due))
                || model.was(host, State::Maintenance, cut.from, due);
            let all = alerts.get(format!("database/{host}").as_str()).into_iter().flatten();
            let latest = all.take_while(|(time, _)| *time <= due).last();
            if !is_excused && latest.is_none_or(|(_, event)| *event != "database_down") {
                model.report("no_database_alert", format!("{host} was cut off at {}", clock(cut.from)));
            }
        }
    }
}
