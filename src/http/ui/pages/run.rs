//! The page for one run.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::clock::human;
use crate::http::problem::Problem;
use crate::http::ui::data::output::read_stored_output;
use crate::http::ui::data::runs::{RunDetails, RunLookup, look_up_run};
use crate::http::ui::data::snapshot::{Snapshot, orphans};
use crate::http::ui::html::components::{
    job_link, orphan_reason, outage_banner, queue_place, relative_and_absolute_time, run_link, run_reason, state_badge,
};
use crate::http::ui::html::forms;
use crate::http::ui::html::layout::{NavSection, Page, redirect};
use crate::http::ui::html::output::output_markup;
use crate::http::ui::html::prose::prose;
use crate::http::ui::html::prose::with_local_times;
use crate::http::ui::html::run_table::{JobColumn, run_table};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::{link, run_path};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::{JobName, Tz};
use crate::operator::health::Severity;
use crate::operator::history::Entry;
use crate::operator::orphans::Orphans;
use crate::operator::run_details::run_duration;
use crate::operator::run_details::{describe_holder, memory, parameters, printable};
use crate::run::{StyledText, Transcript, missing_output, unescape_tail};
use crate::store::{RunRow, StartedBy};
use crate::trigger::{RunState, TerminationSignal};

/// Shows a run. An ID suffix, as printed in the log, redirects to the full ID.
pub async fn run_page(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    let Ok(Path(id)) = id else { return Err(Problem::unknown_path()) };
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, plan, snapshot) = (ui.clock.now(), ui.data.plan(), latest.snapshot.as_deref());
    let query = look_up_run(&ui.store, &id, &plan, latest.visibility);
    let lookup = ui.data.runs.get_or_load(&latest, id.clone(), query).await;
    let Some(lookup) = lookup else {
        return Ok(Page::new(&ui, &viewer, NavSection::Runs, "Database unreachable").render(html! {
            (outage_banner(&latest, ui.timezone, now))
            p { "Cannot load this run from the database. Reload the page later." }
        }));
    };
    let details = match &*lookup {
        RunLookup::None => return Err(unknown_run(&id)),
        RunLookup::Many(runs) => {
            return Ok(Page::new(&ui, &viewer, NavSection::Runs, "Several runs match this ID").render(html! {
                section.part { (run_table(runs, orphans(snapshot), JobColumn::Shown, ui.timezone, now)) }
            }));
        }
        RunLookup::One(details) if details.row.run.to_string() != id => {
            return Ok(redirect(&run_path(details.row.run), None));
        }
        RunLookup::One(details) => details,
    };
    let (row, orphans) = (&details.row, orphans(snapshot));
    let title =
        if orphans.includes(row) { format!("{}: host dead", row.job) } else { format!("{} {}", row.job, row.state) };
    let name = JobName::new(row.job.as_str()).ok();
    let job = name.as_ref().and_then(|name| plan.find(name));
    let is_enabled = job.is_none_or(|job| job.enabled);
    let zone = ui.timezone;
    let shown =
        if viewer.sees_output { Some(ShownOutput::load(&ui, row, latest.outage.is_none()).await) } else { None };
    let stored = if shown.as_ref().is_some_and(|shown| shown.may_grow) { "&stored=1" } else { "" };
    let page =
        Page::new(&ui, &viewer, NavSection::Runs, &title).live(Topic::Run(row.run).stream_url(snapshot) + stored);
    Ok(page.severity(severity(row, orphans)).render(html! {
        (outage_banner(&latest, ui.timezone, now))
        #run .columns data-part {
            div {
                @if row.state != RunState::Waiting { (output(row, shown.as_ref())) }
                (trigger_outcome(details, zone))
                (attempts(details, orphans, zone, now))
            }
            section.part aria-label="Run details" {
                .acts { (action(&viewer, details, snapshot, is_enabled)) }
                (detail_list(details, snapshot, zone, now))
            }
        }
    }))
}

pub fn unknown_run(id: &str) -> Problem {
    Problem::not_found(format!("Run {id:?} is not in the history. Check the ID; old runs are pruned."))
}

/// Offers to cancel an unfinished run and to rerun a finished one, or says why a rerun has to wait.
fn action(
    viewer: &Viewer,
    RunDetails { row, attempts, .. }: &RunDetails,
    snapshot: Option<&Snapshot>,
    is_enabled: bool,
) -> Html {
    let path = run_path(row.run);
    let retry = attempts.iter().find(|attempt| matches!(&attempt.entry, Entry::Run(run) if !run.state.is_final()));
    let rerun = snapshot.and_then(|snapshot| snapshot.reruns.iter().find(|rerun| rerun.repeats(row.run)));
    let is_paused = snapshot.is_some_and(|snapshot| snapshot.situation.paused.iter().any(|it| it.job == row.job));
    html! {
        @if !row.state.is_final() {
            (forms::cancel(viewer, row, &path))
        } @else if let Some(retry) = retry.and_then(|line| line.entry.id()) {
            p.soft { "Another attempt is in progress (run " (run_link(retry)) ")." }
        } @else if let Some(rerun) = rerun {
            p.soft {
                @match rerun.run {
                    Some(run) => { "A rerun is in progress (run " (run_link(run)) ")." },
                    None => "A rerun has been requested.",
                }
            }
        } @else if is_enabled {
            (forms::rerun(viewer, row.run, &path))
            @if is_paused && viewer.can_write() { p.soft { "Job " (job_link(&row.job)) " is paused. Resume it before a rerun." } }
        }
    }
}

fn severity(row: &RunRow, orphans: &Orphans) -> Option<Severity> {
    match row.state {
        _ if orphans.includes(row) => Some(Severity::Warning),
        RunState::Succeeded => Some(Severity::Ok),
        RunState::Failed | RunState::Lost => Some(Severity::Critical),
        RunState::Skipped | RunState::Missed | RunState::Cancelled => Some(Severity::Warning),
        RunState::Waiting | RunState::Claimed | RunState::Running => None,
    }
}

pub(super) struct ShownOutput {
    pub text: StyledText,
    /// Clauses that explain what the text lacks.
    notes: Vec<String>,
    may_grow: bool,
}

impl ShownOutput {
    /// Loads the stored output. Without any, uses the tail: from memory if the run is active here, else from its row.
    pub(super) async fn load(ui: &UiState, row: &RunRow, is_reachable: bool) -> Self {
        let mut transcript = Transcript::unescaped();
        let stored = if is_reachable { read_stored_output(&ui.store, row.run, &mut transcript).await } else { None };
        let live = ui.data.outputs.unescaped_lines(row.run);
        let is_live = live.is_some();
        let row =
            &RunRow { output_tail: ui.data.outputs.last_lines(row.run).or(row.output_tail.clone()), ..row.clone() };
        let tail = live.or_else(|| row.output_tail.as_deref().map(|tail| unescape_tail(&printable(tail))));
        let tail = tail.unwrap_or_default();
        let may_grow = !row.state.is_final() || transcript.awaits_end_of(row);
        let Some(mut text) = stored else {
            let notes = vec!["the database did not answer; showing at most the last 8 KiB".to_owned()];
            return Self { text: StyledText::of(&tail), notes, may_grow: true };
        };
        if row.state.is_final() {
            transcript.finish();
            text += &transcript.take_text();
        }
        let mut notes = missing_output(row, &transcript);
        if text.is_empty() && !is_live && matches!(row.state, RunState::Claimed | RunState::Running) {
            notes.push(
                "no output is stored so far; if the job stores none, its end appears when the run finishes".to_owned(),
            );
        }
        let cleanup = ui.store.run_notes(row.run).await.unwrap_or_default().cleanup_output;
        let text = if text.is_empty() { tail } else { text } + &printable(&cleanup.unwrap_or_default());
        Self { text: StyledText::of(&text), notes, may_grow }
    }
}

fn output(row: &RunRow, shown: Option<&ShownOutput>) -> Html {
    html! {
        section #output .part aria-labelledby="output-title" {
            .line {
                h2 #output-title { "Output" }
                @if shown.is_some_and(|shown| shown.may_grow || !shown.text.text.is_empty()) {
                    a #download href=(link(&format!("/runs/{}/output", row.run))) { "Download" }
                }
            }
            @if let Some(ShownOutput { text, notes, may_grow }) = shown {
                @for note in notes { p.soft { "Note: " (note) "." } }
                @if *may_grow || !text.text.is_empty() {
                    pre.output data-output=[may_grow.then_some(row.run)] tabindex="0" role="region" aria-label="Job output" {
                        (output_markup(text))
                    }
                } @else if notes.is_empty() {
                    p.soft { "No output." }
                }
            } @else {
                p.soft { "Viewing output requires a token. Configure tokens in " code { "[http] token_file" } "." }
            }
        }
    }
}

fn trigger_outcome(details: &RunDetails, zone: Tz) -> Html {
    html! {
        @if !details.findings.is_empty() {
            section #why .part aria-labelledby="why-title" {
                h2 #why-title { "Trigger outcome" }
                ul.plain {
                    @for finding in &details.findings {
                        li data-kind=(finding.kind) { p { (prose(&finding.sentence, None, zone)) } }
                    }
                }
            }
        }
    }
}

fn attempts(details: &RunDetails, orphans: &Orphans, zone: Tz, now: DateTime<Utc>) -> Html {
    html! {
        @if details.attempts.len() > 1 {
            section #attempts .part aria-labelledby="attempts-title" {
                h2 #attempts-title { "Attempts" }
                (run_table(&details.attempts, orphans, JobColumn::Hidden, zone, now))
            }
        }
    }
}

/// Lists the same fields as `cronlatch runs show`.
fn detail_list(
    RunDetails { row, context, change, .. }: &RunDetails,
    snapshot: Option<&Snapshot>,
    zone: Tz,
    now: DateTime<Utc>,
) -> Html {
    let at = |time: Option<DateTime<Utc>>| time.map(|time| relative_and_absolute_time(time, zone, now));
    let text = |text: Option<String>| text.map(|text| html! { (text) });
    let started_by = context.started_by.as_ref();
    let rerun_of = started_by.and_then(|started_by| started_by.manual.rerun_of);
    let parameter_text = started_by.map(parameters).filter(|parameter_text| !parameter_text.is_empty());
    let orphans = orphans(snapshot);
    let why = orphan_reason(row, orphans, zone).unwrap_or_else(|| run_reason(row, context.held.as_ref(), zone, now));
    let held = context.held.as_ref().filter(|_| row.blocked_by.is_none()).map(describe_holder);
    let fields = [
        ("Job", Some(job_link(&row.job))),
        ("State", Some(state_badge(row, orphans))),
        ("Reason", Some(why).filter(|why| !why.clone().into_string().is_empty())),
        ("Definition", text(change.as_ref().map(|change| with_local_times(&change.describe(), zone)))),
        ("Queue", text(snapshot.and_then(|snapshot| queue_place(snapshot, row)))),
        ("Scheduled", at(Some(row.scheduled_at))),
        ("Trigger", text(Some(row.kind.to_string()))),
        ("Requested by", text(started_by.map(StartedBy::describe))),
        ("Parameters", text(parameter_text)),
        ("Rerun of", rerun_of.and_then(|of| of.original()).map(run_link)),
        ("Attempt", text(Some(row.attempt.to_string()))),
        ("Host", text(row.host.clone())),
        ("Lock", text(Some(row.resource.clone()))),
        ("Fencing token", text(row.token.map(|token| token.to_string()))),
        ("Blocked by", context.blocker.as_ref().map(|blocker| blocking_run(blocker, orphans)).or(text(held))),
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

fn blocking_run(row: &RunRow, orphans: &Orphans) -> Html {
    html! {
        (run_link(row.run)) " of " (job_link(&row.job))
        @if let Some(host) = &row.host { " on " (host) }
        ", " (state_badge(row, orphans))
    }
}
