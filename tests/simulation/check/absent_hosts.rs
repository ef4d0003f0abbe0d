//! A host leaves only when someone says so: `host_down` reports a dead host, and a stopped one that has work of its own.

use super::Check;
use super::definition::parse_duration;
use super::lateness::Bound::{self, Certain, Possible};
use super::model::{GRACE, Model};
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Action, Keys, SECOND};
use crate::simulation::trace::{State, clock};

pub const CHECKS: &[Check] = &[missing_host_down, false_host_down, ephemeral_hosts];

/// Any daemon may send the alert, and each uses its own `alert_after`.
pub fn alert_after(model: &Model<'_>) -> impl Iterator<Item = Time> {
    model.scenario.hosts.values().map(alert_after_of)
}

pub fn alert_after_of(daemon: &Keys) -> Time {
    daemon.get("alert_after").and_then(parse_duration).unwrap_or(120 * SECOND)
}

/// When the host had its own copy of an every-host job. All simulated jobs have alerts.
fn has_own_work(model: &Model<'_>, host: &str, bound: Bound) -> Spans {
    let own = model.defined_subjects().into_iter().filter(|subject| subject.target == host);
    let excused =
        |job| if bound == Certain { model.during(job, &[State::Paused, State::Muted]) } else { Spans::default() };
    own.map(|subject| subject.when(bound, |job| subject.is_defined_by(job)) - excused(subject.job)).collect()
}

pub fn excused(model: &Model<'_>, host: &str) -> Spans {
    model.during(host, &[State::DrainExpected, State::Maintenance])
}

fn missing_host_down(model: &Model<'_>) {
    let after = alert_after(model).max().unwrap();
    for host in model.hosts() {
        let joined = model.connected(host).shifted(GRACE, 0).next(0);
        let member = Spans::between(joined, model.now) - model.during(host, &[State::Forgotten]);
        let silent = (member & model.watched())
            - excused(model, host)
            - model.stopping(host, Possible)
            - model.open(&format!("host/{host}"));
        // A stopped host stays so until its next daemon reaches the database.
        let absent = model.during(host, &[State::Down, State::Cut]);
        let stops = model.periods(host, State::Stopped);
        let stopped: Spans = stops.map(|it| (it.from, (Spans::always() - absent.clone()).next(it.from))).collect();
        let work = has_own_work(model, host, Certain);
        let left_work: Spans = stopped.iter().filter(|(from, _)| work.contains(*from)).collect();
        // An ephemeral host has to be forgotten by then.
        let dead_after = if is_ephemeral(model, host) { 5 * after } else { after };
        for (absent, limit) in
            [(absent - stopped, dead_after.max(3 * model.heartbeat())), (left_work & work, 5 * after)]
        {
            if let Some((from, to)) = (absent & silent.clone()).first_longer_than(limit + model.time_to_notice()) {
                let text = format!("{host} was absent without an incident from {} to {}", clock(from), clock(to));
                model.report("silent_host", text);
            }
        }
    }
}

fn false_host_down(model: &Model<'_>) {
    let after = alert_after(model).min().unwrap();
    for alert in model.alerts().filter(|alert| alert.event == "host_down") {
        let (host, decided) = (alert.text("host"), model.decided_after(&alert));
        let is_cause = |(from, to): (Time, Time)| {
            // A daemon that stops without the database looks dead.
            let is_clean = (model.during(host, &[State::Down, State::Cut, State::Degraded, State::Suspended])
                - model.during(host, &[State::Stopped]))
            .next(from)
                >= to;
            let mut counted = Spans::between(from, to) - excused(model, host);
            if is_clean {
                let work = Spans::between(has_own_work(model, host, Possible).next(from), to);
                counted = (counted & work) - model.during(host, &[State::Forgotten]);
            }
            let limit = if is_clean { 5 * after } else { after };
            Spans::between(counted.reaches(limit - SECOND), to).touches(decided, alert.received)
        };
        // A host is silent from its last heartbeat until its next one.
        if !model.impaired(host).shifted(-model.heartbeat(), model.heartbeat()).iter().any(is_cause) {
            model.report("false_host_down", format!("{host} at {}", clock(alert.received)));
        }
    }
}

fn is_ephemeral(model: &Model<'_>, host: &str) -> bool {
    model.scenario.hosts[host].contains_key("ephemeral")
}

/// An ephemeral host is down only if it may owe an `on_stop`, and is forgotten no sooner than the rule allows.
fn ephemeral_hosts(model: &Model<'_>) {
    let limit = 5 * alert_after(model).min().unwrap() - model.heartbeat();
    for host in model.hosts().filter(|host| is_ephemeral(model, host)) {
        let may_owe = model.trace.executions.iter().any(|it| it.host == host && it.definition.has("on_stop"));
        if !may_owe && model.alerts().any(|alert| alert.event == "host_down" && alert.text("host") == host) {
            model.report("false_host_down", format!("{host} is ephemeral"));
        }
        let by_operator = model.scenario.steps.iter().any(|it| it.action == Action::Forget { host: host.to_owned() });
        for at in model.periods(host, State::Forgotten).map(|period| period.from).filter(|_| !by_operator) {
            let has_stopped = model.was(host, State::Stopping, at - GRACE, at);
            if !has_stopped && model.connected(host).touches(at - limit + SECOND, at - GRACE) {
                model.report("forgotten_too_soon", format!("{host} at {}", clock(at)));
            }
        }
    }
}
