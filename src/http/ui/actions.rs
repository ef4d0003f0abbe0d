//! Performs the actions that forms submit, with the same operations as the command line. The next page shows the
//! result.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use chrono::{DateTime, Utc};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::fields::Fields;
use super::flash::{Flash, RejectedForm};
use super::html::layout::redirect;
use super::paths::{local_path, run_path};
use super::state::UiState;
use super::viewer::Viewer;
use crate::fleet::HostName;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::job::instant::{self, TimeDirection};
use crate::lock::Resource;
use crate::operator::history::run_by_id;
use crate::operator::manual_run::{LocalJob, Repetition, RunRequest, SubmittedTrigger};
use crate::operator::{Refusal, cancel, held_locks, parse_reason, pause, timestamp};
use crate::store::{Cancel, Forced, ForcedReleaseMode, PauseRequest, Paused, Resumed, RunRow, StoreError};
use crate::trigger::{ManualDetails, RunId};

/// How long to wait for a host to claim a manual trigger. Hosts poll once per second.
const CLAIM_WAIT: Duration = Duration::from_millis(2_500);

const CLAIM_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The message for an action that failed or whose outcome is unknown.
struct ActionError(String);

impl From<Refusal> for ActionError {
    fn from(refusal: Refusal) -> Self {
        Self(format!("Nothing was changed: {}", refusal.text))
    }
}

impl From<StoreError> for ActionError {
    fn from(error: StoreError) -> Self {
        if error.may_have_committed() {
            return Self(format!("The action was interrupted and may have taken effect: {error}"));
        }
        Self(format!("Nothing was changed: {error}"))
    }
}

/// The message for a successful action, and the page to show instead of the one that had the form.
struct Success {
    text: String,
    redirect_to: Option<String>,
}

impl From<String> for Success {
    fn from(text: String) -> Self {
        Self { text, redirect_to: None }
    }
}

/// One submitted form.
struct Submission<'a> {
    ui: &'a UiState,
    fields: &'a Fields,
    by: String,
}

pub async fn perform_action(
    State(ui): State<Arc<UiState>>,
    Extension(viewer): Extension<Viewer>,
    Path(action): Path<String>,
    request: Request,
) -> Result<Response, Problem> {
    if !viewer.can_write() {
        return Err(Problem::forbidden("You have read-only access. This action requires a write token."));
    }
    let headers = request.headers().clone();
    let fields = Fields::from_form(request).await?;
    ui.auth.check_form(&viewer, &headers, &fields)?;
    let submission = Submission { ui: &ui, fields: &fields, by: viewer.display_name(&ui.host).await };
    let result = match action.as_str() {
        "trigger" => submission.trigger().await,
        "rerun" => submission.rerun().await,
        "cancel" => submission.cancel().await,
        "take-back" => submission.cancel_request().await,
        "pause" => submission.pause().await,
        "resume" => submission.resume().await,
        "release" => submission.release().await,
        _ => return Err(Problem::unknown_path()),
    };
    ui.data.poller.invalidate();
    let (flash, redirect_to) = match result {
        Ok(result) => (Flash { text: result.text, rejected: None }, result.redirect_to),
        Err(ActionError(text)) => {
            let fields = fields.clone().without(&["form", "back"]);
            (Flash { text, rejected: Some(RejectedForm { action, fields }) }, None)
        }
    };
    let back = redirect_to.unwrap_or_else(|| local_path(fields.get("back")));
    Ok(redirect(&with_flash(&back, &ui.flashes.seal(flash, &viewer.key, ui.clock.now())), None))
}

fn with_flash(path: &str, flash: &str) -> String {
    let (path, fragment) =
        path.split_once('#').map_or((path, String::new()), |(path, fragment)| (path, format!("#{fragment}")));
    let separator = if path.contains('?') { '&' } else { '?' };
    format!("{path}{separator}said={flash}{fragment}")
}

impl Submission<'_> {
    /// Parses a required field.
    fn required<T>(&self, field: &str, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<T, Refusal> {
        let input = self.fields.get(field).ok_or_else(|| Refusal::invalid(format!("the {field} field is required")))?;
        parse(input).map_err(|error| Refusal::invalid(format!("the {field} field is invalid: {error}")))
    }

    fn optional<T>(&self, field: &str, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<Option<T>, Refusal> {
        self.fields.get(field).map(|_| self.required(field, parse)).transpose()
    }

    fn job(&self) -> Result<JobName, Refusal> {
        self.required("job", |name| JobName::new(name).map_err(|error| error.to_string()))
    }

    fn id<T: FromStr>(&self, field: &str) -> Result<T, Refusal> {
        self.required(field, |id| id.parse().map_err(|_| format!("{id:?} is not a valid ID")))
    }

    fn reason(&self) -> Result<Option<String>, Refusal> {
        self.optional("reason", parse_reason)
    }

    async fn trigger(&self) -> Result<Success, ActionError> {
        let name = self.job()?;
        let host = |name: &str| HostName::new(name).map_err(|error| error.to_string());
        let parameters = self.fields.with_prefix("param.").filter(|(_, value)| !value.is_empty());
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        self.request_run(name, self.optional("host", host)?, ManualDetails { parameters, rerun_of: None }).await
    }

    async fn rerun(&self) -> Result<Success, ActionError> {
        let row = self.run_row(RunId::from_uuid(self.id("run")?)).await?;
        let repetition = Repetition::of_run(&self.ui.store, &row).await??;
        let warnings = repetition.warnings(&self.ui.store).await?;
        let success = self.request_run(repetition.job, repetition.host, repetition.particulars).await?;
        Ok(Success { text: [vec![success.text], warnings].concat().join(" "), ..success })
    }

    async fn request_run(
        &self,
        name: JobName,
        host: Option<HostName>,
        particulars: ManualDetails,
    ) -> Result<Success, ActionError> {
        let store = &self.ui.store;
        let start = RunRequest {
            job: name.clone(),
            host,
            by: self.by.clone(),
            reason: self.reason()?,
            even_if_paused: self.fields.get("even_if_paused").is_some(),
            at: None,
            particulars,
        };
        let row = store.job(&name).await?.ok_or_else(|| unknown_job(&name))?;
        let (plan, file) = (self.ui.data.plan(), format!("the configuration of {}", self.ui.host));
        let in_file = plan.find(&name).map(|job| LocalJob { job, file: &file });
        let requests = start.submit(store, &row, in_file).await??;
        let redirect_to = match requests.as_slice() {
            [one] => self.wait_for_claim(&name, *one).await.map(run_path),
            _ => None,
        };
        let status =
            if redirect_to.is_some() { "A host has claimed it." } else { "The first available host will run it." };
        let sentences = [vec![format!("Requested a run of {name}. {status}")], start.uninherited(plan.jobs())];
        Ok(Success { text: sentences.concat().join(" "), redirect_to })
    }

    /// Waits briefly for a host to claim the trigger and returns the resulting run.
    async fn wait_for_claim(&self, job: &JobName, request: SubmittedTrigger) -> Option<RunId> {
        let until = Instant::now() + CLAIM_WAIT;
        while Instant::now() < until {
            // Errors can be ignored, because the run appears in the history later anyway.
            if let Ok(Some(run)) = self.ui.store.run_of_start(job, request.at, request.request).await {
                return Some(run);
            }
            sleep(CLAIM_POLL_INTERVAL).await;
        }
        None
    }

    async fn cancel(&self) -> Result<Success, ActionError> {
        self.cancel_run(RunId::from_uuid(self.id("run")?)).await
    }

    async fn run_row(&self, run: RunId) -> Result<RunRow, ActionError> {
        let row = run_by_id(&self.ui.store, run).await?;
        Ok(row.ok_or_else(|| Refusal::not_applicable(format!("run {run} is no longer in the history")))?)
    }

    async fn cancel_run(&self, run: RunId) -> Result<Success, ActionError> {
        let (row, store) = (self.run_row(run).await?, &self.ui.store);
        let outcome = store.request_cancel(run, &Cancel { by: self.by.clone(), reason: self.reason()? }).await?;
        Ok(cancel::describe_outcome(&row, outcome)?.into())
    }

    async fn cancel_request(&self) -> Result<Success, ActionError> {
        let (request, store): (Uuid, _) = (self.id("request")?, &self.ui.store);
        let open = store.open_starts().await?.into_iter().find(|open| open.request == request);
        let open = open.ok_or_else(|| Refusal::not_applicable("the request has already been claimed or cancelled"))?;
        let name = JobName::new(open.job.as_str()).map_err(|error| Refusal::invalid(error.to_string()))?;
        let (plan, cancel) = (self.ui.data.plan(), Cancel { by: self.by.clone(), reason: self.reason()? });
        match cancel::cancel_pending(store, &open, &name, plan.find(&name).map(AsRef::as_ref), cancel).await? {
            Some(run) => self.cancel_run(run).await,
            None => Ok(format!("Cancelled the request for job {name} before any host claimed it.").into()),
        }
    }

    async fn pause(&self) -> Result<Success, ActionError> {
        let (name, store) = (self.job()?, &self.ui.store);
        let row = store.job(&name).await?.ok_or_else(|| unknown_job(&name))?;
        let until = self.until(row.now)?;
        let request = PauseRequest { by: self.by.clone(), reason: self.reason()?, until };
        match store.pause(&name, &request).await? {
            Paused::Paused { from, closed } => {
                let paused = pause::paused(&name, from, until, row.now, "it is resumed");
                Ok([paused, pause::continuing(&name, row.under_way), pause::recorded_as_missed(closed)].concat().into())
            }
            Paused::Over => {
                let now = timestamp::utc(row.now);
                Err(Refusal::invalid(format!("the pause would end in the past; the database time is {now}")).into())
            }
            Paused::Unknown => Err(unknown_job(&name).into()),
        }
    }

    /// Parses the optional end of a pause, in the same formats as the command line.
    fn until(&self, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Refusal> {
        let parse = |text: &str| instant::parse(text)?.at(self.ui.timezone, now, TimeDirection::Future);
        self.optional("until", parse)
    }

    async fn resume(&self) -> Result<Success, ActionError> {
        let name = self.job()?;
        match self.ui.store.resume(&name).await? {
            Resumed::Resumed { from, closed } => {
                Ok([pause::resumed(&name, from), pause::recorded_as_missed(closed)].concat().into())
            }
            Resumed::NotPaused => Ok(format!("Job {name} is not paused.").into()),
            Resumed::Unknown => Err(unknown_job(&name).into()),
        }
    }

    async fn release(&self) -> Result<Success, ActionError> {
        let resource = self.required("lock", |name| Resource::new(name).map_err(|error| error.to_string()))?;
        let release = held_locks::release_request(
            resource,
            self.by.clone(),
            self.required("reason", parse_reason)?,
            ForcedReleaseMode::AfterItsHolder,
        );
        let name = &release.resource;
        match held_locks::force_release(&self.ui.store, &release).await? {
            Forced::Forced(from) => Ok(held_locks::describe_eviction(&release, &from).into()),
            Forced::Free => Err(Refusal::not_applicable(format!("lock {name} is not held")).into()),
            Forced::Before { owner, free_at } => {
                let (by, at) = (owner.forced_by().unwrap_or(owner.as_str()), timestamp::utc(free_at));
                Ok(format!("Lock {name} was already force-released by {by}. It will be free by {at}.").into())
            }
        }
    }
}

fn unknown_job(job: &JobName) -> Refusal {
    Refusal::invalid(format!("no daemon has registered a job named {:?}", job.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flash_precedes_the_fragment() {
        let flash = "0a";
        assert_eq!(with_flash("/", flash), format!("/?said={flash}"));
        assert_eq!(with_flash("/?job=a#jobs", flash), format!("/?job=a&said={flash}#jobs"));
    }
}
