//! Describes an operator's action, and builds the statement that records it.

use chrono::{DateTime, Utc};
use uuid::Uuid;

use crate::fleet::HostName;
use crate::lock::Resource;
use crate::store::backend::{Access, Sql, Statement};
use crate::store::{Cancel, ForcedRelease, ManualRequest, PauseRequest};
use crate::trigger::RunId;

/// Who acts, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attribution {
    /// The user, such as `anna@laptop`.
    pub by: String,
    /// The reason that the user gave.
    pub reason: Option<String>,
}

impl Attribution {
    pub(crate) fn new(by: &str, reason: Option<&str>) -> Self {
        Self { by: by.to_owned(), reason: reason.map(str::to_owned) }
    }
}

impl From<&Cancel> for Attribution {
    fn from(cancel: &Cancel) -> Self {
        Self::new(&cancel.by, cancel.reason.as_deref())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Trigger,
    Rerun,
    Backfill,
    Run,
    Cancel,
    CancelBackfill,
    Pause,
    Resume,
    Withdraw,
    Mute,
    Unmute,
    Discard,
    Release,
    Clear,
    Drain,
    Undrain,
    Forget,
    Migrate,
    Restore,
    Added,
    Changed,
    Removed,
}

impl Action {
    /// Returns the word in the database and in JSON.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Trigger => "trigger",
            Self::Rerun => "rerun",
            Self::Backfill => "backfill",
            Self::Run => "run",
            Self::Cancel => "cancel",
            Self::CancelBackfill => "cancel_backfill",
            Self::Pause => "pause",
            Self::Resume => "resume",
            Self::Withdraw => "withdraw",
            Self::Mute => "mute",
            Self::Unmute => "unmute",
            Self::Discard => "discard",
            Self::Release => "release",
            Self::Clear => "clear",
            Self::Drain => "drain",
            Self::Undrain => "undrain",
            Self::Forget => "forget",
            Self::Migrate => "migrate",
            Self::Restore => "restore",
            Self::Added => "added",
            Self::Changed => "changed",
            Self::Removed => "removed",
        }
    }
}

/// What an action applies to.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Object<'a> {
    Job(&'a str),
    Run(RunId),
    Lock(&'a Resource),
    Host(&'a HostName),
    /// A maintenance window.
    Window,
    Database,
}

impl<'a> Object<'a> {
    /// Returns the object of an action on a job's own pauses or, without a job, on the shared ones.
    pub(crate) fn job_or_window(job: Option<&'a str>) -> Self {
        job.map_or(Self::Window, Self::Job)
    }
}

/// An action to record. Its time is the database's.
#[derive(Clone, Debug)]
pub struct NewEntry {
    /// An entry with the same ID is recorded once.
    id: Uuid,
    action: Action,
    object_type: &'static str,
    object: String,
    /// Empty if the action concerns every job.
    job: Option<String>,
    /// The run whose job is concerned.
    run: Option<RunId>,
    host: Option<String>,
    from: Option<DateTime<Utc>>,
    until: Option<DateTime<Utc>>,
    attribution: Attribution,
}

impl NewEntry {
    pub(crate) fn new(action: Action, object: Object<'_>, attribution: Attribution) -> Self {
        let (object_type, name, job, run) = match object {
            Object::Job(job) => ("job", job.to_owned(), Some(job.to_owned()), None),
            Object::Run(run) => ("run", run.to_string(), None, Some(run)),
            Object::Lock(lock) => ("lock", lock.to_string(), None, None),
            Object::Host(host) => ("host", host.to_string(), None, None),
            Object::Window => ("window", "maintenance window".to_owned(), Some(String::new()), None),
            Object::Database => ("database", "database".to_owned(), None, None),
        };
        let id = Uuid::now_v7();
        Self { id, action, object_type, object: name, job, run, host: None, from: None, until: None, attribution }
    }

    pub(crate) fn during(self, from: Option<DateTime<Utc>>, until: Option<DateTime<Utc>>) -> Self {
        Self { from, until, ..self }
    }

    pub(crate) fn on_host(self, host: Option<&HostName>) -> Self {
        Self { host: host.map(HostName::to_string), ..self }
    }

    /// Describes a trigger or a rerun. It has the request's ID, because a request can be sent again.
    pub(in crate::store) fn of_request(request: &ManualRequest) -> Self {
        let (action, at) = match request.manual.rerun_of {
            Some(original) => (Action::Rerun, Some(original.scheduled_at)),
            None => (Action::Trigger, request.at),
        };
        let attribution = Attribution::new(&request.by, request.reason.as_deref());
        let entry = Self::new(action, Object::Job(request.job.as_str()), attribution);
        Self { id: request.request, ..entry }.during(at, None).on_host(request.host.as_ref())
    }

    /// Describes a call that stored `request`, and `copies` of it for other hosts. An idempotency key can be used again
    /// after its request has been pruned, so the entry has an ID of its own.
    pub(in crate::store) fn of_submission(request: &ManualRequest, copies: usize) -> Self {
        Self { id: Uuid::now_v7(), ..Self::of_request(request) }.on_host(request.host.as_ref().filter(|_| copies == 0))
    }

    pub(in crate::store) fn of_pause(job: Option<&str>, from: Option<DateTime<Utc>>, pause: &PauseRequest) -> Self {
        let attribution = Attribution::new(&pause.by, pause.reason.as_deref());
        Self::new(Action::Pause, Object::job_or_window(job), attribution).during(from, pause.until)
    }

    pub(in crate::store) fn of_cancel(run: RunId, cancel: &Cancel) -> Self {
        Self::new(Action::Cancel, Object::Run(run), cancel.into())
    }

    /// `evicted` is the run that held the lock.
    pub(in crate::store) fn of_release(release: &ForcedRelease, evicted: Option<RunId>) -> Self {
        let attribution = Attribution::new(&release.by, Some(&release.reason));
        Self { run: evicted, ..Self::new(Action::Release, Object::Lock(&release.resource), attribution) }
    }

    pub(in crate::store) fn insert(&self) -> Statement<'_> {
        let parameters = vec![
            self.id.into(),
            (&self.attribution.by).into(),
            self.action.as_str().into(),
            self.object_type.into(),
            (&self.object).into(),
            self.job.as_ref().into(),
            self.run.into(),
            self.host.as_ref().into(),
            self.from.into(),
            self.until.into(),
            self.attribution.reason.as_ref().into(),
        ];
        let (operation, access) = ("record an action", Access::Write);
        Statement { operation, sql: INSERT, parameters, access, is_prepared: false, entry: None }
    }
}

const INSERT: Sql = Sql::Same(
    "INSERT INTO activity (id, made_at, made_by, action, object_type, object, job, host, starts_at, ends_at, reason)
VALUES ($1, cronlatch_now(), $2, $3, $4, $5, coalesce($6, (SELECT job FROM runs WHERE id = $7)), $8, $9, $10, $11)
ON CONFLICT (id) DO NOTHING",
);
