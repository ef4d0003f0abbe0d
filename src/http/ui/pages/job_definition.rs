//! The part of a job's page that shows its definition.

use std::collections::BTreeSet;

use maud::{Html, html};

use crate::clock::{counted, human};
use crate::daemon::JobSet;
use crate::http::ui::data::jobs::JobSummary;
use crate::http::ui::data::snapshot::Snapshot;
use crate::http::ui::html::components::job_link;
use crate::http::ui::viewer::Viewer;
use crate::job::{Command, Job, OnCrash};
use crate::operator::job_definition::{describe_lock, describe_overlap, describe_placement, describe_retries};
use crate::operator::job_monitoring::{describe_destinations, describe_ping, describe_thresholds};

/// Shows the job as this host has it configured. Dependencies include those that only other hosts have.
pub fn definition(viewer: &Viewer, summary: &JobSummary<'_>, plan: &JobSet, snapshot: Option<&Snapshot>) -> Html {
    let registered = snapshot.into_iter().flat_map(|snapshot| &snapshot.jobs.dependencies);
    let local = plan.jobs().flat_map(|job| job.after.iter().map(|after| (job.name.as_str(), after.as_str())));
    let (name, mut upstream, mut downstream) = (summary.name.as_str(), BTreeSet::new(), BTreeSet::new());
    for (job, after) in registered.map(|(job, after)| (job.as_str(), after.as_str())).chain(local) {
        upstream.extend((job == name).then_some(after));
        downstream.extend((after == name).then_some(job));
    }
    html! {
        dl.facts.definition {
            @if let Some(job) = summary.job { (schedule(job)) }
            (job_links("Upstream", &upstream))
            (job_links("Downstream", &downstream))
            @if let Some(job) = summary.job { (execution(viewer, job)) (monitoring(job, plan)) }
        }
        @if summary.job.is_none() { p.soft { "This job is not configured on this host. Other hosts may have it." } }
    }
}

fn fact(name: &str, value: Html) -> Html {
    html! { div { dt { (name) } dd { (value) } } }
}

fn job_links(name: &str, jobs: &BTreeSet<&str>) -> Html {
    html! { @if !jobs.is_empty() { (fact(name, html! { ul { @for job in jobs { li { (job_link(job)) } } } })) } }
}

fn schedule(job: &Job) -> Html {
    let expressions: Vec<_> = job.schedule.expressions().collect();
    html! {
        (fact("Schedule", html! { (job.describe_schedule()) @if !job.enabled { " (disabled)" } }))
        @if !expressions.is_empty() {
            (fact("Expression", html! { ul { @for expression in &expressions { li { code.verbatim { (expression) } } } } }))
        }
        (fact("Time zone", html! { (job.schedule.zone().name()) }))
        @if !job.start_delay.is_zero() { (fact("Start delay", html! { (human(job.start_delay)) })) }
    }
}

fn execution(viewer: &Viewer, job: &Job) -> Html {
    html! {
        (fact("Lock", html! { (describe_lock(job)) }))
        (fact("Overlap", html! { (describe_overlap(job.overlap)) }))
        (fact("Retries", html! { (describe_retries(job.retries)) }))
        @if let OnCrash::Rerun { max } = job.on_crash {
            (fact("After a crash", html! { "rerun, at most " (counted(max as usize, "time")) }))
        }
        @if let Some(timeout) = job.timeout { (fact("Timeout", html! { (human(timeout)) })) }
        (fact("Runs on", html! { (describe_placement(&job.placement)) }))
        @if viewer.sees_output { (fact("Command", html! { code.verbatim { (command(job)) } })) }
    }
}

fn monitoring(job: &Job, plan: &JobSet) -> Html {
    html! {
        (fact("Alerts", html! { (describe_destinations(job, &plan.settings.webhooks)) }))
        (fact("Thresholds", html! { (describe_thresholds(job)) }))
        @if let Some(host) = describe_ping(job) { (fact("Ping", html! { (host) })) }
    }
}

fn command(job: &Job) -> String {
    match &job.command {
        Command::Shell(line) => line.clone(),
        Command::Argv(words) => words.join(" "),
    }
}
