//! The last lines of a job's latest output, for its page.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use super::run::ShownOutput;
use crate::http::ui::data::jobs::JobSummary;
use crate::http::ui::data::runs::{RunLookup, look_up_run};
use crate::http::ui::data::snapshot::SnapshotState;
use crate::http::ui::html::components::{relative_time, state_link};
use crate::http::ui::html::output::output_markup;
use crate::http::ui::paths::run_path;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::run_details::printable;
use crate::run::{StyledText, unescape_tail};
use crate::store::RunRow;

const LINES: usize = 8;

/// `ended` has the recent runs that have ended, unless the database did not answer. The section is present even if it is
/// empty, so that live updates can fill it.
pub async fn latest_output(
    ui: &UiState,
    viewer: &Viewer,
    latest: &SnapshotState,
    summary: &JobSummary<'_>,
    ended: Option<&[RunRow]>,
    now: DateTime<Utc>,
) -> Html {
    let empty = html! { section #latest-output data-part {} };
    let Some(ended) = ended.filter(|_| viewer.sees_output) else { return empty };
    let started = summary.open.iter().copied().chain(ended).filter_map(|run| Some((run.started_at?, run.run)));
    let Some((started_at, run)) = started.max() else { return empty };
    let id = run.to_string();
    let plan = ui.data.plan();
    let lookup =
        ui.data.runs.get_or_load(latest, id.clone(), look_up_run(&ui.store, &id, &plan, latest.visibility)).await;
    let Some(RunLookup::One(details)) = lookup.as_deref() else { return empty };
    // The stored output can be large, and is the only source just for a run that is active on another host.
    let tail = details.row.output_tail.as_deref().map(|tail| unescape_tail(&printable(tail)));
    let text = match ui.data.outputs.unescaped_lines(run).or(tail) {
        Some(tail) => StyledText::of(&tail),
        None => ShownOutput::load(ui, &details.row, latest.outage.is_none()).await.text,
    };
    let text = text.last_lines(LINES);
    html! {
        section #latest-output .part data-part aria-labelledby="output-title" {
            .line {
                h2 #output-title { "Latest output" }
                (state_link(&details.row, summary.orphans))
                span.soft { "started " (relative_time(started_at.min(now), ui.timezone, now)) }
                a #all-output href={ (run_path(run)) "#output" } { "All output" }
            }
            @if text.text.is_empty() { p.soft { "No output is stored." } } @else {
                pre.output tabindex="0" role="region" aria-label="End of the output" { (output_markup(&text)) }
            }
        }
    }
}
