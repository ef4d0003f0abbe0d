//! Describes the definition of a job in words.

use std::sync::LazyLock;

use regex::Regex;

use super::job_monitoring::{describe_destinations, describe_ping, describe_thresholds};
use crate::clock::{counted, human};
use crate::job::secrets::MASK;
use crate::job::webhook::Webhooks;
use crate::job::{Command, Job, OnCrash, Overlap, Placement, Retries, RunOn};

/// Returns the main settings of a job as labels and values, without those that are unset. The values of variables and
/// the passwords in URLs are masked.
pub(crate) fn describe_definition(job: &Job, webhooks: &Webhooks) -> Vec<(&'static str, String)> {
    let reruns = match job.on_crash {
        OnCrash::Rerun { max } => Some(format!("rerun, at most {}", counted(max as usize, "time"))),
        OnCrash::Record => None,
    };
    let variables = job.env.keys().map(String::as_str).chain(job.passed_names());
    let variables = variables.map(|name| format!("{name}={MASK}"));
    let settings = [
        ("description", job.description.clone()),
        ("schedule", Some(job.describe_schedule())),
        ("expression", join(job.schedule.expressions().map(str::to_owned), "; ")),
        ("time zone", Some(job.schedule.zone().to_string())),
        ("start delay", (!job.start_delay.is_zero()).then(|| human(job.start_delay))),
        ("command", Some(describe_command(&job.command))),
        ("on stop", job.on_stop.as_ref().map(describe_command)),
        ("parameters", join(job.parameters.iter().map(|parameter| parameter.name.clone()), ", ")),
        ("user", job.process.user.clone()),
        ("directory", job.directory.as_ref().map(|path| path.display().to_string())),
        ("env", join(variables, " ")),
        ("env file", job.process.env_file.as_ref().map(|path| path.display().to_string())),
        ("runs on", Some(describe_placement(&job.placement))),
        ("lock", Some(describe_lock(job))),
        ("overlap", Some(describe_overlap(job.overlap))),
        ("timeout", job.timeout.map(human)),
        ("retries", Some(describe_retries(job.retries))),
        ("on crash", reruns),
        ("alerts", Some(describe_destinations(job, webhooks))),
        ("thresholds", Some(describe_thresholds(job))),
        ("ping", describe_ping(job)),
    ];
    settings.into_iter().filter_map(|(label, value)| Some((label, value?))).collect()
}

fn join(items: impl Iterator<Item = String>, separator: &str) -> Option<String> {
    Some(Vec::from_iter(items).join(separator)).filter(|text| !text.is_empty())
}

fn describe_command(command: &Command) -> String {
    static PASSWORD: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(://[^/:\s]*:)[^/\s]+@").expect("a valid pattern"));
    let text = match command {
        Command::Shell(line) => line.clone(),
        Command::Argv(words) => format!("{words:?}"),
    };
    PASSWORD.replace_all(&text, format!("${{1}}{MASK}@")).into_owned()
}

pub(crate) fn describe_lock(job: &Job) -> String {
    let slots = if job.lock_slots() > 1 { format!(" ({} slots)", job.lock_slots()) } else { String::new() };
    let remarks: String = job.lock_remarks().map(|remark| format!(", {remark}")).collect();
    format!("{}{slots}{remarks}", job.resource)
}

pub(crate) fn describe_placement(placement: &Placement) -> String {
    match placement.run_on {
        RunOn::One => placement.to_string(),
        RunOn::Every if placement.hosts.is_empty() && placement.labels.is_empty() => "every host".to_owned(),
        RunOn::Every => format!("{placement}, once on each"),
    }
}

pub(crate) fn describe_overlap(overlap: Overlap) -> String {
    match overlap {
        Overlap::Skip => "skip if the lock is held".to_owned(),
        Overlap::Wait(limit) => format!("wait up to {} for the lock", human(limit)),
        Overlap::Replace(limit) => format!("replace the current run, waiting up to {}", human(limit)),
    }
}

pub(crate) fn describe_retries(Retries { most, delay, longest_delay }: Retries) -> String {
    let first = human(delay.min(longest_delay));
    match most {
        0 => "none".to_owned(),
        1 => format!("1, after {first}"),
        _ if delay >= longest_delay => format!("up to {most}, each after {first}"),
        _ => format!("up to {most}, first after {first}; the delay doubles up to {}", human(longest_delay)),
    }
}
