//! `cronlatch rerun`: requests a new run that repeats a finished one.

use std::path::Path;

use chrono::Utc;
use clap::Args;

use super::trigger::{Trigger, TriggerOptions};
use crate::cli::lookup::{find_run, unregistered_job};
use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure};
use crate::fleet::HostName;
use crate::job::JobName;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::operator::manual_run::Repetition;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch rerun backup                           # Rerun the latest run of a job
  cronlatch rerun a390bfce --wait                  # Rerun one run and wait for it
  cronlatch rerun backup --reason \"disk was full\"  # Record why
  cronlatch rerun backup --scheduled-at 02:15      # Run a trigger that was missed")]
pub(super) struct Rerun {
    /// The ID of a finished run (or at least six hex digits from its start or end), or a job name for its latest run
    #[arg(value_name = "RUN")]
    run: String,
    /// Rerun the job RUN for this scheduled time, even if the trigger was missed and has no run. Without an offset, the
    /// job's time zone applies
    #[arg(long, value_name = "TIME", value_parser = parse)]
    scheduled_at: Option<TimeInput>,
    /// With `--scheduled-at`, the host whose trigger to rerun, for a job with `run_on = "every"`
    #[arg(long, requires = "scheduled_at", value_parser = |name: &str| HostName::new(name))]
    host: Option<HostName>,
    #[command(flatten)]
    options: TriggerOptions,
}

impl Rerun {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let repetition = match &self.scheduled_at {
            Some(time) => self.of_time(&db, time, path)?,
            None => self.of_run(&db)?,
        };
        for warning in db.query(async |store| repetition.warnings(store).await)? {
            print_stderr(&format!("{warning}\n"));
        }
        let Repetition { job, host, particulars, .. } = repetition;
        Trigger::for_rerun(job, host, particulars, self.options.clone()).request(&db, path)
    }

    fn of_run(&self, db: &Database) -> Result<Repetition, Failure> {
        if let Ok(job) = JobName::new(self.run.as_str())
            && let Some(latest) = db.query_checked(async |store| Repetition::of_latest_trigger(store, &job).await)?
        {
            return Ok(latest?);
        }
        let row = find_run(db, &self.run)?;
        Ok(db.query(async |store| Repetition::of_run(store, &row).await)??)
    }

    fn of_time(&self, db: &Database, time: &TimeInput, path: &Path) -> Result<Repetition, Failure> {
        let job = JobName::new(self.run.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
        let zone = db.config().job(&job).map_or_else(|| db.timezone(), |job| job.schedule.zone());
        let at = time.at(zone, Utc::now(), TimeDirection::Past);
        let at = at.map_err(|error| Failure::usage(format!("--scheduled-at: {error}")))?;
        if db.query_checked(async |store| store.job(&job).await)?.is_none() {
            return Err(unregistered_job(db, &job, path));
        }
        let host = self.host.as_ref().map(HostName::as_str);
        Ok(db.query(async |store| Repetition::of_time(store, &job, at, host).await)??)
    }
}
