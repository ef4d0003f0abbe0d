//! Explains a trigger that has no run.

use chrono::{DateTime, TimeDelta, Utc};

use super::{Evidence, Finding, local, upstream};
use crate::fleet::{HostPattern, Label};
use crate::job::Job;
use crate::job::schedule::Schedule;
use crate::operator::timestamp;
use crate::store::{PauseDetails, RangeAt, StoredJobState};
use crate::trigger::{MissedReason, RangeKind};

/// Returns the user and reason of a pause, as a phrase to follow "paused".
pub(super) fn pause_details(by: Option<&str>, reason: Option<&str>) -> String {
    let by = by.map_or_default(|by| format!(" by {by}"));
    let because = reason.filter(|reason| !reason.is_empty()).map(|reason| format!(" because {reason:?}"));
    format!("{by}{}", because.unwrap_or_default())
}

/// Names the host that a per-host trigger belongs to; empty for a trigger that any host can run.
pub(super) fn for_target(target: &str) -> String {
    if target.is_empty() { String::new() } else { format!(" for host {target}") }
}

/// Explains why a trigger was missed.
pub fn describe_missed_reason(reason: MissedReason) -> &'static str {
    match reason {
        MissedReason::Superseded => "no host could run it on time, and a later trigger was caught up instead",
        MissedReason::StartDeadline => "it could not start within `start_deadline`",
        MissedReason::TooOld => "no host could run it on time, and it became older than `catch_up_max_age`",
        MissedReason::NoCatchUp => "no host could run it on time, and the job has `catch_up = \"none\"`",
        MissedReason::Paused => "the job was paused",
        MissedReason::Edited => "the job was added, removed or edited before the trigger was processed",
        MissedReason::Blackout => "it fell in a blackout period",
        MissedReason::TooMany => "no host could run it on time, and later triggers used up `catch_up_max_runs`",
        MissedReason::NoHost => "no live host was eligible to run it",
        MissedReason::Drained => "its host was drained",
        MissedReason::Restored => "the database was restored from a backup, so it is unknown whether it ran",
        MissedReason::Parameters => "no live host had a job definition that accepts the given parameters",
    }
}

/// Explains a trigger that is part of a recorded range.
pub(super) fn range_finding(at: &RangeAt, job: Option<&Job>) -> Finding {
    let range = &at.range;
    let target = for_target(range.target.as_str());
    let (kind, why) = match range.kind {
        RangeKind::Paused => {
            let by = pause_details(at.paused_by.as_deref(), at.paused_reason.as_deref());
            ("paused", format!("Did not run{target}: the job was paused{by}."))
        }
        RangeKind::Blackout => ("blackout", format!("Did not run{target}: it fell in a blackout period.")),
        RangeKind::Missed => {
            let reason = MissedReason::from_column(&range.reason);
            let explanation =
                reason.map_or_else(|| range.reason.clone(), |reason| describe_missed_reason(reason).to_owned());
            let requirements =
                placement_requirements(job).filter(|_| reason == Some(MissedReason::NoHost)).unwrap_or_default();
            ("missed", format!("Missed{target}: {explanation}.{requirements}"))
        }
    };
    let (from, to) = (timestamp::display(range.from), timestamp::display(range.to));
    let all = match range.count {
        // The host that recorded the range did not have the job, so it could not count the triggers.
        0 => format!(" The same may apply to other triggers from {from} to {to}."),
        1 => String::new(),
        count => format!(" This applies to {count} triggers from {from} to {to}."),
    };
    Finding::new(kind, format!("{why}{all}"))
        .with("reason", range.reason.clone())
        .with("target", range.target.as_str())
        .with("from", timestamp::json(range.from))
        .with("to", timestamp::json(range.to))
        .with("count", range.count)
        .with("paused_by", at.paused_by.clone())
        .with("paused_reason", at.paused_reason.clone())
}

/// Returns a sentence about the job's placement requirements, if it has any.
fn placement_requirements(job: Option<&Job>) -> Option<String> {
    let placement = &job?.placement;
    let labels: Vec<_> = placement.labels.iter().map(Label::as_str).collect();
    let hosts: Vec<_> = placement.hosts.iter().map(HostPattern::as_str).collect();
    let labels = (!labels.is_empty()).then(|| format!("label {}", labels.join(", ")));
    let hosts = (!hosts.is_empty()).then(|| format!("name {}", hosts.join(", ")));
    let parts: Vec<_> = [labels, hosts].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| format!(" The job requires a host with {}.", parts.join(" and ")))
}

/// Explains a trigger for which the database has neither a run nor a range.
pub(super) fn findings(evidence: &Evidence, job: Option<&Job>) -> Vec<Finding> {
    let standing = evidence.standing.as_ref();
    let pruned_through =
        standing.and_then(|standing| standing.pruned_through).filter(|through| *through >= evidence.at);
    // Only the history shows when a downstream job was due.
    let known_times = job.filter(|job| job.after.is_empty() || pruned_through.is_none());
    if let Some(finding) = known_times.and_then(|job| unscheduled_finding(evidence.at, job)) {
        return vec![finding];
    }
    if evidence.at > evidence.now {
        let pause = pause_finding(evidence).map_or_default(|pause| format!(" {}", pause.sentence));
        return vec![Finding::new("not_due", format!("Not due yet.{pause}"))];
    }
    if let Some(through) = pruned_through {
        let sentence =
            format!("No record is left: the history has been pruned through {}.", timestamp::display(through));
        return vec![Finding::new("pruned", sentence).with("pruned_through", timestamp::json(through))];
    }
    let mut findings: Vec<_> =
        pause_finding(evidence).into_iter().chain(no_eligible_host_finding(evidence, job)).collect();
    let processed_through =
        standing.and_then(|standing| standing.caught_up_through.iter().map(|(_, through)| *through).min());
    findings.push(match processed_through {
        None => {
            Finding::new("unknown", "No host has registered the job. Start a daemon whose configuration includes it.")
        }
        Some(through) if through < evidence.at => {
            let state = if pause_finding(evidence).is_some() {
                "`cronlatch runs` does not list it"
            } else {
                "No host has claimed it"
            };
            Finding::new("open", format!("{state} yet."))
        }
        Some(_) if job.is_none() => Finding::new(
            "unknown",
            "The job is not in this host's configuration, and nothing is recorded for this time.",
        ),
        Some(_) => Finding::new(
            "unknown",
            "Nothing is recorded for this time. The job was new, had just been edited, or had a different schedule.",
        ),
    });
    findings
}

/// Returns a finding if the job is not scheduled to run at `at`.
fn unscheduled_finding(at: DateTime<Utc>, job: &Job) -> Option<Finding> {
    let schedule = &job.schedule;
    if !job.enabled {
        return Some(Finding::new("disabled", "The job is disabled (`enabled = false`)."));
    }
    if schedule.is_manual() {
        let sentence = match job.after.as_slice() {
            [] => "The job has no schedule. It runs only on request.".to_owned(),
            after => upstream::describe_rule(after),
        };
        return Some(Finding::new("not_an_instant", sentence));
    }
    let second = TimeDelta::seconds(1);
    let passed = schedule.count_between(at - second, at);
    if passed.blacked_out.is_some_and(|span| span.last == at) {
        return Some(Finding::new("blackout", "This time falls in a blackout period, so the job does not run."));
    }
    if passed.live.is_some_and(|span| span.last == at) {
        return None;
    }
    let (before, after) = (previous_time(schedule, at), schedule.next_after(at));
    let zone = schedule.zone();
    let nearest: Vec<_> = [before, after].into_iter().flatten().map(|near| local(near, zone)).collect();
    let nearest = match nearest.as_slice() {
        [] => "The schedule has no run times.".to_owned(),
        [one] => format!("The nearest is {one}."),
        [previous, next, ..] => format!("The previous one is {previous}. The next is {next}."),
    };
    let sentence = format!("This is not a scheduled time of the job ({}). {nearest}", schedule.describe());
    Some(
        Finding::new("not_an_instant", sentence)
            .with("before", before.map(timestamp::json))
            .with("after", after.map(timestamp::json)),
    )
}

/// Returns the last scheduled time before `at`, searching windows of increasing length.
fn previous_time(schedule: &Schedule, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
    const DAYS: [i64; 5] = [1, 31, 366, 1_464, 36_525];
    let through = at - TimeDelta::seconds(1);
    DAYS.iter().find_map(|days| Some(schedule.count_between(through - TimeDelta::days(*days), through).live?.last))
}

/// Returns a finding if the trigger falls in the job's current or latest pause. Such triggers are only recorded when
/// the pause ends.
fn pause_finding(evidence: &Evidence) -> Option<Finding> {
    let standing = evidence.standing.as_ref()?;
    let pause = pause_at(standing, evidence.at)?;
    let until = pause.until.map_or_default(|until| format!(" until {}", timestamp::display(until)));
    let since = pause.from.map_or_default(|from| format!(" from {}", timestamp::display(from)));
    let details = pause_details(pause.by.as_deref(), pause.reason.as_deref());
    let is = if standing.is_paused { "is" } else { "was" };
    Some(
        Finding::new("paused", format!("The job {is} paused{since}{until}{details}."))
            .with("paused_by", pause.by.clone())
            .with("paused_reason", pause.reason.clone())
            .with("from", pause.from.map(timestamp::json))
            .with("to", pause.until.map(timestamp::json)),
    )
}

/// Returns the job's current or latest pause if it contains `at`.
pub(super) fn pause_at(standing: &StoredJobState, at: DateTime<Utc>) -> Option<&PauseDetails> {
    let pause = standing.pause.as_ref()?;
    (pause.from.is_some_and(|from| from <= at) && pause.until.is_none_or(|until| until > at)).then_some(pause)
}

/// Returns a finding if no known host meets the job's placement requirements.
fn no_eligible_host_finding(evidence: &Evidence, job: Option<&Job>) -> Option<Finding> {
    let requirements = placement_requirements(job)?;
    let placement = &job?.placement;
    let none = !evidence.hosts.iter().any(|host| !host.is_lock_service() && placement.admits(&host.name, &host.labels));
    none.then(|| Finding::new("no_host", format!("No host with a daemon is eligible to run it.{requirements}")))
}
