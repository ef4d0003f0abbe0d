//! A forecast is compared with the history, up to the first moment at which a race decides.

use super::Check;
use super::model::Model;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::SECOND;
use crate::simulation::trace::{Prediction, Row, Trace, clock};

pub const CHECKS: &[Check] = &[predictions];

/// Daemons need a moment to hand a lock over, and events that are closer than this can happen in either order.
const TOLERANCE: Time = 4 * SECOND;

/// Returns the time of the first close call on any lock, or else the end of the forecast.
fn horizon(trace: &Trace) -> Time {
    let mut events = Vec::new();
    for it in &trace.predictions {
        let job = &trace.versions[0].1.jobs[&it.job];
        events.extend((!it.is_open).then_some((&it.lock, it.due, "due")));
        events.extend(it.hold.filter(|_| it.reason != "replaced").map(|(_, end)| (&it.lock, end, "end")));
        let deadline = if it.is_open { it.waits_until } else { it.due + job.wait_for() };
        let stopped_waiting = it.hold.map_or(it.waits_until, |(start, _)| start);
        let is_near_deadline = stopped_waiting > it.due && stopped_waiting > deadline - TOLERANCE;
        events.extend(is_near_deadline.then_some((&it.lock, deadline, "deadline")));
    }
    // A downstream run is due at the very end of its upstream run, and never before it.
    let is_caused = |time| trace.predictions.iter().any(|it| it.is_downstream && it.due == time);
    let is_race = |a: &(_, Time, &str), b: &(_, Time, &str)| {
        a.0 == b.0 && (a.1 - b.1).abs() < TOLERANCE && !(a.1 == b.1 && a.2 != b.2 && is_caused(a.1))
    };
    let races = events.iter().enumerate().filter(|(index, a)| events[..*index].iter().any(|b| is_race(a, b)));
    races.map(|(_, event)| event.1).fold(trace.predicted.end, Time::min) - 2 * TOLERANCE
}

/// The predictions whose outcome is decided before the horizon.
pub fn comparable(trace: &Trace) -> impl Iterator<Item = &Prediction> {
    let horizon = horizon(trace);
    trace.predictions.iter().filter(move |it| it.hold.map_or(it.waits_until, |(start, _)| start) < horizon)
}

fn predictions(model: &Model<'_>) {
    let is_for = |it: &Prediction, row: &Row| (&row.job, &row.target, row.at) == (&it.job, &it.target, it.at);
    for it in comparable(model.trace) {
        let Some(row) = model.rows().find(|row| is_for(it, row)) else {
            model.report("forecast_has_extra_run", format!("{it:?}"));
            continue;
        };
        let blocker = row.blocked_by.as_ref().map(|run| model.trace.rows[run].job.as_str());
        let is_same_outcome = match (it.hold, row.claimed) {
            (Some((start, _)), Some(claimed)) => (start - claimed).abs() < TOLERANCE,
            (None, None) => it.reason == row.reason || it.is_open && row.reason == "start_deadline",
            _ => false,
        };
        if !is_same_outcome
            || it.holder.is_some()
                && !it.is_open
                && it.reason != "superseded"
                && blocker.is_some()
                && it.holder.as_deref() != blocker
        {
            let claimed = row.claimed.map(clock);
            model.report(
                "forecast_differs",
                format!("{} was claimed at {claimed:?} after {blocker:?}, not {it:?}", row.name()),
            );
        }
    }
    let period = model.trace.predicted.start + TOLERANCE..horizon(model.trace);
    for row in model.rows().filter(|row| period.contains(&row.created) && row.reason != "paused") {
        if !model.trace.predictions.iter().any(|it| is_for(it, row)) {
            model.report("forecast_lacks_run", row.name());
        }
    }
}
