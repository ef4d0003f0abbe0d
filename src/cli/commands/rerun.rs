//! `cronlatch rerun`: requests a new run that repeats a finished one.

use std::path::Path;

use chrono::TimeDelta;
use clap::Args;

use super::trigger::{Trigger, TriggerOptions};
use crate::cli::lookup::find_run;
use crate::cli::{Database, Failure, timestamp};
use crate::fleet::HostName;
use crate::job::JobName;
use crate::store::RunRow;
use crate::trigger::{ManualDetails, RerunOf};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch rerun backup                           # Rerun the latest run of a job
  cronlatch rerun a390bfce --wait                  # Rerun one run and wait for it
  cronlatch rerun backup --reason \"disk was full\"  # Record why")]
pub(super) struct Rerun {
    /// The ID of a finished run (or at least six hex digits from its start or end), or a job name for its latest run
    #[arg(value_name = "RUN")]
    run: String,
    #[command(flatten)]
    options: TriggerOptions,
}

impl Rerun {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let row = find_run(&db, &self.run)?;
        self.build_trigger(&db, &row)?.request(&db, path)
    }

    /// Builds a trigger with the same target host, scheduled time and parameters as `row`.
    fn build_trigger(&self, db: &Database, row: &RunRow) -> Result<Trigger, Failure> {
        let job = JobName::new(row.job.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
        let time_range = row.scheduled_at..row.scheduled_at + TimeDelta::milliseconds(1);
        let attempts = db.query(async |store| store.attempts(&job, &time_range).await)?;
        let is_same_trigger = |other: &RunRow| other.target == row.target && other.origin == row.origin;
        let mut same_trigger = attempts.iter().map(|attempt| &attempt.row).filter(|other| is_same_trigger(other));
        if let Some(unfinished) = same_trigger.find(|other| !other.state.is_final()) {
            return Err(Failure::usage(unfinished_message(row, unfinished)));
        }
        let started_by = db.query(async |store| store.started_by(&row.origin).await)?;
        let original = started_by.map(|started_by| started_by.particulars).unwrap_or_default();
        let scheduled_at = original.rerun_of.map_or(row.scheduled_at, |of| of.scheduled_at);
        let host = match row.target.as_str() {
            "" => None,
            host => Some(HostName::new(host).map_err(|error| Failure::usage(error.to_string()))?),
        };
        let particulars = ManualDetails { rerun_of: Some(RerunOf { run: row.run, scheduled_at }), ..original };
        Ok(Trigger::for_rerun(job, host, particulars, self.options.clone()))
    }
}

fn unfinished_message(row: &RunRow, unfinished: &RunRow) -> String {
    let run = format!("{} ({} at {})", row.run, row.job, timestamp::utc(row.scheduled_at));
    let RunRow { run: id, attempt, state, .. } = unfinished;
    let reason = if *id == row.run {
        format!("it has not finished ({state})")
    } else {
        format!("it is being retried (attempt {attempt}, run {id}, is {state})")
    };
    format!("cannot rerun {run}: {reason}; wait for it to finish, or stop it with `cronlatch cancel {id}`")
}
