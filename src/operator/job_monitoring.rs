//! Describes in words how a job is monitored. It shows no command or URL, because those can contain secrets.

use crate::clock::human;
use crate::job::lateness::HangLimit;
use crate::job::webhook::Webhooks;
use crate::job::{AlertEvent, Job};

/// The events that report a problem of a job.
const PROBLEMS: &[AlertEvent] = &[
    AlertEvent::Failure,
    AlertEvent::Late,
    AlertEvent::Overdue,
    AlertEvent::TooLong,
    AlertEvent::TooShort,
    AlertEvent::OnStopFailed,
];

/// Lists where the job's alerts go.
pub(crate) fn describe_destinations(job: &Job, webhooks: &Webhooks) -> String {
    let mut destinations = Vec::from_iter(job.notify.iter().map(|name| describe_webhook(name, job, webhooks)));
    for event in [AlertEvent::Failure, AlertEvent::Recovery] {
        destinations.extend(job.command_for(event).map(|(key, _)| format!("{key} command")));
    }
    if destinations.is_empty() { "none; set notify or on_failure".to_owned() } else { destinations.join(", ") }
}

fn describe_webhook(name: &str, job: &Job, webhooks: &Webhooks) -> String {
    let is_left_out = |event: &&AlertEvent| webhooks.get(name).is_some_and(|webhook| !webhook.wants(**event));
    let problems = PROBLEMS.iter().chain(job.alert_on_output.then_some(&AlertEvent::Output));
    let left_out = Vec::from_iter(problems.filter(is_left_out).map(|event| event.as_str()));
    if left_out.is_empty() {
        return format!("webhook {name}");
    }
    format!("webhook {name} (except {})", left_out.join(", "))
}

/// Lists what counts as a problem. Without a destination, it shows only in `status`.
pub(crate) fn describe_thresholds(job: &Job) -> String {
    let failures = match job.notices.as_ref().map_or(1, |notices| notices.failures_before_notice) {
        1 => "any failure".to_owned(),
        count => format!("{count} failures in a row"),
    };
    let expected = job.expect_duration.unwrap_or_default();
    let too_long = match job.hang_limit() {
        HangLimit::After(max) => Some(format!("a run longer than {}", human(max))),
        HangLimit::Usual => Some("a run far longer than usual".to_owned()),
        HangLimit::Never => None,
    };
    let thresholds = [
        Some(failures),
        job.late_after().map(|limit| format!("no start within {} of a due time", human(limit))),
        job.alert_if_no_success.map(|limit| format!("no success for {}", human(limit))),
        too_long,
        expected.min.map(|min| format!("a success shorter than {}", human(min))),
        job.alert_on_output.then(|| "any output".to_owned()),
    ];
    Vec::from_iter(thresholds.into_iter().flatten()).join("; ")
}

/// Returns the host of the job's `ping_url`.
pub(crate) fn describe_ping(job: &Job) -> Option<String> {
    Some(job.notices.as_ref()?.ping_url.as_ref()?.host())
}
