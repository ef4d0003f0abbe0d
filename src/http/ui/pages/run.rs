//! The page for one run.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Markup, html};

use crate::clock::human;
use crate::http::problem::Problem;
use crate::http::ui::data::runs::{RunDetails, RunLookup, look_up_run};
use crate::http::ui::html::components::{
    job_link, outage_banner, relative_and_absolute_time, run_link, run_reason, state_badge,
};
use crate::http::ui::html::forms;
use crate::http::ui::html::layout::{NavSection, Page, redirect};
use crate::http::ui::html::run_table::{JobColumn, run_table};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::run_path;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::Severity;
use crate::operator::run_details::run_duration;
use crate::operator::run_details::{describe_holder, memory, parameters, printable};
use crate::store::{RunRow, StartedBy};
use crate::trigger::{RunState, TerminationSignal};

/// Shows a run. An ID suffix, as printed in the log, redirects to the full ID.
pub async fn run_page(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    let Ok(Path(id)) = id else { return Err(Problem::unknown_path()) };
    let latest = ui.data.poller.fresh().await;
    let (now, plan, snapshot) = (ui.clock.now(), ui.data.plan(), latest.snapshot.as_deref());
    let lookup = ui.data.runs.get_or_load(latest.version(), id.clone(), look_up_run(&ui.store, &id, &plan)).await;
    let Some(lookup) = lookup else {
        return Ok(Page::new(&ui, &viewer, NavSection::Runs, "Database unreachable").render(html! {
            (outage_banner(&latest, now))
            p { "Cannot load this run from the database. Reload the page later." }
        }));
    };
    let details = match &*lookup {
        RunLookup::None => {
            let detail = format!("Run {id:?} is not in the history. Check the ID; old runs are pruned.");
            return Err(Problem::not_found(detail));
        }
        RunLookup::Many(runs) => {
            return Ok(Page::new(&ui, &viewer, NavSection::Runs, "Several runs match this ID").render(html! {
                section.part { (run_table(runs, JobColumn::Shown, now)) }
            }));
        }
        RunLookup::One(details) if details.row.run.to_string() != id => {
            return Ok(redirect(&run_path(details.row.run), None));
        }
        RunLookup::One(details) => details,
    };
    let row = &details.row;
    let title = format!("{} {}", row.job, row.state);
    let path = run_path(row.run);
    let page = Page::new(&ui, &viewer, NavSection::Runs, &title).live(Topic::Run(row.run).stream_url(snapshot));
    Ok(page.severity(severity(row.state)).render(html! {
        (outage_banner(&latest, now))
        #run .columns data-part {
            div {
                (output(&ui, &viewer, row))
                (trigger_outcome(details))
                (attempts(details, now))
            }
            section.part aria-label="Run details" {
                (detail_list(&viewer, details, now))
                @if !row.state.is_final() { (forms::cancel(&viewer, row, &path)) }
            }
        }
    }))
}

fn severity(state: RunState) -> Option<Severity> {
    match state {
        RunState::Succeeded => Some(Severity::Ok),
        RunState::Failed | RunState::Lost => Some(Severity::Critical),
        RunState::Skipped | RunState::Missed | RunState::Cancelled => Some(Severity::Warning),
        RunState::Waiting | RunState::Claimed | RunState::Running => None,
    }
}

/// Output up to this length is certain to be complete.
const UNTRUNCATED_BYTES: usize = 4 * 1024;

/// Shows the end of the output, live if the run is active on this host.
fn output(ui: &UiState, viewer: &Viewer, row: &RunRow) -> Markup {
    let live = ui.data.outputs.last_lines(row.run);
    let length = live.as_deref().or(row.output_tail.as_deref()).map_or(0, str::len);
    let remote_host = row.host.as_deref().filter(|host| *host != ui.host.as_str());
    html! {
        section #output .part aria-labelledby="output-title" {
            h2 #output-title {
                "Output"
                @if viewer.sees_output && length > UNTRUNCATED_BYTES { small.soft { " up to the last 8 KiB" } }
            }
            @if !viewer.sees_output {
                p.soft { "Viewing output requires a token. Configure tokens in " code { "[http] token_file" } "." }
            } @else if let Some(lines) = live {
                pre.output data-output=(row.run) tabindex="0" role="region" aria-label="End of the output" { (lines) }
            } @else if let Some(tail) = row.output_tail.as_deref().filter(|tail| !tail.is_empty()) {
                pre.output tabindex="0" role="region" aria-label="End of the output" { (printable(tail)) }
            } @else if let (false, Some(host)) = (row.state.is_final(), remote_host) {
                p.soft {
                    "To follow the output, run " code { "cronlatch logs -f " (row.run.short()) }
                    " on " strong { (host) } ". The end of the output appears here when the run finishes."
                }
            } @else {
                p.soft { "No output." }
            }
        }
    }
}

fn trigger_outcome(details: &RunDetails) -> Markup {
    // Remove this run's own ID from the sentences.
    let own_id = format!("; run {}", details.row.run);
    html! {
        @if !details.findings.is_empty() {
            section #why .part aria-labelledby="why-title" {
                h2 #why-title { "Trigger outcome" }
                ul.plain { @for finding in &details.findings { li data-kind=(finding.kind) { (finding.sentence.replace(&own_id, "")) } } }
            }
        }
    }
}

fn attempts(details: &RunDetails, now: DateTime<Utc>) -> Markup {
    html! {
        @if details.attempts.len() > 1 {
            section #attempts .part aria-labelledby="attempts-title" {
                h2 #attempts-title { "Attempts" }
                (run_table(&details.attempts, JobColumn::Hidden, now))
            }
        }
    }
}

/// Lists the same fields as `cronlatch runs show`.
fn detail_list(viewer: &Viewer, RunDetails { row, context, .. }: &RunDetails, now: DateTime<Utc>) -> Markup {
    let at = |time: Option<DateTime<Utc>>| time.map(|time| relative_and_absolute_time(time, now));
    let text = |text: Option<String>| text.map(|text| html! { (text) });
    let started_by = context.started_by.as_ref();
    let rerun_of = started_by.and_then(|started_by| started_by.particulars.rerun_of);
    let parameter_text =
        started_by.map(parameters).filter(|parameter_text| !parameter_text.is_empty() && viewer.sees_output);
    let why = html! { (run_reason(row, now)) };
    let held = context.held.as_ref().filter(|_| row.blocked_by.is_none()).map(describe_holder);
    let fields = [
        ("Job", Some(job_link(&row.job))),
        ("State", Some(state_badge(row.state))),
        ("Reason", Some(why).filter(|why| !why.0.is_empty())),
        ("Scheduled", at(Some(row.scheduled_at))),
        ("Trigger", text(Some(row.kind.to_string()))),
        ("Requested by", text(started_by.map(StartedBy::describe))),
        ("Parameters", text(parameter_text)),
        ("Rerun of", rerun_of.map(|of| run_link(of.run))),
        ("Attempt", text(Some(row.attempt.to_string()))),
        ("Host", text(row.host.clone())),
        ("Lock", text(Some(row.resource.clone()))),
        ("Fencing token", text(row.token.map(|token| token.to_string()))),
        ("Blocked by", context.blocker.as_ref().map(blocking_run).or(text(held))),
        ("Wait deadline", at(row.wait_until)),
        ("Claimed", at(row.claimed_at)),
        ("Started", at(row.started_at)),
        ("Finished", at(row.finished_at)),
        ("Duration", text(run_duration(row))),
        ("CPU time", text(row.cpu.map(human))),
        ("Peak memory", text(row.memory_peak_kib.map(memory))),
        ("Exit code", text(row.exit_code.map(|code| code.to_string()))),
        ("Signal", text(row.signal.map(|signal| TerminationSignal(signal).to_string()))),
        ("ID", Some(html! { code { (row.run) } })),
    ];
    html! {
        dl.facts {
            @for (name, value) in fields {
                @if let Some(value) = value { div { dt { (name) } dd { (value) } } }
            }
        }
    }
}

fn blocking_run(row: &RunRow) -> Markup {
    html! {
        (run_link(row.run)) " of " (job_link(&row.job))
        @if let Some(host) = &row.host { " on " (host) }
        ", " (state_badge(row.state))
    }
}
