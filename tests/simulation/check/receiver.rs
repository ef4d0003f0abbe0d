//! What the webhook has been told, and when the cluster was able to tell it anything.
//!
//! The delays that the checks of late jobs, hung runs and absent hosts allow for an alert are all defined here.

use std::collections::BTreeSet;

use serde_json::Value;

use super::model::{FAULTS, GRACE, Model};
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{SECOND, parse_time};
use crate::simulation::trace::{NEVER, State};

/// The longest time between two checks of hosts and incidents, unless the heartbeat is longer.
const CHECK_INTERVAL: Time = 30 * SECOND;

/// The longest delay before a delivery is retried.
const LONGEST_BACKOFF: Time = 300 * SECOND;

/// The first delivery of a notification.
#[derive(Clone, Copy)]
pub struct Alert<'a> {
    pub received: Time,
    pub event: &'a str,
    pub incident: &'a str,
    pub fields: &'a Value,
}

impl<'a> Alert<'a> {
    pub fn text(&self, field: &str) -> &'a str {
        self.fields[field].as_str().unwrap_or_default()
    }

    pub fn is_problem(&self) -> bool {
        !["recovery", "host_up", "database_up", "config_valid", "problem_ended"].contains(&self.event)
    }

    pub fn is_reminder(&self) -> bool {
        self.text("text").contains("Reminder:")
    }
}

pub fn job_incident(job: &str, target: &str) -> String {
    if target.is_empty() { format!("job/{job}") } else { format!("job/{job}/{target}") }
}

impl<'a> Model<'a> {
    pub fn alerts_and_reminders(&self) -> impl Iterator<Item = Alert<'a>> + use<'a> {
        let mut seen = BTreeSet::new();
        let first = self.trace.alerts.iter().filter(move |(_, it)| seen.insert(it["notification_id"].to_string()));
        first.map(|(received, fields)| Alert {
            received: *received,
            event: fields["event"].as_str().unwrap(),
            incident: fields["incident"].as_str().unwrap(),
            fields,
        })
    }

    pub fn alerts(&self) -> impl Iterator<Item = Alert<'a>> + use<'a> {
        self.alerts_and_reminders().filter(|alert| !alert.is_reminder())
    }

    /// When a pager would have shown the incident as open.
    pub fn open(&self, incident: &str) -> Spans {
        let alerts = Vec::from_iter(self.alerts().filter(|alert| alert.incident == incident));
        let ends = alerts.iter().skip(1).map(|next| next.received).chain([NEVER]);
        alerts.iter().zip(ends).filter(|(alert, _)| alert.is_problem()).map(|(it, end)| (it.received, end)).collect()
    }

    pub fn heartbeat(&self) -> Time {
        self.scenario.files.heartbeat()
    }

    /// The time until the next check, with 25% of jitter, and for the delivery.
    pub fn time_to_notice(&self) -> Time {
        CHECK_INTERVAL.max(self.heartbeat()) * 5 / 4 + GRACE
    }

    /// Late jobs and hung runs are checked after a quarter of their limit, or a minute if that is sooner.
    pub fn time_to_notice_beyond(&self, limit: Time) -> Time {
        (limit / 4).min(60 * SECOND).max(self.heartbeat()) * 5 / 4 + GRACE
    }

    /// When the host had no daemon that was in full contact with the database.
    pub fn impaired(&self, host: &str) -> Spans {
        self.during(host, FAULTS)
    }

    pub fn connected(&self, host: &str) -> Spans {
        Spans::between(parse_time(&self.scenario.start), NEVER) - self.impaired(host)
    }

    /// When a daemon was in a position to notice a problem and to deliver its alert.
    pub fn watched(&self) -> Spans {
        let (mut watched, mut interruptions) = (Spans::default(), Vec::new());
        for host in self.hosts() {
            watched = watched | self.connected(host);
            // Any daemon may be the one that checks. It is replaced once it has missed three heartbeats and another's
            // next heartbeat has shown that. After its return, it gives the others two heartbeats to return too.
            let absent = self.during(host, &[State::Down, State::Cut]);
            interruptions.extend(absent.iter().skip(1).map(|(from, _)| (from, from + 4 * self.heartbeat())));
            interruptions.extend(self.impaired(host).iter().map(|(_, to)| (to, to + 2 * self.heartbeat() + GRACE)));
            interruptions.extend(self.during(host, &[State::Degraded, State::Upgrading]).iter());
        }
        // The delay between deliveries doubles, so it is about as long as the outage has been.
        let outages = self.during("", &[State::ReceiverDown]);
        interruptions.extend(outages.iter().map(|(from, to)| (from, to + (2 * (to - from)).min(LONGEST_BACKOFF))));
        (watched & Spans::between(0, self.now)) - Spans::from_iter(interruptions)
    }

    /// Returns the earliest time at which the cluster can have decided to send the alert.
    pub fn decided_after(&self, alert: &Alert<'_>) -> Time {
        let before = self.watched() & Spans::between(0, alert.received);
        before.iter().rfind(|(from, to)| to - from >= GRACE).map_or(0, |(_, to)| to - GRACE)
    }
}
