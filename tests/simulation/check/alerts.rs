//! Rules 5, 6 and 8 for alerts: the webhook hears of each series of failures, each overdue job and each recovery.

use serde_json::Value;

use super::Check;
use super::exemptions::leaves_overdue_open;
use super::lateness::Bound::{self, Certain, Possible};
use super::lateness::Subject;
use super::model::{GRACE, Model};
use super::outcome::{Outcome, Verdict, latest};
use super::receiver::job_incident;
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND, parse_time};
use crate::simulation::trace::{Row, State, clock};

pub const CHECKS: &[Check] =
    &[failures, misses_in_outages, false_alerts, recoveries, false_overdue, unwanted_overdue, missing_overdue];

/// Returns the first delivery of each alert about the job's state.
fn alerts<'a>(model: &Model<'a>, job: &str, target: &str) -> Vec<(Time, &'a str, &'a Value)> {
    let all = model.alerts().filter(|alert| alert.incident == job_incident(job, target));
    all.map(|alert| (alert.received, alert.event, alert.fields)).collect()
}

/// Whether alerts are expected to arrive within seconds during this time.
pub fn is_prompt(model: &Model<'_>, job: &str, from: Time, to: Time) -> bool {
    to < model.now
        && model.is_calm(from - 30 * SECOND, to)
        && !model.was("", State::ReceiverDown, from - 300 * SECOND, to)
        && !model.was(job, State::Muted, from - model.time_to_notice(), to)
        && model.stable(job, from - GRACE, to).is_some()
}

/// Returns the outcomes that were the job's latest when they ended.
pub fn decisive<'a>(outcomes: &[Outcome<'a>]) -> Vec<Outcome<'a>> {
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
            let subject = Subject { model, job, target };
            failures
                .retain(|failure| !subject.is_missed_in_a_drain(failure) && !subject.is_missed_in_an_outage(failure));
            failures.retain(|failure| !subject.is_replaced_before_report(failure));
            failures.dedup_by_key(|failure| failure.time);
            let Some(first) = failures.first() else { continue };
            let Some(definition) = model.stable(job, first.ended - GRACE, model.now) else { continue };
            let needed = usize::try_from(definition.number("failures_before_notice", 1)).unwrap();
            let Some(last) = failures.get(needed - 1) else { continue };
            let is_delivered = last.ended < model.now - 30 * SECOND
                && !model.was("", State::ReceiverDown, model.now - 400 * SECOND, model.now);
            let is_open =
                alerts.iter().rfind(|(time, event, _)| *time <= began + GRACE && !["overdue", "late"].contains(event));
            let may_be_merged = model.may_merge_series(began);
            let is_reported = is_open.is_some_and(|(_, event, _)| *event == "failure")
                || alerts.iter().any(|(time, event, alert)| {
                    let is_of_series = alert["id"].as_str().is_none_or(|id| {
                        model.trace.rows.get(id).is_some_and(|row| {
                            row.ended() >= began
                                && (row.ended() <= since || series[series.len() - 1].verdict != Verdict::Success)
                        })
                    });
                    let row = alert["id"].as_str().and_then(|id| model.trace.rows.get(id));
                    // A lost run ends when it is recorded, which an outage can delay until after the later series.
                    let is_earlier = |row: &Row| row.ended() < began || row.state == "lost" && row.at < first.time;
                    let is_merged = may_be_merged && *time >= last.ended && row.is_some_and(is_earlier);
                    let is_overtaken = row.is_some_and(|row| model.may_be_recorded_after(last, row));
                    *event == "failure" && *time >= began && (is_of_series || is_merged || is_overtaken)
                });
            let end = if series[series.len() - 1].verdict == Verdict::Success { since } else { model.now };
            let is_withheld = model.is_withheld(subject, first.ended..last.ended, end)
                || model.is_replaced_in_mute(subject, last.ended, "overdue");
            if is_delivered && !is_reported && !is_withheld {
                model.report("no_failure_alert", format!("no alert for {job}@{} {target}", clock(last.time)));
            }
        }
    }
}

/// Alert rule 6: an outage after which a job resumes by itself sends no alert about the job's missed times.
fn misses_in_outages(model: &Model<'_>) {
    let reachable: Spans =
        model.hosts().map(|host| Spans::always() - model.during(host, &[State::Down, State::Cut])).collect();
    let is_unclaimed = |alert: &Value| {
        alert["reason"] == "too_old" || alert["reason"] == "start_deadline" && alert["trigger"] == "catch_up"
    };
    for alert in model.alerts().filter(|alert| alert.event == "failure" && is_unclaimed(alert.fields)) {
        let time = parse_time(alert.fields["scheduled_until"].as_str().unwrap_or(alert.text("scheduled_at")));
        let Some(job) = model.stable(alert.text("job"), time, alert.received) else { continue };
        if job.splay() == 0 && job.resumes_after(time) && !reachable.touches(time - SECOND, time + GRACE) {
            model.report("alert_after_outage", format!("{} for {}", alert.incident, clock(time)));
        }
    }
}

fn false_alerts(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let (outcomes, alerts) = (model.outcomes(job, target), alerts(model, job, target));
        for (index, (time, _, alert)) in alerts.iter().enumerate().filter(|(_, alert)| alert.1 == "recovery") {
            let at = clock(*time);
            let is_still_overdue = index >= 2 && leaves_overdue_open(alerts[index - 1].2, alerts[index - 2].2);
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

/// A lost run always alerts (alert rule 6), but only once its rerun has ended without repairing it (run rule 5). This reads
/// "the first success after an alert" as leaving out the successes of other triggers before then.
fn last_attempt_ended(model: &Model<'_>, alert: &Value, received: Time) -> Time {
    let is_reported = |row: &&Row| row.state == "lost" && alert["id"] == row.id;
    let attempts = model.triggers.iter().filter(|attempts| attempts.iter().any(is_reported)).flatten();
    let unsuccessful = attempts.filter(|row| row.state != "succeeded");
    unsuccessful.map(|row| row.ended()).filter(|ended| *ended <= received).max().unwrap_or(0)
}

/// `recovery` follows the first success after an alert within seconds.
fn recoveries(model: &Model<'_>) {
    for (job, target) in model.subjects() {
        let (outcomes, alerts) = (decisive(&model.outcomes(job, target)), alerts(model, job, target));
        for (index, (received, event, alert)) in alerts.iter().enumerate().filter(|(_, alert)| alert.1 != "recovery") {
            let since = match alert["silent_since"].as_str() {
                _ if *event == "late" => *received,
                Some(since) => parse_time(since) + 1,
                None => alert["finished_at"].as_str().map_or(*received, parse_time),
            };
            let since = since.max(last_attempt_ended(model, alert, *received));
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

/// Returns the times that count toward `alert_if_no_success`. A drain that holds up an upstream job does not.
fn counted_time(subject: Subject<'_>, excused: Bound, from: Time, to: Time) -> Spans {
    Spans::between(from, to) - subject.chain().iter().map(|it| it.excused(excused)).collect()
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
        let counted =
            counted_time(Subject { model, job, target: alert["target"].as_str().unwrap() }, Certain, since, *time)
                .length();
        if are_all_stable(model, since, *time) && counted < limit - SECOND {
            model.report("false_overdue", format!("{job} is overdue at {} after {} s", clock(*time), counted / SECOND));
        }
    }
}

/// Alert rule 4: a job that is removed or disabled is not overdue, in an alert or in `status`.
fn unwanted_overdue(model: &Model<'_>) {
    let alerts = model.alerts().filter(|alert| alert.event == "overdue");
    let mut reports = Vec::from_iter(alerts.map(|it| (it.text("job"), model.decided_after(&it), it.received)));
    for inspection in &model.trace.inspections {
        let overdue = inspection.problems.iter().filter(|(kind, _)| *kind == "overdue");
        reports.extend(overdue.map(|(_, job)| (job.as_str(), inspection.time, inspection.time)));
    }
    // A host that has died for good keeps its jobs until it has missed three heartbeats and the others have noticed.
    let settling = if model.hosts().any(|host| model.has_left(host)) { 5 * model.heartbeat() + GRACE } else { 0 };
    let is_unwanted = |(job, from, to): &(&str, Time, Time)| !model.ever(job, from - settling, *to, Job::is_wanted);
    if let Some((job, _, at)) = reports.into_iter().find(is_unwanted) {
        model.report("unwanted_overdue", format!("{job} is overdue at {} although it is switched off", clock(at)));
    }
}

/// This includes the copy of a host that has stopped. That of a dead host is left to `host_down`.
fn missing_overdue(model: &Model<'_>) {
    for subject @ Subject { job, target, .. } in model.defined_subjects() {
        let successes = model.rows().filter(|row| row.job == job && row.target == target && row.state == "succeeded");
        let mut successes: Vec<_> = successes.map(|row| row.ended()).chain([model.now - SECOND]).collect();
        successes.sort_unstable();
        for (since, until) in successes.windows(2).map(|pair| (pair[0], pair[1])) {
            let until = until.min(model.during(target, &[State::Forgotten]).next(since));
            let Some(definition) = model.stable(job, since, until) else { continue };
            let Some(limit) = definition.duration("alert_if_no_success") else { continue };
            let counted = counted_time(subject, Possible, since, until);
            let overdue_at = counted.reaches(limit);
            let overdue = Spans::between(overdue_at, until) & counted & model.watched();
            let dead = subject.left_to_host_down(Possible) - model.during(target, &[State::Stopped]);
            let reportable = overdue - dead - model.during(job, &[State::Muted]);
            let Some((from, _)) = reportable.first_longer_than(model.time_to_notice()) else { continue };
            let is_reported = |(time, event, _): &(Time, &str, _)| {
                *event == "overdue" && (since..=from + model.time_to_notice()).contains(time)
            };
            let is_replaced = model.is_replaced_in_mute(subject, overdue_at, "failure");
            if subject.is_defined_by(definition) && !alerts(model, job, target).iter().any(is_reported) && !is_replaced
            {
                model.report(
                    "no_overdue_alert",
                    format!("{job} {target} had no success from {} to {}", clock(since), clock(from)),
                );
            }
        }
    }
}
