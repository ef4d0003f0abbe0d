//! `cronlatch cancel`: cancels one or all runs of a job, or withdraws a manual trigger that no host has claimed.

use std::path::Path;
use std::time::Duration;

use chrono::Utc;
use clap::Args;

use crate::cli::lookup::{no_run_or_job, single_run, unregistered_job};
use crate::cli::process::requester;
use crate::cli::{Database, Failure, print, print_notice, timestamp};
use crate::clock::counted;
use crate::job::JobName;
use crate::operator::cancel::{CancelledRuns, cancel_run, describe_outcome};
use crate::operator::full_hosts::SlotWait;
use crate::operator::health::argument;
use crate::operator::history::{Found, find, matches_id, newest_run, open_runs, run_by_id};
use crate::operator::run_details::state_reason;
use crate::operator::{backfill, cancel, parse_reason, pause};
use crate::store::{Cancel as Cancellation, CancelOutcome, OpenStart, RunRow, Store, StoreError};
use crate::trigger::reason::{Reason, Summary};
use crate::trigger::{RunId, RunState};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch cancel backup                            # Cancel a job's current run
  cronlatch cancel a390bfce --reason \"hangs\" --wait  # Cancel one run and wait for it to end
  cronlatch cancel backup --all                      # Cancel its active and waiting runs
  cronlatch cancel backup --backfill                 # Cancel the rest of `rerun --since`")]
pub(super) struct Cancel {
    /// A job name or an ID. A job name cancels its active run, otherwise its waiting run, otherwise its pending
    /// request. An ID can be shortened to at least six hex digits from its start or end
    #[arg(value_name = "RUN")]
    run: String,
    /// Reason for the cancellation, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
    /// Wait until the cancelled runs have ended
    #[arg(long)]
    wait: bool,
    /// Cancel every active and waiting run of the job RUN, and its requests that are due
    #[arg(long, conflicts_with = "backfill")]
    all: bool,
    /// Cancel the runs of the job RUN that `rerun --since` has queued and that have not started, and those of its downstream jobs
    #[arg(long, conflicts_with = "wait")]
    backfill: bool,
}

impl Cancel {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let cancellation = Cancellation { by: requester(), reason: self.reason.clone() };
        if self.backfill {
            return self.cancel_backfill(&db, &cancellation, path);
        }
        if self.all {
            return self.cancel_all(&db, &cancellation, path);
        }
        let run = match self.find_target(&db)? {
            CancelTarget::Run(run) => *run,
            CancelTarget::Request(open) => match withdraw_request(&db, &open, cancellation.clone())? {
                Some(run) => {
                    db.query(async |store| run_by_id(store, run).await)?.ok_or_else(|| run_was_pruned(&open))?
                }
                None => {
                    let (job, at) = (&open.job, timestamp::display(open.made_at));
                    return print(&format!(
                        "Cancelled the request for job {job} made at {at}. No host had claimed it.\n"
                    ));
                }
            },
        };
        if let Some(rest) = rest_of_backfill(&db, &run.job)?.filter(|_| self.run == run.job) {
            print_notice(&rest);
        }
        let reply = db.query(async |store| cancel_run(store, run.run, &cancellation).await)?;
        if self.wait && reply == CancelOutcome::Asked {
            return report_end(&db, &run);
        }
        print(&format!("{}\n", describe_outcome(&run, reply)?))
    }

    /// Reads the argument as the name of a registered job.
    fn job(&self, db: &Database, path: &Path) -> Result<JobName, Failure> {
        let job = JobName::new(self.run.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
        db.query_checked(async |store| store.job(&job).await)?.ok_or_else(|| unregistered_job(db, &job, path))?;
        Ok(job)
    }

    fn cancel_all(&self, db: &Database, cancellation: &Cancellation, path: &Path) -> Result<(), Failure> {
        let job = self.job(db, path)?;
        let local = db.config().job(&job);
        let CancelledRuns { waiting, active } =
            db.query(async |store| cancel::cancel_all(store, (&job, local), cancellation).await)?;
        let slot_wait = describe_slot_wait(db, job.as_str())?;
        if waiting == 0 && active.is_empty() {
            let none = || format!("nothing to cancel: job {job} has no active or waiting run");
            return Err(Failure::nothing_to_do(slot_wait.unwrap_or_else(none)));
        }
        slot_wait.iter().for_each(|text| print_notice(text));
        if waiting > 0 {
            print(&format!("Cancelled {} of job {job}.\n", counted(waiting, "waiting run")))?;
        }
        active.iter().try_for_each(|run| match self.wait {
            true => report_end(db, run),
            false => print(&format!("{}\n", describe_outcome(run, CancelOutcome::Asked)?)),
        })
    }

    fn cancel_backfill(&self, db: &Database, cancellation: &Cancellation, path: &Path) -> Result<(), Failure> {
        let job = self.job(db, path)?;
        match db.query(async |store| backfill::cancel(store, &job, cancellation).await)? {
            0 => Err(Failure::nothing_to_do(format!("nothing to cancel: job {job} has no queued backfill runs"))),
            count => print(&format!(
                "Cancelled {} of the backfill of job {job}.\n{}",
                counted(count, "queued run"),
                db.query(async |store| pause::continuing(store, &job).await)?
            )),
        }
    }

    fn find_target(&self, db: &Database) -> Result<CancelTarget, Failure> {
        let input = self.run.as_str();
        // Requests come first, so that one that a host claims meanwhile is found among the runs.
        let pending = db.query_checked(async |store| store.open_starts().await)?;
        let runs = db.query_checked(async |store| find_job_runs(store, input).await)?;
        let all_finished = matches!(runs, JobRuns::AllFinished);
        let found = match runs {
            JobRuns::Open(found) => found,
            JobRuns::AllFinished => Found::None,
            JobRuns::Unknown => db.query(async |store| find(store, input).await)?,
        };
        if matches!(found, Found::None)
            && let Some(open) = find_request(pending, input)?
        {
            return Ok(CancelTarget::Request(Box::new(open)));
        }
        if matches!(found, Found::None)
            && let Some(text) = describe_slot_wait(db, input)?
        {
            return Err(Failure::nothing_to_do(text));
        }
        if all_finished {
            return Err(Failure::nothing_to_do(format!("nothing to cancel: job {input} has no active or waiting run")));
        }
        if let Found::Many(runs) = &found
            && runs.iter().all(|run| run.state == RunState::Waiting)
            && let Some(rest) = rest_of_backfill(db, input)?
        {
            return Err(Failure::usage(format!("{rest}, or give the ID of one run")));
        }
        if let Found::Many(runs) = &found
            && runs.iter().all(|run| run.job == input)
        {
            print_notice(&format!("`cronlatch cancel {} --all` cancels all runs of the job", argument(input)));
        }
        let run = single_run(found, input, || no_run_or_job(db, input))?;
        Ok(CancelTarget::Run(Box::new(run)))
    }
}

enum CancelTarget {
    Run(Box<RunRow>),
    /// A manual trigger that no host has claimed.
    Request(Box<OpenStart>),
}

/// Explains a trigger that waits for a run slot, and so has no run to cancel.
fn describe_slot_wait(db: &Database, job: &str) -> Result<Option<String>, Failure> {
    let Ok(job) = JobName::new(job) else { return Ok(None) };
    let waits = db.query(async |store| SlotWait::read(store, db.config().job(&job)).await)?;
    Ok(waits.first().map(|wait| {
        let at = timestamp::display(wait.scheduled_at);
        format!("the trigger of job {job} at {at} has no run to cancel yet. It {}", wait.describe())
    }))
}

/// Says how to cancel the job's queued backfill runs, if it has any.
fn rest_of_backfill(db: &Database, job: &str) -> Result<Option<String>, Failure> {
    let Ok(job) = JobName::new(job) else { return Ok(None) };
    let left = db.query(async |store| store.backfill_left(&job).await)?;
    let runs = counted(left, "queued backfill run");
    Ok((left > 0).then(|| format!("job {job} has {runs}; to cancel them, use `cronlatch cancel {job} --backfill`")))
}

fn run_was_pruned(OpenStart { job, .. }: &OpenStart) -> Failure {
    Failure::nothing_to_do(format!("cannot cancel the requested run of job {job}: it is no longer in the history"))
}

/// The result of reading the argument as a job name, which takes precedence over part of an ID.
enum JobRuns {
    Open(Found),
    /// The job has runs, but all of them have finished.
    AllFinished,
    /// The history has no such job.
    Unknown,
}

/// Finds the job's active runs or, if there are none, its waiting runs.
async fn find_job_runs(store: &Store, input: &str) -> Result<JobRuns, StoreError> {
    let Ok(job) = JobName::new(input) else { return Ok(JobRuns::Unknown) };
    let open = open_runs(store, Some(&job)).await?;
    let (waiting, active): (Vec<_>, Vec<_>) = open.into_iter().partition(|run| run.state == RunState::Waiting);
    let open = if active.is_empty() { waiting } else { active };
    if !open.is_empty() {
        return Ok(JobRuns::Open(open.into()));
    }
    Ok(if newest_run(store, &job).await?.is_some() { JobRuns::AllFinished } else { JobRuns::Unknown })
}

/// Waits until a cancelled run has finished, and prints how.
fn report_end(db: &Database, run: &RunRow) -> Result<(), Failure> {
    let name = format!("{} ({} at {})", run.run, run.job, timestamp::display(run.scheduled_at));
    let finished = db.query(async |store| wait_until_finished(store, run).await)?;
    let outcome = finished.as_ref().map_or_else(|| "it is no longer in the history".to_owned(), describe_final_state);
    print(&format!("Run {name} has ended: {outcome}.\n"))
}

/// Waits until the run has finished. Returns `None` if it was pruned in the meantime.
async fn wait_until_finished(store: &Store, run: &RunRow) -> Result<Option<RunRow>, StoreError> {
    loop {
        match run_by_id(store, run.run).await? {
            Some(row) if !row.state.is_final() => tokio::time::sleep(POLL_INTERVAL).await,
            row => return Ok(row),
        }
    }
}

fn describe_final_state(row: &RunRow) -> String {
    match state_reason(row, Utc::now()) {
        // "cancelled by ..." already names the state.
        Some(why) if matches!(Reason::parse(&why).summary, Summary::Cancelled(_)) => why,
        Some(why) => format!("{} ({why})", row.state),
        None => row.state.to_string(),
    }
}

/// Finds a pending request by its job's name or by part of its ID. Fails if several match.
fn find_request(mut pending: Vec<OpenStart>, input: &str) -> Result<Option<OpenStart>, Failure> {
    let is_job_name = pending.iter().any(|request| request.job == input);
    pending.retain(|request| if is_job_name { request.job == input } else { matches_id(input, request.request) });
    match pending.as_slice() {
        [] | [_] => Ok(pending.pop()),
        several => {
            let line = |request: &OpenStart| {
                format!(
                    "\n  {}  {}, requested at {}",
                    request.request,
                    request.job,
                    timestamp::display(request.made_at)
                )
            };
            let lines: String = several.iter().map(line).collect();
            Err(Failure::usage(format!("{input:?} matches several pending requests; specify one by its ID:{lines}")))
        }
    }
}

/// Withdraws a request. Returns the run if a host has claimed the request in the meantime.
fn withdraw_request(db: &Database, request: &OpenStart, cancel: Cancellation) -> Result<Option<RunId>, Failure> {
    let name = JobName::new(request.job.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
    let job = db.config().job(&name);
    db.query(async |store| cancel::cancel_pending(store, request, &name, job, cancel).await)
}
