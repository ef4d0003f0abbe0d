//! Warnings about schedules that are valid but probably not what was intended.

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::config::document::Located;
use crate::config::duration::{self, DAY, HOUR};
use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;
use crate::config::schedule_keys::{RawSchedule, TriggerKey, periods};
use crate::job::schedule::ScheduleWarning;
use crate::job::{CatchUp, Job};

pub fn warnings(job: &Job, keys: &RawJob, now: DateTime<Utc>) -> Vec<Problem> {
    let schedule = &keys.schedule;
    let Some(trigger) = schedule.trigger.located().filter(|_| !job.schedule.is_manual()) else { return Vec::new() };
    let mut warnings: Vec<Problem> = expression_warnings(job, &trigger.value, now);
    if let Some(expired) = expired(job, trigger, schedule, now) {
        warnings.push(expired);
        return warnings;
    }
    warnings.extend(expired_expressions(job, &trigger.value, now));
    let period = periods(&job.schedule, now).min();
    warnings.extend(uneven_interval(trigger));
    warnings.extend(period.and_then(|period| long_splay(schedule, period)));
    warnings.extend(period.and_then(|period| short_catch_up_age(job, keys, period)));
    warnings.extend(periods(&job.schedule, now).max().and_then(|period| short_alert(keys, period)));
    warnings
}

fn expression_warnings(job: &Job, trigger: &TriggerKey, now: DateTime<Utc>) -> Vec<Problem> {
    let TriggerKey::Expressions(expressions) = trigger else { return Vec::new() };
    let to_problem = |caution: ScheduleWarning| {
        let expression = expressions.get(caution.expression)?;
        Some(expression.location.problem_from(caution))
    };
    job.schedule.warnings(now).into_iter().filter_map(to_problem).collect()
}

/// Warns about expressions that match no future time while others still do.
fn expired_expressions(job: &Job, trigger: &TriggerKey, now: DateTime<Utc>) -> Vec<Problem> {
    let TriggerKey::Expressions(expressions) = trigger else { return Vec::new() };
    let expired = job.schedule.expired_expressions(now).into_iter().filter_map(|index| expressions.get(index));
    expired
        .map(|expression| expression.location.problem("This expression matches no future time.", "Remove it."))
        .collect()
}

/// Warns about a job that has no future scheduled times.
fn expired(job: &Job, trigger: &Located<TriggerKey>, keys: &RawSchedule, now: DateTime<Utc>) -> Option<Problem> {
    if job.schedule.next_after(now).is_some() {
        return None;
    }
    let window = keys.active_until.located().or(keys.active_from.located());
    let window = window.filter(|_| !matches!(trigger.value, TriggerKey::At(_)));
    let location = window.map_or(&trigger.location, |window| &window.location);
    let message = "The job has no future scheduled times, so it no longer runs automatically.";
    Some(location.problem(message, "Use a later date, or remove the job."))
}

/// Warns about an interval such as `"7h"`, which fires at different times each day. For intervals under an hour, the
/// time of day is assumed not to matter.
fn uneven_interval(trigger: &Located<TriggerKey>) -> Option<Problem> {
    let TriggerKey::Every(period) = trigger.value else { return None };
    let (seconds, day) = (period.as_secs(), DAY.as_secs());
    let is_even = day % seconds == 0 || seconds % day == 0;
    (period >= HOUR && !is_even).then(|| {
        let message = format!(
            "An interval of {} does not divide a day evenly, so the job runs at different times each day.",
            duration::format(period)
        );
        trigger.location.problem(message, "Use a divisor of 24h, or use `schedule`.")
    })
}

fn long_splay(keys: &RawSchedule, period: Duration) -> Option<Problem> {
    let splay = keys.splay.located().filter(|splay| splay.value > period)?;
    let message = format!(
        "This is longer than the shortest interval between triggers ({}), so a run may not start until the next one \
         is due.",
        duration::format(period)
    );
    Some(splay.location.problem(message, "Decrease it.").cross_key())
}

fn short_catch_up_age(job: &Job, keys: &RawJob, period: Duration) -> Option<Problem> {
    let max_age = keys.catch_up.max_age.located().filter(|max_age| max_age.value < period)?;
    matches!(job.catch_up, CatchUp::All { .. }).then(|| {
        let message = format!(
            "This is shorter than the interval between triggers ({}), so at most one missed trigger is caught up.",
            duration::format(period)
        );
        max_age
            .location
            .problem(message, format!("Increase it to at least \"{}\".", duration::format(period)))
            .cross_key()
    })
}

/// Warns about an alert that fires between normal runs, such as every Sunday for a job that runs on weekdays.
fn short_alert(keys: &RawJob, period: Duration) -> Option<Problem> {
    let alert = keys.notices.alert_if_no_success.located()?;
    alert.value.is_some_and(|alert| alert <= period).then(|| {
        let message = format!(
            "Triggers can be {} apart, so this alert fires even if every run succeeds.",
            duration::format(period)
        );
        alert.location.problem(message, "Make it longer than that interval plus the longest run time.").cross_key()
    })
}
