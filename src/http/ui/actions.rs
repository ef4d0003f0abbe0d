//! Performs the actions that forms submit, with the same operations as the command line. The next page shows the
//! result.

mod run_request;

use std::str::FromStr;
use std::sync::Arc;

use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use uuid::Uuid;

use super::fields::Fields;
use super::flash::{Flash, RejectedForm};
use super::html::layout::redirect;
use super::paths::local_path;
use super::state::UiState;
use super::viewer::Viewer;
use crate::http::problem::Problem;
use crate::job::JobName;
use crate::lock::Resource;
use crate::operator::cancel::cancel_run;
use crate::operator::history::run_by_id;
use crate::operator::pause::{self, Outcome, PauseTimes};
use crate::operator::{Refusal, cancel, held_locks, mute, parse_reason, timestamp};
use crate::store::activity::Attribution;
use crate::store::outbox::Mute;
use crate::store::{Cancel, Forced, ForcedReleaseMode, PauseRequest, RunRow, StoreError};
use crate::trigger::RunId;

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
        "mute" => submission.mute().await,
        "unmute" => submission.unmute().await,
        "end-window" => submission.end_window().await,
        "withdraw" => submission.withdraw().await,
        "release" => submission.release().await,
        _ => return Err(Problem::unknown_path()),
    };
    ui.data.poller.invalidate();
    let (flash, redirect_to) = match result {
        Ok(result) => (Flash { text: result.text, rejected: None }, result.redirect_to),
        Err(ActionError(text)) => {
            let fields = fields.clone().without(&["form", "back", "once"]);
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
        parse(input).map_err(|error| invalid_field(field, &error))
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

    fn attribution(&self) -> Result<Attribution, Refusal> {
        Ok(Attribution { by: self.by.clone(), reason: self.reason()? })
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
        let outcome = cancel_run(store, run, &Cancel { by: self.by.clone(), reason: self.reason()? }).await?;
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
        let now = store.job(&name).await?.ok_or_else(|| unknown_job(&name))?.now;
        let times = PauseTimes { from: self.fields.get("from"), until: self.fields.get("until"), duration: None };
        let (from, until) = times.resolve(self.ui.timezone, now).map_err(|it| invalid_field(it.field, &it.error))?;
        let request = PauseRequest { by: self.by.clone(), reason: self.reason()?, until };
        match pause::pause_job(store, &name, pause::Chosen::ByName, from, &request, now, "it is resumed").await? {
            Outcome::Done(text) => Ok((text + &times.warnings(self.ui.timezone, now).join(" ")).into()),
            Outcome::Over => {
                let now = timestamp::utc(now);
                Err(Refusal::invalid(format!("the pause would end in the past; the database time is {now}")).into())
            }
            Outcome::Unknown => Err(unknown_job(&name).into()),
        }
    }

    async fn resume(&self) -> Result<Success, ActionError> {
        let name = self.job()?;
        Ok(pause::resume_job(&self.ui.store, &name, &self.attribution()?)
            .await?
            .ok_or_else(|| unknown_job(&name))?
            .into())
    }

    async fn mute(&self) -> Result<Success, ActionError> {
        let (name, store) = (self.job()?, &self.ui.store);
        let now = store.job(&name).await?.ok_or_else(|| unknown_job(&name))?.now;
        let until = self.required("duration", |text| pause::end_after(text, now))?;
        let mute = Mute { job: name.to_string(), until, by: self.by.clone(), reason: self.reason()? };
        Ok(mute::mute_job(store, &mute).await?.into())
    }

    async fn unmute(&self) -> Result<Success, ActionError> {
        let (name, store) = (self.job()?, &self.ui.store);
        store.job(&name).await?.ok_or_else(|| unknown_job(&name))?;
        Ok(mute::unmute_job(store, &name, &self.attribution()?).await?.into())
    }

    async fn end_window(&self) -> Result<Success, ActionError> {
        pause::end_window(&self.ui.store, &self.attribution()?).await?;
        Ok("The maintenance window has ended. Jobs keep their own pauses.".to_owned().into())
    }

    /// Withdraws a job's planned pauses or, without a job, the planned maintenance windows.
    async fn withdraw(&self) -> Result<Success, ActionError> {
        let job = self.fields.get("job").map(|_| self.job()).transpose()?;
        self.ui.store.withdraw_windows(job.as_ref().map(JobName::as_str), &self.attribution()?).await?;
        Ok(match job {
            Some(job) => format!("Job {job} has no planned pause of its own now.").into(),
            None => "No maintenance window is planned now.".to_owned().into(),
        })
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

fn invalid_field(field: &str, error: &str) -> Refusal {
    Refusal::invalid(format!("the {field} field is invalid: {error}"))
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
