//! Queries for the run list and for the details of one run.

use chrono::{DateTime, TimeDelta, Utc};

use crate::daemon::JobSet;
use crate::fleet::HostName;
use crate::http::ui::fields::Fields;
use crate::job::instant::{self, TimeDirection};
use crate::job::{JobName, Tz};
use crate::operator::deadlines;
use crate::operator::definition_change::DefinitionChange;
use crate::operator::downtime::Uptime;
use crate::operator::history::line::Line;
use crate::operator::history::page::{PageFilter, Position};
use crate::operator::history::{Found, find, newest, run_by_id};
use crate::operator::history::{StateFilter, entries, parse_state_filter};
use crate::operator::orphans::Orphans;
use crate::operator::redaction::Visibility;
use crate::operator::run_details::{RunContext, name_downtimes};
use crate::operator::why::{Evidence, Finding, JobContext, WaitEvidence};
use crate::store::{RunFilter, RunRow, Store, StoreError};
use crate::trigger::{RunId, RunState};

/// Turns a typed time into the start or the end of a period.
type Resolve = fn(&instant::TimeInput, Tz, DateTime<Utc>, TimeDirection) -> Result<DateTime<Utc>, String>;

pub const RUNS_PER_PAGE: u32 = 50;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RunListQuery {
    pub job: Option<JobName>,
    pub state: Option<String>,
    /// Selects the page of runs that are older than this one.
    pub before: Option<RunId>,
    pub scope: RunScope,
}

/// The host and the period of scheduled times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RunScope {
    host: Option<HostName>,
    since: Option<DateTime<Utc>>,
    until: Option<DateTime<Utc>>,
}

impl RunScope {
    /// Reads the fields `host`, `since` and `until`. An error is a message for the user.
    pub fn parse(fields: &Fields, zone: Tz, now: DateTime<Utc>) -> Result<Self, String> {
        let time = |field, label, resolve: Resolve| {
            let time = fields.get(field).map(|text| resolve(&instant::parse(text)?, zone, now, TimeDirection::Past));
            time.transpose().map_err(|error| format!("Invalid {label} time: {error}"))
        };
        let (since, until) =
            (time("since", "From", instant::TimeInput::at)?, time("until", "To", instant::TimeInput::last)?);
        if since.zip(until).is_some_and(|(since, until)| since > until) {
            return Err("The From time must be before the To time.".to_owned());
        }
        let host = fields.get("host").map(HostName::new).transpose().map_err(|error| error.to_string())?;
        Ok(Self { host, since, until })
    }
}

impl RunListQuery {
    pub fn from_fields(fields: &Fields) -> Self {
        Self {
            job: fields.get("job").and_then(|name| JobName::new(name).ok()),
            state: fields.get("state").filter(|name| parse_state_filter(name).is_ok()).map(str::to_owned),
            before: fields.parsed("before").map(RunId::from_uuid),
            scope: RunScope::default(),
        }
    }

    pub async fn load(&self, store: &Store) -> Result<Vec<Line>, StoreError> {
        let states: Vec<StateFilter> = self.state.iter().filter_map(|name| parse_state_filter(name).ok()).collect();
        let found = if self.scope == RunScope::default() {
            let filter = RunFilter { job: self.job.clone(), before: self.before, ..newest(RUNS_PER_PAGE) };
            entries(store, &filter, &states).await?
        } else {
            let RunScope { host, since, until } = self.scope.clone();
            let cursor = match self.before {
                Some(run) => run_by_id(store, run).await?.as_ref().map(Position::of_run),
                None => None,
            };
            let filter = PageFilter { job: self.job.clone(), host, states, since, until, cursor, limit: RUNS_PER_PAGE };
            filter.read(store).await?.entries
        };
        let lines = Line::name_blockers(store, Line::read(store, found).await?).await?;
        name_downtimes(store, &[], lines).await
    }
}

/// The runs that match an ID or an ID suffix.
#[derive(Debug)]
pub enum RunLookup {
    None,
    One(Box<RunDetails>),
    Many(Vec<Line>),
}

#[derive(Debug)]
pub struct RunDetails {
    pub row: RunRow,
    pub context: RunContext,
    pub(crate) change: Option<DefinitionChange>,
    /// All attempts for the same trigger, including this one.
    pub attempts: Vec<Line>,
    /// The explanation of the trigger's outcome.
    pub findings: Vec<Finding>,
}

pub async fn look_up_run(
    store: &Store,
    id: &str,
    plan: &JobSet,
    visibility: Visibility,
) -> Result<RunLookup, StoreError> {
    let mut row = match find(store, id).await? {
        Found::None => return Ok(RunLookup::None),
        Found::One(row) => visibility.apply(*row),
        Found::Many(rows) => {
            let lines = Line::name_blockers(store, Line::read(store, rows).await?).await?;
            return Ok(RunLookup::Many(visibility.apply(lines)));
        }
    };
    deadlines::correct(store, [&mut row], |job| plan.find(job).map(AsRef::as_ref)).await?;
    let context = visibility.apply(RunContext::read(store, &row).await?);
    let (mut attempts, mut findings) = (Vec::new(), Vec::new());
    if let Ok(name) = JobName::new(row.job.as_str()) {
        let at = row.scheduled_at;
        let mut all = visibility.apply(store.attempts(&name, &(at..at + TimeDelta::milliseconds(1))).await?);
        all.retain(|other| other.row.target == row.target && other.row.origin == row.origin);
        attempts = all.iter().map(|other| Line { blocker: other.held.clone(), ..other.row.clone().into() }).collect();
        let standing = JobContext::gather(store, &name).await?;
        let evidence = Evidence::gather(store, &name, at, all, standing).await?;
        let job = plan.find(&name).map(AsRef::as_ref);
        let orphans = Orphans::read(store, &Vec::from_iter(evidence.attempts.iter().map(|it| &it.row))).await?;
        findings = evidence.explain(job, Vec::new(), &Uptime::read(store).await?, &orphans);
        if evidence.attempts.iter().any(|it| matches!(it.row.state, RunState::Waiting | RunState::Claimed)) {
            let waits = visibility.apply(WaitEvidence::read(store, &name, job, &evidence.hosts).await?);
            findings.iter_mut().for_each(|finding| waits.update(finding));
        }
    }
    let change = DefinitionChange::before_run(store, &row).await?;
    Ok(RunLookup::One(Box::new(RunDetails { row, context, change, attempts, findings })))
}
