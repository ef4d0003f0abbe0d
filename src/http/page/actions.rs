//! What is done for somebody who sends a form: the same as by the commands, under their name. The page that follows says
//! what came of it.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use chrono::{DateTime, Utc};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::admission::Admission;
use super::fields::Fields;
use super::notes::{Note, Sent};
use super::pieces::run_path;
use super::sign_in::{go, own_path};
use super::viewer::Viewer;
use crate::fleet::HostName;
use crate::http::app::App;
use crate::http::body;
use crate::http::problem::{Problem, no_such_path};
use crate::job::JobName;
use crate::job::instant::{self, Side};
use crate::lock::Resource;
use crate::operator::history::run_of;
use crate::operator::starting::{AskedStart, InFile, Start};
use crate::operator::{Refusal, pausing, reason, releasing, stopping, when};
use crate::store::{Cancel, Forced, Freed, Paused, Pausing, Resumed, StoreError};
use crate::trigger::{Particulars, RunId};

/// How long a host is waited for to take a trigger: they look each second.
const TAKEN_WITHIN: Duration = Duration::from_millis(2_500);

/// The time between two looks.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// Why nothing was done, or nobody knows.
enum Undone {
    Refused(Refusal),
    Store(StoreError),
}

impl From<Refusal> for Undone {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<StoreError> for Undone {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

/// What was done, and where to go on if not back.
struct Done {
    text: String,
    onwards: Option<String>,
}

impl From<String> for Done {
    fn from(text: String) -> Self {
        Self { text, onwards: None }
    }
}

/// Somebody who wants something done.
struct Wish<'a> {
    app: &'a App,
    fields: &'a Fields,
    by: String,
}

/// Does what a form asks for.
pub async fn act(
    State(app): State<Arc<App>>,
    Extension(admission): Extension<Arc<Admission>>,
    Extension(viewer): Extension<Viewer>,
    Path(action): Path<String>,
    request: Request,
) -> Result<Response, Problem> {
    if !viewer.may_act() {
        return Err(Problem::forbidden("You have read-only access. This action requires a write token."));
    }
    let headers = request.headers().clone();
    let fields = body::form(request).await?;
    admission.check_form(&viewer, &headers, &fields)?;
    let wish = Wish { app: &app, fields: &fields, by: viewer.by(&app.host).await };
    let done = match action.as_str() {
        "trigger" => wish.trigger().await,
        "cancel" => wish.cancel().await,
        "take-back" => wish.take_back().await,
        "pause" => wish.pause().await,
        "resume" => wish.resume().await,
        "release" => wish.release().await,
        _ => return Err(no_such_path().await),
    };
    app.pages.looks.forget();
    let (note, onwards) = match done {
        Ok(done) => (Note { text: done.text, refused: None }, done.onwards),
        Err(undone) => {
            let refused = Some(Sent { action, fields: fields.clone() });
            (Note { text: undone.in_words(), refused }, None)
        }
    };
    let back = onwards.unwrap_or_else(|| own_path(fields.get("back")));
    Ok(go(&with_note(&back, admission.notes.leave(note)), None))
}

fn with_note(path: &str, note: Uuid) -> String {
    let (path, part) = path.split_once('#').map_or((path, String::new()), |(path, part)| (path, format!("#{part}")));
    let sign = if path.contains('?') { '&' } else { '?' };
    format!("{path}{sign}said={note}{part}")
}

impl Undone {
    fn in_words(self) -> String {
        match self {
            Self::Refused(refusal) => format!("Nothing was changed: {}", refusal.text),
            Self::Store(error) if error.is_unknown() => {
                format!("The action was interrupted and may have taken effect: {error}")
            }
            Self::Store(error) => format!("Nothing was changed: {error}"),
        }
    }
}

impl Wish<'_> {
    /// A field that has to be there and to be fit.
    fn named<T>(&self, field: &str, read: impl FnOnce(&str) -> Result<T, String>) -> Result<T, Refusal> {
        let typed =
            self.fields.get(field).ok_or_else(|| Refusal::senseless(format!("the {field} field is required")))?;
        read(typed).map_err(|wrong| Refusal::senseless(format!("the {field} field is invalid: {wrong}")))
    }

    fn job(&self) -> Result<JobName, Refusal> {
        self.named("job", |name| JobName::new(name).map_err(|wrong| wrong.to_string()))
    }

    fn id<T: FromStr>(&self, field: &str) -> Result<T, Refusal> {
        self.named(field, |id| id.parse().map_err(|_| format!("{id:?} is not a valid ID")))
    }

    fn reason(&self) -> Result<Option<String>, Refusal> {
        self.fields.get("reason").map(|_| self.named("reason", reason)).transpose()
    }

    async fn trigger(&self) -> Result<Done, Undone> {
        let (name, store) = (self.job()?, &self.app.store);
        let host = |name: &str| HostName::new(name).map_err(|wrong| wrong.to_string());
        let parameters = self.fields.beginning("param.").filter(|(_, value)| !value.is_empty());
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let start = Start {
            job: name.clone(),
            host: self.fields.get("host").map(|_| self.named("host", host)).transpose()?,
            by: self.by.clone(),
            reason: self.reason()?,
            even_if_paused: self.fields.get("even_if_paused").is_some(),
            at: None,
            particulars: Particulars { parameters, ..Particulars::default() },
        };
        let row = store.job(&name).await?.ok_or_else(|| never_had(&name))?;
        let (plan, file) = (self.app.pages.plan(), format!("the configuration of {}", self.app.host));
        let in_file = plan.find(&name).map(|job| InFile { job, file: &file });
        let asked = start.ask(store, &row, in_file).await??;
        let onwards = match asked.as_slice() {
            [one] => self.taken(&name, *one).await.map(run_path),
            _ => None,
        };
        let is_taken =
            if onwards.is_some() { "A host has claimed it." } else { "The first available host will run it." };
        Ok(Done { text: format!("Requested a run of {name}. {is_taken}"), onwards })
    }

    /// The run that a host has made of a trigger, if one does soon.
    async fn taken(&self, job: &JobName, asked: AskedStart) -> Option<RunId> {
        let until = Instant::now() + TAKEN_WITHIN;
        while Instant::now() < until {
            // What can't be found out now is in the history later.
            if let Ok(Some(run)) = self.app.store.run_of_start(job, asked.at, asked.request).await {
                return Some(run);
            }
            sleep(LOOK_AGAIN).await;
        }
        None
    }

    async fn cancel(&self) -> Result<Done, Undone> {
        self.stop(RunId::from_uuid(self.id("run")?)).await
    }

    async fn stop(&self, run: RunId) -> Result<Done, Undone> {
        let store = &self.app.store;
        let row = run_of(store, run).await?;
        let row = row.ok_or_else(|| Refusal::needless(format!("run {run} is no longer in the history")))?;
        let asked = store.request_cancel(run, &Cancel { by: self.by.clone(), reason: self.reason()? }).await?;
        Ok(stopping::cancel_in_words(&row, asked)?.into())
    }

    async fn take_back(&self) -> Result<Done, Undone> {
        let (request, store): (Uuid, _) = (self.id("request")?, &self.app.store);
        let open = store.open_starts().await?.into_iter().find(|open| open.request == request);
        let open = open.ok_or_else(|| Refusal::needless("the request has already been claimed or cancelled"))?;
        let name = JobName::new(open.job.as_str()).map_err(|wrong| Refusal::senseless(wrong.to_string()))?;
        let (plan, cancel) = (self.app.pages.plan(), Cancel { by: self.by.clone(), reason: self.reason()? });
        match stopping::take_back(store, &open, &name, plan.find(&name).map(AsRef::as_ref), cancel).await? {
            Some(run) => self.stop(run).await,
            None => Ok(format!("Cancelled the request for job {name} before any host claimed it.").into()),
        }
    }

    async fn pause(&self) -> Result<Done, Undone> {
        let (name, store) = (self.job()?, &self.app.store);
        let row = store.job(&name).await?.ok_or_else(|| never_had(&name))?;
        let until = self.until(row.now)?;
        let wish = Pausing { by: self.by.clone(), reason: self.reason()?, until };
        match store.pause(&name, &wish).await? {
            Paused::Paused { from, closed } => {
                let paused = pausing::paused(&name, from, until, row.now, "it is resumed");
                Ok([paused, pausing::goes_on(row.under_way), pausing::closed(closed)].concat().into())
            }
            Paused::Over => {
                let now = when::people(row.now);
                Err(Refusal::senseless(format!("the pause would end in the past; the database time is {now}")).into())
            }
            Paused::Unknown => Err(never_had(&name).into()),
        }
    }

    /// When a pause ends, if it does by itself: typed as in the commands.
    fn until(&self, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Refusal> {
        let instant = |text: &str| instant::typed(text)?.at(self.app.timezone, now, Side::Future);
        self.fields.get("until").map(|_| self.named("until", instant)).transpose()
    }

    async fn resume(&self) -> Result<Done, Undone> {
        let name = self.job()?;
        match self.app.store.resume(&name).await? {
            Resumed::Resumed { from, closed } => {
                Ok([pausing::resumed(&name, from), pausing::closed(closed)].concat().into())
            }
            Resumed::NotPaused => Ok(format!("Job {name} is not paused.").into()),
            Resumed::Unknown => Err(never_had(&name).into()),
        }
    }

    async fn release(&self) -> Result<Done, Undone> {
        let resource = self.named("lock", |name| Resource::new(name).map_err(|wrong| wrong.to_string()))?;
        let release =
            releasing::release(resource, self.by.clone(), self.named("reason", reason)?, Freed::AfterItsHolder);
        let name = &release.resource;
        match releasing::take_away(&self.app.store, &release).await? {
            Forced::Forced(from) => Ok(releasing::evicted(&release, &from).into()),
            Forced::Free => Err(Refusal::needless(format!("lock {name} is not held")).into()),
            Forced::Before { owner, free_at } => {
                let (by, at) = (owner.forced_by().unwrap_or(owner.as_str()), when::people(free_at));
                Ok(format!("Lock {name} was already force-released by {by}. It will be free by {at}.").into())
            }
        }
    }
}

fn never_had(job: &JobName) -> Refusal {
    Refusal::senseless(format!("no daemon has registered a job named {:?}", job.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_named_before_the_part_of_the_page() {
        let note = Uuid::nil();
        assert_eq!(with_note("/", note), format!("/?said={note}"));
        assert_eq!(with_note("/?job=a#jobs", note), format!("/?job=a&said={note}#jobs"));
    }
}
