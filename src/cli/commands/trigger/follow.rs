//! Polls the runs of manual triggers and reports their state changes.

use std::time::Duration;

use chrono::{DateTime, Utc};
use uuid::Uuid;

use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure};
use crate::clock::BootInstant;
use crate::job::JobName;
use crate::operator::history::run_by_id;
use crate::operator::run_details::{run_duration, state_reason};
use crate::store::{RunRow, Store, StoreError};
use crate::trigger::{RunState, SkipReason};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A recorded manual trigger.
pub(super) struct Request {
    pub(super) id: Uuid,
    pub(super) at: DateTime<Utc>,
    /// The latest attempt, once a host has claimed the trigger.
    pub(super) run: Option<RunRow>,
}

pub(super) struct RequestWatcher<'a> {
    pub(super) db: &'a Database,
    pub(super) job: &'a JobName,
    /// Suppresses progress messages.
    pub(super) quiet: bool,
}

impl RequestWatcher<'_> {
    /// Polls until every run has finished or, with a `claim_timeout`, until all are claimed or the time is up. Waits
    /// out a database outage, because the runs do not depend on this command.
    pub(super) fn follow(&self, requests: &mut [Request], claim_timeout: Option<Duration>) -> Result<(), Failure> {
        let started = BootInstant::now();
        let mut is_unreachable = false;
        loop {
            let mut is_pending = false;
            for request in requests.iter_mut() {
                if claim_timeout.map_or_else(|| request.is_finished(), |_| request.run.is_some()) {
                    continue;
                }
                is_pending = true;
                match self.db.query(async |store| request.fetch_run(store, self.job).await) {
                    Ok(row) => {
                        is_unreachable = false;
                        self.update(request, row);
                    }
                    Err(failure) if failure.is_unavailable() => {
                        if !is_unreachable {
                            self.report(&format!("The database is unreachable. Waiting for it: {failure}"));
                        }
                        is_unreachable = true;
                    }
                    Err(failure) => return Err(failure),
                }
            }
            if !is_pending || claim_timeout.is_some_and(|timeout| BootInstant::now().since(started) > timeout) {
                return Ok(());
            }
            self.db.sleep(POLL_INTERVAL);
        }
    }

    fn update(&self, request: &mut Request, row: Option<RunRow>) {
        let Some(row) = row else { return };
        let key = |row: &RunRow| (row.run, row.state);
        if request.run.as_ref().map(key) != Some(key(&row)) {
            self.report(&describe_run(&row));
        }
        request.run = Some(row);
    }

    /// Writes a progress message to standard error.
    pub(super) fn report(&self, text: &str) {
        if !self.quiet {
            print_stderr(&format!("{text}\n"));
        }
    }
}

impl Request {
    /// A failed attempt and its retry are written atomically, so a final latest attempt means that no retry follows.
    fn is_finished(&self) -> bool {
        self.run.as_ref().is_some_and(|row| row.state.is_final())
    }

    async fn fetch_run(&self, store: &Store, job: &JobName) -> Result<Option<RunRow>, StoreError> {
        let Some(run) = store.run_of_start(job, self.at, self.id).await? else { return Ok(None) };
        let row = run_by_id(store, run).await?;
        // The attempt may have ended between the two statements, and have a successor by now.
        let has_ended = row.as_ref().is_some_and(|row| row.state.is_final());
        let is_outdated = has_ended && store.run_of_start(job, self.at, self.id).await? != Some(run);
        Ok(row.filter(|_| !is_outdated))
    }

    /// Converts the run's outcome to the command's result.
    pub(super) fn to_result(&self) -> Result<(), Failure> {
        let Some(row) = &self.run else { return Ok(()) };
        let was_blocked = row.state == RunState::Skipped
            && !row.is_declined()
            && row.reason.as_deref().and_then(SkipReason::from_column) != Some(SkipReason::Superseded);
        match row.state {
            RunState::Succeeded => Ok(()),
            // The messages are empty because the outcome has already been reported.
            _ if was_blocked => Err(Failure::lock_held("")),
            _ => Err(Failure::run_failed("")),
        }
    }
}

fn describe_run(row: &RunRow) -> String {
    let host = row.host.as_deref().map_or_default(|host| format!(" on {host}"));
    let by = row.host.as_deref().map_or_default(|host| format!(" by {host}"));
    let attempt = if row.attempt > 1 { format!(" (attempt {})", row.attempt) } else { String::new() };
    let run = row.run;
    let why = state_reason(row, Utc::now()).map_or_default(|why| format!(" ({why})"));
    let blocked_by = row.blocked_by.map_or_default(|other| format!(", blocked by run {other}"));
    match row.state {
        RunState::Claimed => format!("Run {run}{attempt} was claimed{by}."),
        RunState::Running => format!("Run {run}{attempt} is running{host}."),
        RunState::Waiting | RunState::Skipped => {
            format!("Run {run}{attempt} {}{why}{blocked_by}.", state_phrase(row.state))
        }
        state => {
            let took = run_duration(row).map_or_default(|took| format!(" after {took}"));
            format!("Run {run}{attempt} {}{host}{took}{why}.", state_phrase(state))
        }
    }
}

fn state_phrase(state: RunState) -> &'static str {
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
