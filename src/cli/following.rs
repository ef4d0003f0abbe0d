//! Runs that somebody asked for, watched from their request to their end.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::Value;
use uuid::Uuid;

use super::Failure;
use super::failure::tell;
use super::runs::object;
use super::store::Opened;
use crate::clock::BootInstant;
use crate::job::JobName;
use crate::operator::fate::{took, why};
use crate::operator::history::run_of;
use crate::operator::told::printable;
use crate::store::{RunRow, SharedStore, StoreError};
use crate::trigger::{RunState, SkipReason};

/// The time between two looks.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// A trigger that was asked for.
pub(super) struct Followed {
    request: Uuid,
    at: DateTime<Utc>,
    row: Option<RunRow>,
}

/// Who follows.
pub(super) struct Following<'a> {
    pub(super) opened: &'a Opened,
    pub(super) job: &'a JobName,
    /// Whether nothing is said on the way.
    pub(super) quiet: bool,
}

impl Following<'_> {
    /// Follows triggers until each is over, or, within a bound, is taken by a host. Says on standard error what
    /// becomes of them. A database that is away is waited for: what was asked for goes on without this command.
    ///
    /// # Errors
    /// [`Failure`], if the database can't be used at all.
    pub(super) fn follow(&self, followed: &mut [Followed], taken_within: Option<Duration>) -> Result<(), Failure> {
        let begun = BootInstant::now();
        let mut away = false;
        loop {
            let mut open = false;
            for one in followed.iter_mut() {
                if taken_within.map_or_else(|| one.is_over(), |_| one.row.is_some()) {
                    continue;
                }
                open = true;
                match self.opened.ask(async |store| one.look(store, self.job).await) {
                    Ok(row) => {
                        away = false;
                        self.learn(one, row);
                    }
                    Err(failure) if failure.is_unavailable() => {
                        if !away {
                            self.say(&format!("The database is unreachable. Waiting for it: {failure}"));
                        }
                        away = true;
                    }
                    Err(failure) => return Err(failure),
                }
            }
            if !open || taken_within.is_some_and(|within| BootInstant::now().since(begun) > within) {
                return Ok(());
            }
            self.opened.rest(LOOK_AGAIN);
        }
    }

    fn learn(&self, one: &mut Followed, row: Option<RunRow>) {
        let Some(row) = row else { return };
        let key = |row: &RunRow| (row.run, row.state);
        if one.row.as_ref().map(key) != Some(key(&row)) {
            self.say(&in_words(&row));
        }
        one.row = Some(row);
    }

    /// Says something on the way.
    pub(super) fn say(&self, text: &str) {
        if !self.quiet {
            tell(&format!("{text}\n"));
        }
    }
}

impl Followed {
    pub(super) fn new(request: Uuid, at: DateTime<Utc>) -> Self {
        Self { request, at, row: None }
    }

    /// Its name.
    pub(super) fn request(&self) -> Uuid {
        self.request
    }

    /// Its newest attempt, if a host has taken it.
    pub(super) fn row(&self) -> Option<&RunRow> {
        self.row.as_ref()
    }

    /// An attempt that is followed by another is over only with that, and the two are written as one.
    fn is_over(&self) -> bool {
        self.row.as_ref().is_some_and(|row| row.state.is_final())
    }

    async fn look(&self, store: &SharedStore, job: &JobName) -> Result<Option<RunRow>, StoreError> {
        match store.run_of_start(job, self.at, self.request).await? {
            Some(run) => run_of(store, run).await,
            None => Ok(None),
        }
    }

    /// All of it, for programs.
    pub(super) fn object(&self) -> Option<Value> {
        self.row.as_ref().map(object)
    }

    /// The end of its output.
    pub(super) fn output(&self) -> String {
        let tail = self.row.as_ref().and_then(|row| row.output_tail.as_deref()).filter(|tail| !tail.is_empty());
        tail.map(|tail| format!("{}{}", printable(tail), if tail.ends_with('\n') { "" } else { "\n" }))
            .unwrap_or_default()
    }

    /// What it came to, as an exit code has it.
    ///
    /// # Errors
    /// [`Failure`]: it did not succeed.
    pub(super) fn judge(&self) -> Result<(), Failure> {
        let Some(row) = &self.row else { return Ok(()) };
        let is_held_off = row.state == RunState::Skipped
            && row.reason.as_deref().and_then(SkipReason::from_column) != Some(SkipReason::Superseded);
        match row.state {
            RunState::Succeeded => Ok(()),
            // Said already.
            _ if is_held_off => Err(Failure::held("")),
            _ => Err(Failure::run("")),
        }
    }
}

/// Where a run is in its life.
fn in_words(row: &RunRow) -> String {
    let host = row.host.as_deref().map(|host| format!(" on {host}")).unwrap_or_default();
    let by = row.host.as_deref().map(|host| format!(" by {host}")).unwrap_or_default();
    let attempt = if row.attempt > 1 { format!(" (attempt {})", row.attempt) } else { String::new() };
    let run = row.run;
    let why = why(row, Utc::now()).map(|why| format!(" ({why})")).unwrap_or_default();
    let blocked_by = row.blocked_by.map(|other| format!(", blocked by run {other}")).unwrap_or_default();
    match row.state {
        RunState::Claimed => format!("Run {run}{attempt} was claimed{by}."),
        RunState::Running => format!("Run {run}{attempt} is running{host}."),
        RunState::Waiting | RunState::Skipped => {
            format!("Run {run}{attempt} {}{why}{blocked_by}.", is_state(row.state))
        }
        state => {
            let took = took(row).map(|took| format!(" after {took}")).unwrap_or_default();
            format!("Run {run}{attempt} {}{host}{took}{why}.", is_state(state))
        }
    }
}

fn is_state(state: RunState) -> &'static str {
    match state {
        RunState::Waiting => "is waiting",
        RunState::Claimed => "was claimed",
        RunState::Running => "is running",
        RunState::Succeeded => "succeeded",
        RunState::Failed => "failed",
        RunState::Cancelled => "was cancelled",
        RunState::Lost => "was lost",
        RunState::Skipped => "was skipped",
        RunState::Missed => "was missed",
    }
}
