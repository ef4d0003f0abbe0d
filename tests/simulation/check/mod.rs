//! Compares a trace with `docs/internals/run-rules.md`, `docs/guarantees.md` and `docs/alerts.md`. It imports nothing
//! from the product.
//!
//! While hosts disagree about a job, anything that one of its definitions allows is accepted, and only what all of them
//! require is demanded. Rules that promise promptness are checked only where no fault explains a delay.
//! `exemptions` lists everything else that the checker lets pass.

mod absent_hosts;
mod activity;
mod alerts;
mod cluster_alerts;
mod declines;
mod definition;
mod ends;
mod excuses;
mod exemptions;
mod expected;
mod forecast;
mod history;
mod host_choice;
mod incidents;
mod lateness;
mod model;
mod outcome;
mod pauses;
mod progress;
mod queue_length;
mod receiver;
mod repeats;
mod restarts;
mod safety;
mod silence;
mod spans;
mod stopping;
mod waiting;

use serde::{Deserialize, Serialize};

use super::runtime::Time;
use super::scenario::Scenario;
use super::trace::Trace;
pub use forecast::comparable;
use model::Model;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Violation {
    pub rule: String,
    pub text: String,
}

type Check = fn(&Model<'_>);

fn apply(checks: &[&[Check]], scenario: &Scenario, trace: &Trace, now: Time) -> Vec<Violation> {
    let model = Model::new(scenario, trace, now);
    checks.iter().copied().flatten().for_each(|check| check(&model));
    model.into_violations()
}

/// Returns what is still to happen. It is a violation only if it lasts.
pub fn progress(scenario: &Scenario, trace: &Trace, now: Time) -> Vec<Violation> {
    apply(&[progress::CHECKS, stopping::PROGRESS], scenario, trace, now)
}

pub fn all(scenario: &Scenario, trace: &Trace, now: Time) -> Vec<Violation> {
    let checks = [
        safety::CHECKS,
        waiting::CHECKS,
        ends::CHECKS,
        queue_length::CHECKS,
        pauses::CHECKS,
        progress::CHECKS,
        stopping::CHECKS,
        stopping::PROGRESS,
        activity::CHECKS,
        restarts::CHECKS,
        host_choice::CHECKS,
        declines::CHECKS,
        history::CHECKS,
        outcome::CHECKS,
        alerts::CHECKS,
        cluster_alerts::CHECKS,
        silence::CHECKS,
        absent_hosts::CHECKS,
        incidents::CHECKS,
        repeats::CHECKS,
        expected::CHECKS,
        forecast::CHECKS,
    ];
    apply(&checks, scenario, trace, now)
}
