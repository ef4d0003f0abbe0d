//! A job's last and next trigger, as the overview and the job's page show them.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use super::components::{absolute_time, countdown, job_link, state_link};
use crate::http::ui::data::jobs::JobSummary;
use crate::http::ui::data::recent::RecentRuns;
use crate::job::Tz;
use crate::operator::history::{Entry, describe_range, failed_upstream};

/// Shows how the job's last trigger ended. `time` renders when that was.
pub fn last_trigger(summary: &JobSummary<'_>, recent: &RecentRuns, time: impl Fn(DateTime<Utc>) -> Html) -> Html {
    html! {
        @match (recent.last_trigger(summary.name), summary.open.first()) {
            (Some(Entry::Run(run)), _) => { (state_link(run, summary.orphans)) " " (time(run.finished_at.unwrap_or(run.scheduled_at))) },
            (Some(Entry::Range(range)), _) => {
                @if let Some(upstream) = failed_upstream(range) {
                    span.state data-state="skipped" { "blocked" } " by " (job_link(upstream))
                } @else {
                    span.state data-state="missed" title=(describe_range(range)) { "missed" }
                }
                " " (time(range.to))
            },
            (None, Some(run)) => (state_link(run, summary.orphans)),
            // Old runs are pruned, so the job may well have run.
            (None, None) => span.soft { @if recent.is_loaded() { "none in the history" } @else { "unknown" } },
        }
    }
}

/// Counts down to the job's next scheduled time, or says why it has none.
pub fn next_trigger(summary: &JobSummary<'_>, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        @match (summary.job, summary.paused) {
            (Some(job), _) if !job.enabled => span.soft { "disabled" },
            (_, Some(paused)) => {
                span.state data-state="paused" { "paused" }
                @if let Some(until) = paused.until { " " small.soft.below { "until " (absolute_time(until, zone)) } }
            },
            (None, None) => span.soft title="This job is not configured on this host." { "not on this host" },
            (Some(job), None) => {
                @match summary.upcoming_times(now).next() {
                    Some(next) => (countdown(next, zone, now)),
                    None if job.schedule.next_after(now).is_some() => span.soft { "pause planned" },
                    None if !job.after.is_empty() => span.soft { "after upstream" },
                    None if job.schedule.is_manual() => span.soft { "on request" },
                    None => span.soft { "schedule ended" },
                }
            },
        }
    }
}
