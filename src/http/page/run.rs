//! One run: all that is known of it.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::response::Response;
use chrono::{DateTime, TimeDelta, Utc};
use maud::{Markup, html};

use super::history::{Of, table};
use super::live::News;
use super::overview::away;
use super::pieces::{at, job, run_path, state, why};
use super::sign_in::go;
use super::{Page, Place, Viewer, forms};
use crate::clock::human;
use crate::daemon::Plan;
use crate::http::app::App;
use crate::http::problem::{Problem, no_such_path};
use crate::job::JobName;
use crate::operator::entry::Entry;
use crate::operator::fate::took;
use crate::operator::history::{Found, find};
use crate::operator::told::{Told, memory, parameters, printable, who};
use crate::operator::verdict::Severity;
use crate::operator::why::{Evidence, Finding, Standing};
use crate::store::{RunRow, SharedStore, StartedBy, StoreError};
use crate::trigger::{EndingSignal, RunState};

/// What a part of an id means.
#[derive(Debug)]
pub enum Answer {
    /// Nothing.
    None,
    /// This run.
    One(Box<Facts>),
    /// Each of these.
    Many(Vec<Entry>),
}

/// What the tables know of a run.
#[derive(Debug)]
pub struct Facts {
    row: RunRow,
    told: Told,
    /// All attempts at its trigger, if there are others.
    attempts: Vec<Entry>,
    /// What became of the trigger, and why.
    findings: Vec<Finding>,
}

/// A run's page. An end of its id, as the log has it, leads there, too.
pub async fn page(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    id: Result<Path<String>, PathRejection>,
) -> Result<Response, Problem> {
    let Ok(Path(id)) = id else { return Err(no_such_path().await) };
    let seen = app.pages.fresh().await;
    let (now, plan, look) = (app.clock.now(), app.pages.plan(), seen.look.as_deref());
    let answer = app.pages.runs.ask(seen.number(), id.clone(), ask(&app.store, &id, &plan)).await;
    let Some(answer) = answer else {
        return Ok(Page::new(&app, &viewer, Place::Runs, "Database unreachable").with(html! {
            (away(&seen, now))
            p { "Cannot load this run from the database. Reload the page later." }
        }));
    };
    let facts = match &*answer {
        Answer::None => {
            let said = format!("Run {id:?} is not in the history. Check the ID; old runs are pruned.");
            return Err(Problem::new(axum::http::StatusCode::NOT_FOUND, said));
        }
        Answer::Many(runs) => {
            return Ok(Page::new(&app, &viewer, Place::Runs, "Several runs match this ID").with(html! {
                section.part { (table(runs, Of::All, now)) }
            }));
        }
        Answer::One(facts) if facts.row.run.to_string() != id => return Ok(go(&run_path(facts.row.run), None)),
        Answer::One(facts) => facts,
    };
    let row = &facts.row;
    let title = format!("{} {}", row.job, row.state);
    let path = run_path(row.run);
    let page = Page::new(&app, &viewer, Place::Runs, &title).live(News::Run(row.run).address(look));
    let page = match severity(row.state) {
        Some(severity) => page.severity(severity),
        None => page,
    };
    Ok(page.with(html! {
        (away(&seen, now))
        #run .columns data-part {
            div {
                (output(&app, &viewer, row))
                (explained(facts))
                (attempts(facts, now))
            }
            section.part aria-label="Run details" {
                (self::facts(&viewer, facts, now))
                @if !row.state.is_final() { (forms::cancel(&viewer, row, &path)) }
            }
        }
    }))
}

/// How bad an end is.
fn severity(state: RunState) -> Option<Severity> {
    match state {
        RunState::Succeeded => Some(Severity::Ok),
        RunState::Failed | RunState::Lost => Some(Severity::Critical),
        RunState::Skipped | RunState::Missed | RunState::Cancelled => Some(Severity::Warning),
        RunState::Waiting | RunState::Claimed | RunState::Running => None,
    }
}

async fn ask(store: &SharedStore, id: &str, plan: &Plan) -> Result<Answer, StoreError> {
    let row = match find(store, id).await? {
        Found::None => return Ok(Answer::None),
        Found::One(row) => *row,
        Found::Many(rows) => {
            return Ok(Answer::Many(rows.into_iter().map(|row| Entry::Run(Box::new(row))).collect()));
        }
    };
    let told = Told::of(store, &row).await?;
    let (mut attempts, mut findings) = (Vec::new(), Vec::new());
    if let Ok(name) = JobName::new(row.job.as_str()) {
        let at = row.scheduled_at;
        let mut all = store.attempts(&name, &(at..at + TimeDelta::milliseconds(1))).await?;
        all.retain(|other| other.row.target == row.target && other.row.origin == row.origin);
        attempts = all.iter().map(|other| Entry::Run(Box::new(other.row.clone()))).collect();
        let standing = Standing::gather(store, &name).await?;
        let evidence = Evidence::gather(store, &name, at, all, standing).await?;
        findings = evidence.findings(plan.find(&name).map(AsRef::as_ref));
    }
    Ok(Answer::One(Box::new(Facts { row, told, attempts, findings })))
}

/// An output that is shorter is there from its beginning on.
const MAY_BE_CUT: usize = 4 * 1024;

/// The end of what it has written: as it comes, if it runs here.
fn output(app: &App, viewer: &Viewer, row: &RunRow) -> Markup {
    let live = app.pages.outputs.last_lines(row.run);
    let shown = live.as_deref().or(row.output_tail.as_deref()).map_or(0, str::len);
    let elsewhere = row.host.as_deref().filter(|host| *host != app.host.as_str());
    html! {
        section #output .part aria-labelledby="output-title" {
            h2 #output-title {
                "Output"
                @if viewer.sees_output() && shown > MAY_BE_CUT { small.soft { " up to the last 8 KiB" } }
            }
            @if !viewer.sees_output() {
                p.soft { "Viewing output requires a token. Configure tokens in " code { "[http] token_file" } "." }
            } @else if let Some(lines) = live {
                pre.output data-output=(row.run) tabindex="0" role="region" aria-label="End of the output" { (lines) }
            } @else if let Some(tail) = row.output_tail.as_deref().filter(|tail| !tail.is_empty()) {
                pre.output tabindex="0" role="region" aria-label="End of the output" { (printable(tail)) }
            } @else if let (false, Some(host)) = (row.state.is_final(), elsewhere) {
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

fn explained(facts: &Facts) -> Markup {
    // Whose page it is goes without saying.
    let own = format!("; run {}", facts.row.run);
    html! {
        @if !facts.findings.is_empty() {
            section #why .part aria-labelledby="why-title" {
                h2 #why-title { "Trigger outcome" }
                ul.plain { @for finding in &facts.findings { li data-kind=(finding.kind) { (finding.sentence.replace(&own, "")) } } }
            }
        }
    }
}

fn attempts(facts: &Facts, now: DateTime<Utc>) -> Markup {
    html! {
        @if facts.attempts.len() > 1 {
            section #attempts .part aria-labelledby="attempts-title" {
                h2 #attempts-title { "Attempts" }
                (table(&facts.attempts, Of::One, now))
            }
        }
    }
}

/// As `cronlatch runs show` has them.
fn facts(viewer: &Viewer, Facts { row, told, .. }: &Facts, now: DateTime<Utc>) -> Markup {
    let at = |instant: Option<DateTime<Utc>>| instant.map(|instant| at(instant, now));
    let text = |text: Option<String>| text.map(|text| html! { (text) });
    let asked = told.started_by.as_ref();
    let rerun_of = asked.and_then(|asked| asked.particulars.rerun_of);
    let given = asked.map(parameters).filter(|given| !given.is_empty() && viewer.sees_output());
    let why = html! { (why(row, now)) };
    let held = told.held.as_ref().filter(|_| row.blocked_by.is_none()).map(who);
    let fields = [
        ("Job", Some(job(&row.job))),
        ("State", Some(state(row.state))),
        ("Reason", Some(why).filter(|why| !why.0.is_empty())),
        ("Scheduled", at(Some(row.scheduled_at))),
        ("Trigger", text(Some(row.kind.to_string()))),
        ("Requested by", text(asked.map(StartedBy::in_words))),
        ("Parameters", text(given)),
        ("Rerun of", rerun_of.map(|of| super::pieces::run(of.run))),
        ("Attempt", text(Some(row.attempt.to_string()))),
        ("Host", text(row.host.clone())),
        ("Lock", text(Some(row.resource.clone()))),
        ("Fencing token", text(row.token.map(|token| token.to_string()))),
        ("Blocked by", told.blocker.as_ref().map(blocker).or(text(held))),
        ("Wait deadline", at(row.wait_until)),
        ("Claimed", at(row.claimed_at)),
        ("Started", at(row.started_at)),
        ("Finished", at(row.finished_at)),
        ("Duration", text(took(row))),
        ("CPU time", text(row.cpu.map(human))),
        ("Peak memory", text(row.memory_peak_kib.map(memory))),
        ("Exit code", text(row.exit_code.map(|code| code.to_string()))),
        ("Signal", text(row.signal.map(|signal| EndingSignal(signal).to_string()))),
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

fn blocker(row: &RunRow) -> Markup {
    html! {
        (super::pieces::run(row.run)) " of " (job(&row.job))
        @if let Some(host) = &row.host { " on " (host) }
        ", " (state(row.state))
    }
}
