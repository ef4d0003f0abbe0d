//! Rules 5, 6 and 8 for alerts: the webhook hears of each series of failures, each overdue job and each recovery.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Check;
use super::model::{GRACE, Model};
use super::outcome::{Outcome, Verdict, latest};
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND, parse_time};
use crate::simulation::trace::{State, clock};

pub const CHECKS: &[Check] = &[failures, false_alerts, recoveries, false_overdue, missing_overdue];

/// Returns the first delivery of each alert about the job's state.
fn alerts<'a>(model: &Model<'a>, job: &str, target: &str) -> Vec<(Time, &'a str, &'a Value)> {
    let mut seen = BTreeSet::new();
    let all = model.trace.alerts.iter().filter(|(_, it)| it["job"] == job && it["target"] == target);
    let all = all.filter(|(_, it)| seen.insert(it["notification_id"].as_str()));
    let all = all.map(|(time, alert)| (*time, alert["event"].as_str().unwrap(), alert));
    all.filter(|(_, event, _)| ["failure", "overdue", "recovery"].contains(event)).collect()
}

/// Whether alerts are expected to arrive within seconds during this time.
fn is_prompt(model: &Model<'_>, job: &str, from: Time, to: Time) -> bool {
    to < model.now
        && model.is_calm(from - 30 * SECOND, to)
        && !model.was("", State::ReceiverDown, from - 300 * SECOND, to)
        && model.stable(job, from - GRACE, to).is_some()
}

/// Returns the outcomes that were the job's latest when they ended.
fn decisive<'a>(outcomes: &[Outcome<'a>]) -> Vec<Outcome<'a>> {
    let judge = |(index, outcome): (usize, &Outcome<'a>)| {
        let (time, verdict) = latest(&outcomes[..=index])?;
        (time == outcome.time).then_some(Outcome { verdict, ..*outcome })
    };
    outcomes.iter().enumerate().filter_map(judge).collect()
}

/// Each series of failures that is long enough is reported, whatever happened to the hosts.
fn failures(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let (outcomes, alerts) = (decisive(&model.outcomes(job, target)), alerts(model, job, target));
        let mut since = 0;
        for series in outcomes.split_inclusive(|outcome| outcome.verdict == Verdict::Success) {
            let began = std::mem::replace(&mut since, series[series.len() - 1].ended);
            let mut failures: Vec<_> = series.iter().filter(|it| it.verdict == Verdict::Failure).collect();
            failures.dedup_by_key(|failure| failure.time);
            let Some(first) = failures.first() else { continue };
            let Some(definition) = model.stable(job, first.ended - GRACE, model.now) else { continue };
            let needed = usize::try_from(definition.number("failures_before_notice", 1)).unwrap();
            let Some(last) = failures.get(needed - 1) else { continue };
            let is_delivered = last.ended < model.now - 30 * SECOND
                && !model.was("", State::ReceiverDown, model.now - 400 * SECOND, model.now);
            let is_open = alerts.iter().rfind(|(time, event, _)| *time <= began + GRACE && *event != "overdue");
            // In an outage, the success before this series may be recorded after its failures. An older success sends no
            // recovery, so the alert for the previous series stands for both.
            let may_be_merged = !model.is_calm(began, began + GRACE);
            let is_reported = is_open.is_some_and(|(_, event, _)| *event == "failure")
                || alerts.iter().any(|(time, event, alert)| {
                    let is_of_series = alert["id"].as_str().is_none_or(|id| {
                        model.trace.rows.get(id).is_some_and(|row| {
                            row.ended() >= began
                                && (row.ended() <= since || series[series.len() - 1].verdict != Verdict::Success)
                        })
                    });
                    let row = alert["id"].as_str().and_then(|id| model.trace.rows.get(id));
                    let is_merged = may_be_merged && *time >= last.ended && row.is_some_and(|row| row.ended() < began);
                    *event == "failure" && *time >= began && (is_of_series || is_merged)
                });
            if is_delivered && !is_reported {
                model.report("no_failure_alert", format!("no alert for {job}@{} {target}", clock(last.time)));
            }
        }
    }
}

fn false_alerts(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let (outcomes, alerts) = (model.outcomes(job, target), alerts(model, job, target));
        for (index, (time, _, alert)) in alerts.iter().enumerate().filter(|(_, alert)| alert.1 == "recovery") {
            let at = clock(*time);
            // A late recovery from failures does not end a silence that began with the same success.
            let field = |back: usize, name: &str| alerts[index.checked_sub(back)?].2[name].as_str().map(parse_time);
            let is_still_overdue =
                field(1, "finished_at").zip(field(2, "silent_since")).is_some_and(|(success, since)| success <= since);
            if index == 0 || alerts[index - 1].1 == "recovery" && !is_still_overdue {
                model.report("extra_recovery", format!("the recovery of {job} {target} at {at} follows no alert"));
            }
            let Some(end) = outcomes.iter().position(|outcome| alert["id"] == outcome.run) else { continue };
            if latest(&outcomes[..=end])
                .is_some_and(|(time, verdict)| time > outcomes[end].time && verdict == Verdict::Failure)
            {
                model.report(
                    "false_recovery",
                    format!("{job} {target} recovered at {at} although a later time has failed"),
                );
            }
        }
    }
}

/// `recovery` follows the first success after an alert within seconds.
fn recoveries(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let (outcomes, alerts) = (decisive(&model.outcomes(job, target)), alerts(model, job, target));
        for (index, (received, event, alert)) in alerts.iter().enumerate().filter(|(_, alert)| alert.1 != "recovery") {
            let since = match alert["silent_since"].as_str() {
                Some(since) => parse_time(since) + 1,
                None => alert["finished_at"].as_str().map_or(*received, parse_time),
            };
            let Some(success) = outcomes.iter().find(|it| it.verdict == Verdict::Success && it.ended > since) else {
                continue;
            };
            let from = success.ended.max(*received);
            // After a fault, the cluster gets time to become calm first.
            let mut limits = [from + GRACE, from + 6 * GRACE].into_iter();
            let Some(limit) = limits.find(|limit| is_prompt(model, job, limit - GRACE, *limit)) else { continue };
            if !alerts[index..].iter().any(|(time, event, _)| *event == "recovery" && *time <= limit)
                && !outcomes
                    .iter()
                    .any(|it| it.verdict != Verdict::Success && (success.ended..=limit).contains(&it.ended))
                && model.stable(job, since, limit).is_some()
            {
                let rule = format!("late_recovery_after_{event}");
                model.report(
                    &rule,
                    format!("no recovery soon after {job} {target} succeeded at {}", clock(success.ended)),
                );
            }
        }
    }
}

/// Returns how much of this time counts toward `alert_if_no_success`.
fn counted_time(model: &Model<'_>, name: &str, from: Time, to: Time) -> Time {
    let (mut jobs, mut excused) = (vec![name], Vec::new());
    while let Some(name) = jobs.pop() {
        let job: &Job = &model.files(from, to).next().unwrap().jobs[name];
        let (first, last) = job.active_period();
        excused.extend([(0, first), (last, to)].into_iter().chain(job.blackout()));
        excused.extend(model.periods(name, State::Paused).map(|pause| (pause.from, pause.to)));
        jobs.extend(job.list("after"));
    }
    excused.sort_unstable();
    let (mut counted, mut cursor) = (0, from);
    for (start, end) in excused.into_iter().chain([(to, to)]).filter(|(start, end)| start <= end) {
        counted += (start.min(to) - cursor).max(0);
        cursor = cursor.max(end);
    }
    counted
}

fn are_all_stable(model: &Model<'_>, from: Time, to: Time) -> bool {
    model.files(from, to).count() == 1
}

fn false_overdue(model: &Model<'_>) {
    for (time, alert) in model.trace.alerts.iter().filter(|(_, alert)| alert["event"] == "overdue") {
        let (job, since) = (alert["job"].as_str().unwrap(), parse_time(alert["silent_since"].as_str().unwrap()));
        let Some(limit) = model.stable(job, since, *time).and_then(|job| job.duration("alert_if_no_success")) else {
            continue;
        };
        let counted = counted_time(model, job, since, *time);
        if are_all_stable(model, since, *time) && counted < limit - SECOND {
            model.report("false_overdue", format!("{job} is overdue at {} after {} s", clock(*time), counted / SECOND));
        }
    }
}

fn missing_overdue(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let successes = model.rows().filter(|row| row.job == job && row.target == target && row.state == "succeeded");
        let mut successes: Vec<_> = successes.map(|row| row.ended()).chain([model.now - SECOND]).collect();
        successes.sort_unstable();
        for (since, until) in successes.windows(2).map(|pair| (pair[0], pair[1])) {
            let Some(definition) = model.stable(job, since, until) else { continue };
            let Some(limit) = definition.duration("alert_if_no_success") else { continue };
            let from = until - 60 * SECOND;
            let is_reported =
                |(time, event, _): &(Time, &str, _)| *event == "overdue" && (since..=until).contains(time);
            if from > since
                && are_all_stable(model, since, until)
                && definition.runs_everywhere() != target.is_empty()
                && counted_time(model, job, since, from) > limit
                && counted_time(model, job, from, until) == until - from
                && is_prompt(model, job, from, until)
                && !alerts(model, job, target).iter().any(is_reported)
            {
                model.report(
                    "no_overdue_alert",
                    format!("{job} {target} had no success from {} to {}", clock(since), clock(until)),
                );
            }
        }
    }
}
