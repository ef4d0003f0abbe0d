//! Runs in a table.

use chrono::{DateTime, Utc};
use maud::{Markup, html};

use super::pieces::{job, run_path, state, when, why};
use crate::operator::entry::{Entry, missed_why};
use crate::operator::fate::took;
use crate::store::{MissedRow, RunRow};

/// Whether the rows name their jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Of {
    /// One job: the page names it.
    One,
    /// Any.
    All,
}

/// A table of lines of the history.
pub fn table<'a>(entries: impl IntoIterator<Item = &'a Entry>, of: Of, now: DateTime<Utc>) -> Markup {
    html! {
        table.rows .history {
            thead {
                tr {
                    th scope="col" { "State" }
                    @if of == Of::All { th scope="col" { "Job" } }
                    th scope="col" { "Scheduled" }
                    th scope="col" { "Duration" }
                    th scope="col" { "Host" }
                    th scope="col" { "Reason" }
                }
            }
            tbody {
                @for entry in entries {
                    @match entry {
                        Entry::Run(row) => (run_row(row, of, now)),
                        Entry::Range(range) => (range_row(range, of, now)),
                    }
                }
            }
        }
    }
}

fn run_row(row: &RunRow, of: Of, now: DateTime<Utc>) -> Markup {
    html! {
        tr data-run=(row.run) {
            td.first { a href=(run_path(row.run)) { (state(row.state)) } }
            @if of == Of::All { td.name { (job(&row.job)) } }
            td.at { (when(row.scheduled_at, now)) }
            td.took { @if let Some(took) = took(row) { (took) } }
            td.host { @if let Some(host) = &row.host { (host) } }
            td.why { (why(row, now)) }
        }
    }
}

/// Triggers that are over without a run.
fn range_row(range: &MissedRow, of: Of, now: DateTime<Utc>) -> Markup {
    html! {
        tr {
            td.first { span.state data-state=(range.kind) { (range.kind) } }
            @if of == Of::All { td.name { (job(&range.job)) } }
            td.at { (when(range.to, now)) }
            td.took {}
            td.host { (range.target.as_str()) }
            td.why { (missed_why(range)) }
        }
    }
}
