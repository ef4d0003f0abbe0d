use std::path::Path;

use chrono::TimeDelta;
use clap::Args;

use super::names::no_run_or_job;
use super::store::Opened;
use super::trigger::{Again, Manner, Trigger};
use super::{Failure, when};
use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::history::wanted;
use crate::store::RunRow;
use crate::trigger::{Particulars, RerunOf};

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
    manner: Manner,
}

impl Rerun {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let row = opened
            .ask_known(async |store| wanted(store, &self.run).await)?
            .one(&self.run, || no_run_or_job(&opened, &self.run))?;
        let again = self.again(&opened, &row)?;
        Trigger::from(again).go(&opened, path)
    }

    /// What is to be run: the same trigger for the same host, told the same instant and the same parameters.
    fn again(&self, opened: &Opened, row: &RunRow) -> Result<Again, Failure> {
        let job = JobName::new(row.job.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
        let instant = row.scheduled_at..row.scheduled_at + TimeDelta::milliseconds(1);
        let attempts = opened.ask(async |store| store.attempts(&job, &instant).await)?;
        let is_of_trigger = |other: &RunRow| other.target == row.target && other.origin == row.origin;
        let mut of_trigger = attempts.iter().map(|attempt| &attempt.row).filter(|other| is_of_trigger(other));
        if let Some(open) = of_trigger.find(|other| !other.state.is_final()) {
            return Err(Failure::usage(going_on(row, open)));
        }
        let asked = opened.ask(async |store| store.started_by(&row.origin).await)?;
        let before = asked.map(|asked| asked.particulars).unwrap_or_default();
        let scheduled_at = before.rerun_of.map_or(row.scheduled_at, |of| of.scheduled_at);
        let host = match row.target.as_str() {
            "" => None,
            host => Some(HostName::new(host).map_err(|error| Failure::usage(error.to_string()))?),
        };
        Ok(Again {
            job,
            host,
            particulars: Particulars { rerun_of: Some(RerunOf { run: row.run, scheduled_at }), ..before },
            manner: self.manner.clone(),
        })
    }
}

fn going_on(row: &RunRow, open: &RunRow) -> String {
    let which = format!("{} ({} at {})", row.run, row.job, when::people(row.scheduled_at));
    let how = if open.run == row.run {
        format!("it has not finished ({})", open.state)
    } else {
        format!("it is being retried (attempt {}, run {}, is {})", open.attempt, open.run, open.state)
    };
    format!("cannot rerun {which}: {how}; wait for it to finish, or stop it with `cronlatch cancel {}`", open.run)
}
