//! Alert rule 5: an incident is repeated until it ends, and no more often than the rule says.

use std::collections::BTreeSet;

use super::Check;
use super::absent_hosts::{alert_after, alert_after_of, excused};
use super::alerts::{decisive, is_prompt};
use super::definition::{DAY, HOUR, parse_duration};
use super::lateness::Bound::{Certain, Possible};
use super::lateness::Subject;
use super::model::{GRACE, Model};
use super::outcome::Verdict;
use super::receiver::{Alert, job_incident};
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::trace::{NEVER, State, clock};

pub const CHECKS: &[Check] = &[incidents, further_failures];

const FAILURE_INTERVAL: Time = 12 * HOUR;

/// Returns `None` for the default, and [`NEVER`] for `"never"`.
fn remind_every(model: &Model<'_>) -> Option<Time> {
    model.scenario.files.webhook.get("remind_every").map(|value| parse_duration(value).unwrap_or(NEVER))
}

/// All that the receiver got about one incident.
struct Incident<'a> {
    model: &'a Model<'a>,
    name: &'a str,
    kind: &'a str,
    alerts: Vec<Alert<'a>>,
}

fn incidents(model: &Model<'_>) {
    for name in BTreeSet::from_iter(model.alerts_and_reminders().map(|alert| alert.incident)) {
        let alerts = model.alerts_and_reminders().filter(|alert| alert.incident == name).collect();
        let incident = Incident { model, name, kind: name.split('/').next().unwrap(), alerts };
        incident.false_repeats();
        incident.missing_reminders();
        incident.missing_repeats_after_excuses();
    }
}

impl Incident<'_> {
    fn subject(&self) -> Subject<'_> {
        Subject { model: self.model, job: self.alerts[0].text("job"), target: self.alerts[0].text("target") }
    }

    fn excused(&self) -> Spans {
        let model = self.model;
        let of = self.name.split('/').nth(1).unwrap_or_default();
        match self.kind {
            "job" | "replaced" | "on_stop_pending" => model.during(of, &[State::Muted, State::Paused]),
            "too_long" | "on_stop_failed" => model.during(of, &[State::Muted]),
            "host" => excused(model, of) | model.stopping(of, Possible),
            "database" => model.during("", &[State::Maintenance]),
            _ => Spans::default(),
        }
    }

    /// When the problem was certainly a state that still held.
    fn lasting(&self) -> Spans {
        let model = self.model;
        let ends = self.alerts.iter().skip(1).map(|next| next.received).chain([NEVER]);
        let after = |(alert, end): (&Alert<'_>, Time)| {
            let holds = match alert.event {
                "overdue" | "host_down" | "database_down" | "config_invalid" => Spans::always(),
                "problem" if self.kind == "duplicate_host" => Spans::always(),
                "late" => self.subject().late(Certain),
                "too_long" => Spans::between(0, model.trace.rows.get(alert.text("id")).map_or(0, |row| row.ended())),
                _ => Spans::default(),
            };
            holds & Spans::between(alert.received, end)
        };
        self.alerts.iter().zip(ends).map(after).collect()
    }

    /// When a repeat could have been sent.
    fn repeatable(&self) -> Spans {
        let host = || self.alerts[0].text("host");
        let absent = || self.model.during(host(), &[State::Down, State::Stopping]);
        let without_sender = match self.kind {
            "config" => absent(),
            // A new daemon takes the database to be down only when its own calls have failed for `alert_after`.
            "database" => absent().shifted(0, alert_after_of(&self.model.scenario.hosts[host()])),
            _ => Spans::default(),
        };
        (self.model.open(self.name) & self.model.watched()) - self.excused() - without_sender
    }

    fn false_repeats(&self) {
        let model = self.model;
        for (index, alert) in self.alerts.iter().enumerate() {
            let earlier = || self.alerts[..index].iter().rev().take_while(|it| it.is_problem());
            let (rule, previous, interval) = if alert.is_reminder() {
                let default = if alert.event == "failure" { NEVER } else { DAY };
                ("false_reminder", earlier().next(), remind_every(model).unwrap_or(default))
            } else if let Some(first) =
                earlier().find(|it| !it.is_reminder()).filter(|it| self.is_same_series(it, alert))
            {
                (
                    "repeated_failure",
                    Some(first),
                    if remind_every(model) == Some(NEVER) { NEVER } else { FAILURE_INTERVAL },
                )
            } else {
                continue;
            };
            let is_allowed = previous.map(|it| model.decided_after(it)).is_some_and(|sent| {
                // A pause that ends in the millisecond in which it began has no span.
                let was_paused =
                    self.kind == "job" && model.was(self.subject().job, State::Paused, sent - GRACE, alert.received);
                alert.received - sent >= interval || was_paused || self.excused().touches(sent - GRACE, alert.received)
            });
            if !is_allowed {
                model.report(rule, format!("{} at {}", self.name, clock(alert.received)));
            }
        }
    }

    /// Whether both report a failed run, and the job has had no other kind of outcome between them.
    fn is_same_series(&self, first: &Alert<'_>, second: &Alert<'_>) -> bool {
        let Subject { model, job, target } = self.subject();
        let failed = |id: &str| model.trace.rows.get(id).filter(|row| row.state == "failed");
        // The result of a run that was reported as lost can still arrive.
        let ends = [first, second].map(|it| {
            failed(it.text("id"))
                .filter(|_| it.event == "failure" && it.text("state") == "failed")
                .map(|row| row.ended())
        });
        let [Some(from), Some(to)] = ends else { return false };
        model.outcomes(job, target).iter().all(|it| !(from..=to).contains(&it.ended) || failed(it.run).is_some())
    }

    fn missing_reminders(&self) {
        let model = self.model;
        let (interval, times) = match remind_every(model) {
            Some(NEVER) => return,
            Some(interval) if self.kind == "job" => (interval, Spans::always()),
            interval => (interval.unwrap_or(DAY), self.lasting()),
        };
        let recent = self.alerts.iter().map(|alert| (alert.received, alert.received + interval)).collect();
        if let Some((from, _)) = ((self.repeatable() & times) - recent).first_longer_than(model.time_to_notice()) {
            model.report("no_reminder", format!("{} was not repeated at {}", self.name, clock(from)));
        }
    }

    fn missing_repeats_after_excuses(&self) {
        let model = self.model;
        let limit = alert_after(model).max().unwrap() + model.time_to_notice();
        for (_, end) in self.excused().iter().filter(|_| self.kind == "job") {
            let next = self.alerts.iter().map(|alert| alert.received).find(|time| *time >= end).unwrap_or(NEVER);
            if (self.repeatable() & Spans::between(end, next)).first_longer_than(limit).is_some() {
                model.report("no_repeat_after_excuse", format!("{} was still open at {}", self.name, clock(end)));
            }
        }
    }
}

/// A further failure alerts with its own facts if the job's last alert is old.
fn further_failures(model: &Model<'_>) {
    for (job, target) in model.subjects().into_iter().filter(|_| remind_every(model) != Some(NEVER)) {
        let alerts = Vec::from_iter(model.alerts().filter(|alert| alert.incident == job_incident(job, target)));
        for failure in decisive(&model.outcomes(job, target)).iter().filter(|it| it.verdict == Verdict::Failure) {
            let last = alerts.iter().rfind(|alert| alert.received <= failure.ended + GRACE);
            if last.is_some_and(|it| it.event == "failure" && it.received + FAILURE_INTERVAL < failure.ended)
                && model.trace.rows.get(failure.run).is_some_and(|row| row.state == "failed")
                && is_prompt(model, job, failure.ended, failure.ended + GRACE)
            {
                model.report("no_repeated_failure", format!("{job}@{} {target}", clock(failure.time)));
            }
        }
    }
}
