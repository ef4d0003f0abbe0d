//! Handlers that list, show and cancel runs.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use chrono::TimeDelta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::caller::Caller;
use super::input::{Input, sentence};
use super::lookup::{self, Segment};
use super::triggers::{find_request, run_of_request};
use crate::http::api::state::ApiState;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::job::instant::TimeDirection;
use crate::operator::cancel::{cancel_pending, describe_outcome};
use crate::operator::definition_change::DefinitionChange;
use crate::operator::history::json::{DetailsJson, EntryJson};
use crate::operator::history::line::Line;
use crate::operator::history::page::{PageFilter, Position};
use crate::operator::history::{parse_state_filter, run_by_id};
use crate::operator::orphans::Orphans;
use crate::operator::run_details::{RunContext, printable};
use crate::run::{Transcript, missing_output};
use crate::store::{Cancel, CancelOutcome, RunRow};

const DEFAULT_LIMIT: u32 = 20;

/// A host stores the end of the output independently of the result. It is no longer expected after this time.
const OUTPUT_END_WAIT: TimeDelta = TimeDelta::seconds(30);

/// A page of the history.
#[derive(Serialize, ToSchema)]
struct RunPage {
    /// The lines, as in `cronlatch runs --json`.
    runs: Vec<EntryJson>,
    /// Pass this as `cursor`, with the same filters, to get the next page. Null on the last page.
    next_cursor: Option<String>,
}

/// List the history, latest scheduled time first.
#[utoipa::path(get, path = "/api/v1/runs", tag = "runs",
    params(
        ("job" = Option<String>, Query, description = "Only this job."),
        ("state" = Option<String>, Query, description = "Run states, `paused` or `blackout`, separated by commas."),
        ("host" = Option<String>, Query, description = "Only this host."),
        ("since" = Option<String>, Query, description = "The earliest scheduled time, or a duration ago such as `24h`."),
        ("until" = Option<String>, Query, description = "The latest scheduled time or day, or a duration ago."),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 1000, description = "The page size. The default is 20."),
        ("cursor" = Option<String>, Query, description = "The `next_cursor` of the previous page."),
    ),
    responses(
    (status = 200, description = "One page.", body = RunPage),
    (status = 404, description = "The job does not exist."),
))]
pub async fn list_runs(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    uri: Uri,
) -> Result<Response, Problem> {
    let input = Input::query(&uri, &["job", "state", "host", "since", "until", "limit", "cursor"])?;
    let filter = page_filter(&api, &input)?;
    let page = filter.read(&api.store).await?;
    if let (Some(job), true) = (&filter.job, page.entries.is_empty()) {
        lookup::require_job(&api, job).await?;
    }
    let lines = Line::read(&api.store, page.entries).await?;
    let orphans = Line::orphans(&api.store, &lines).await?;
    let runs = lines.iter().map(|line| EntryJson::new(line, &orphans)).collect();
    caller.json(&RunPage { runs, next_cursor: page.next.map(|position| position.to_string()) })
}

fn page_filter(api: &ApiState, input: &Input) -> Result<PageFilter, Problem> {
    let states = input.text("state", |text| text.split(',').map(parse_state_filter).collect::<Result<Vec<_>, _>>())?;
    let limit = input.limit()?;
    let (since, until) = (input.time("since", api, TimeDirection::Past)?, input.last_time("until", api)?);
    if since.zip(until).is_some_and(|(since, until)| since > until) {
        return Err(input.invalid("until", "it is before `since`; swap or change them"));
    }
    Ok(PageFilter {
        job: input.text("job", |name| JobName::new(name))?,
        host: input.host()?,
        states: states.unwrap_or_default(),
        since,
        until,
        cursor: input.text("cursor", str::parse::<Position>)?,
        limit: limit.unwrap_or(DEFAULT_LIMIT),
    })
}

/// Show a run.
#[utoipa::path(get, path = "/api/v1/runs/{id}", tag = "runs",
    params(("id" = String, Path, description = "The run ID, or at least six digits from either end of it.")),
    responses(
    (status = 200, description = "The run, as in `cronlatch runs show --json`.", body = DetailsJson),
    (status = 404, description = "The run does not exist or has been pruned."),
))]
pub async fn show_run(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    id: Segment,
    uri: Uri,
) -> Result<Response, Problem> {
    Input::query(&uri, &[])?;
    let row = lookup::run(&api, &lookup::decode(id)?).await?;
    details_response(&api, &caller, &row).await
}

async fn details_response(api: &ApiState, caller: &Caller, row: &RunRow) -> Result<Response, Problem> {
    let context = RunContext::read(&api.store, row).await?;
    let change = DefinitionChange::before_run(&api.store, row).await?;
    let orphans = Orphans::read(&api.store, &[row]).await?;
    caller.json(&DetailsJson::new(row, &context, change.as_ref(), &orphans))
}

/// What the database has of a run's output.
#[derive(Serialize, ToSchema)]
struct RunOutput {
    id: String,
    state: &'static str,
    /// Standard output and standard error, without color sequences. Other control characters are escaped.
    output: String,
    /// Whether the run has ended and no more output is expected.
    finished: bool,
    /// What is missing from `output`, and why.
    notes: Vec<String>,
}

/// Get the output of a run.
#[utoipa::path(get, path = "/api/v1/runs/{id}/output", tag = "runs",
    params(("id" = String, Path, description = "The run ID, or at least six digits from either end of it.")),
    responses(
    (status = 200, description = "The output so far.", body = RunOutput),
    (status = 404, description = "The run does not exist or has been pruned."),
))]
pub async fn show_output(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    id: Segment,
    uri: Uri,
) -> Result<Response, Problem> {
    if !caller.sees_output {
        return Err(Problem::forbidden("Reading output requires a token. Configure tokens in `[http] token_file`."));
    }
    Input::query(&uri, &[])?;
    let row = lookup::run(&api, &lookup::decode(id)?).await?;
    let (store, now) = (api.store.clone(), api.clock.now());
    let work = async move {
        // The row is older than these reads, so a finished run's output is complete unless its state says otherwise.
        let mut transcript = Transcript::default();
        while transcript.read(&store, row.run).await? {}
        let is_recent = row.finished_at.is_some_and(|at| now - at < OUTPUT_END_WAIT);
        let finished = row.state.is_final() && !(is_recent && transcript.awaits_end_of(&row));
        if finished {
            transcript.finish();
        }
        let output = match transcript.position() {
            0 => printable(row.output_tail.as_deref().unwrap_or_default()),
            _ => transcript.take_text(),
        };
        let (output, notes) = (without_colors(&output), missing_output(&row, &transcript));
        caller.json(&RunOutput { id: row.run.to_string(), state: row.state.as_str(), output, finished, notes })
    };
    api.workers.listings.run(work).await
}

/// Removes the escaped sequences that set colors and text attributes, such as `\u{1b}[1;31m`.
fn without_colors(escaped: &str) -> String {
    const START: &str = "\\u{1b}[";
    let mut parts = escaped.split(START);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';' || c == ':').strip_prefix('m') {
            Some(rest) => text += rest,
            None => text.extend([START, part]),
        }
    }
    text
}

/// Why a run is cancelled.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only used in the OpenAPI document")]
struct CancelBody {
    /// One line of text for the history.
    reason: Option<String>,
}

/// Cancel a run.
///
/// Also accepts the ID of a request. If no host has claimed the request, it is recorded as a cancelled run.
#[utoipa::path(post, path = "/api/v1/runs/{id}/cancel", tag = "runs", request_body = Option<CancelBody>,
    params(("id" = String, Path, description = "The run ID, or at least six digits from either end of it.")),
    responses(
    (status = 200, description = "The run had not started and is now cancelled.", body = DetailsJson),
    (status = 202, description = "The run's host will stop it.", body = DetailsJson),
    (status = 404, description = "The run does not exist or has been pruned."),
    (status = 409, description = "The run has already ended."),
))]
pub async fn cancel_run(
    State(api): State<Arc<ApiState>>,
    Extension(caller): Extension<Caller>,
    id: Segment,
    request: Request,
) -> Result<Response, Problem> {
    let reason = Input::body(request, &["reason"]).await?.reason()?;
    let (id, cancel) = (lookup::decode(id)?, Cancel { reason, by: caller.name(&api.host).await });
    let row = match find_request(&api, &id).await? {
        None => lookup::run(&api, &id).await?,
        Some((job, stored)) => {
            let definition = api.metrics.local_job(&job);
            let is_withdrawn = !stored.is_closed
                && cancel_pending(&api.store, &stored.start, &job, definition.as_deref(), cancel.clone())
                    .await?
                    .is_none();
            let row = run_of_request(&api, &job, &stored).await?;
            let row =
                row.ok_or_else(|| Problem::conflict("The request's run has ended and is no longer in the history."))?;
            if is_withdrawn {
                return details_response(&api, &caller, &row).await;
            }
            row
        }
    };
    let outcome = crate::operator::cancel::cancel_run(&api.store, row.run, &cancel).await?;
    describe_outcome(&row, outcome).map_err(|refusal| Problem::conflict(sentence(&refusal.text)))?;
    let status = if outcome == CancelOutcome::Asked { StatusCode::ACCEPTED } else { StatusCode::OK };
    let row = run_by_id(&api.store, row.run).await?.unwrap_or(row);
    Ok((status, details_response(&api, &caller, &row).await?).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_color_sequences_are_dropped() {
        assert_eq!(without_colors(r"a\u{1b}[1;38:5:9mmad\u{1b}[m\r\u{1b}[2Km\u{1b}["), r"amad\r\u{1b}[2Km\u{1b}[");
    }
}
