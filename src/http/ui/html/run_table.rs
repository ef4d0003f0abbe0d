//! A table of run history entries.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use super::components::{job_link, orphan_reason, relative_time, run_reason, short_time, state_link};
use super::prose::with_local_times;
use crate::job::Tz;
use crate::operator::history::line::Line;
use crate::operator::history::{Entry, failed_upstream, range_state};
use crate::operator::orphans::Orphans;
use crate::operator::run_details::run_duration;
use crate::store::{HeldBy, MissedRow, RunRow};

/// Whether the table has a column for the job name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobColumn {
    Hidden,
    Shown,
}

pub fn run_table<'a>(
    lines: impl IntoIterator<Item = &'a Line>,
    orphans: &Orphans,
    job_column: JobColumn,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    html! {
        table.rows .history {
            thead {
                tr {
                    th scope="col" { "State" }
                    @if job_column == JobColumn::Shown { th scope="col" { "Job" } }
                    th scope="col" { "Scheduled (" (zone.name()) ")" }
                    th scope="col" { "Duration" }
                    th scope="col" { "Host" }
                    th scope="col" { "Reason" }
                }
            }
            tbody {
                @for line in lines {
                    @let remark = line.remark().map(|remark| with_local_times(&remark, zone));
                    @match &line.entry {
                        Entry::Run(row) => (run_row(row, line.blocker.as_ref(), orphans, remark, job_column, zone, now)),
                        Entry::Range(range) => (range_row(range, remark, job_column, zone, now)),
                    }
                }
            }
        }
    }
}

fn run_row(
    row: &RunRow,
    blocker: Option<&HeldBy>,
    orphans: &Orphans,
    remark: Option<String>,
    job_column: JobColumn,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    html! {
        tr data-run=(row.run) {
            td.first { (state_link(row, orphans)) }
            @if job_column == JobColumn::Shown { td.name { (job_link(&row.job)) } }
            td.at { (short_time(row.scheduled_at, zone, now)) " " span.soft { (relative_time(row.scheduled_at, zone, now)) } }
            td.took { @if let Some(duration) = run_duration(row) { (duration) } }
            td.host { @if let Some(host) = &row.host { (host) } }
            td.why {
                (orphan_reason(row, orphans, zone).unwrap_or_else(|| run_reason(row, blocker, zone, now)))
                @if let Some(remark) = remark { " " span.soft { (remark) } }
            }
        }
    }
}

/// A row for a range of triggers that did not produce runs.
fn range_row(range: &MissedRow, remark: Option<String>, job_column: JobColumn, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        tr {
            td.first { span.state data-state=(range_state(range)) { (range_state(range)) } }
            @if job_column == JobColumn::Shown { td.name { (job_link(&range.job)) } }
            td.at { (short_time(range.to, zone, now)) " " span.soft { (relative_time(range.to, zone, now)) } }
            td.took {}
            td.host { (range.target.as_str()) }
            td.why {
                @if let Some(upstream) = failed_upstream(range) {
                    "upstream job " (job_link(upstream)) " did not succeed"
                } @else if let Some(remark) = remark {
                    (remark)
                }
            }
        }
    }
}
