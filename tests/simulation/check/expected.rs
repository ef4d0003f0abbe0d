//! An alert means that someone has to act: a scenario that lists its alerts gets exactly those.
//!
//! For healthy jobs and planned work, the list is empty.

use super::Check;
use super::model::Model;
use super::receiver::Alert;
use crate::simulation::scenario::{ExpectedAlert, SECOND, parse_time};

pub const CHECKS: &[Check] = &[listed_alerts];

fn listed_alerts(model: &Model<'_>) {
    let Some(expected) = &model.scenario.alerts else { return };
    let elapsed = |alert: &Alert<'_>| alert.received - parse_time(&model.scenario.start);
    let mut received = Vec::from_iter(model.alerts_and_reminders());
    for expected @ ExpectedAlert { event, incident, between: [from, to], says } in expected {
        let matches = |alert: &Alert<'_>| {
            alert.event == event
                && alert.incident == incident
                && (*from..=*to).contains(&elapsed(alert))
                && alert.text("text").contains(says)
        };
        match received.iter().position(matches) {
            Some(index) => _ = received.remove(index),
            None => model.report("missing_alert", format!("{expected:?}")),
        }
    }
    for alert @ Alert { event, incident, .. } in &received {
        let text = format!("{event} of {incident} after {} s: {}", elapsed(alert) / SECOND, alert.fields["text"]);
        model.report("unexpected_alert", text);
    }
}
