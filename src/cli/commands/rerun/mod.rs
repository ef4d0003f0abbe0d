//! `cronlatch rerun`: requests a new run that repeats a finished one, or makes up for a period.

mod backfill;
mod pattern;
mod progress;

use std::path::Path;

use chrono::{TimeDelta, Utc};
use clap::{ArgGroup, Args};

use self::backfill::Period;
use super::trigger::{Trigger, TriggerOptions};
use crate::cli::lookup::{find_run, select_jobs, unregistered_job};
use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure};
use crate::fleet::HostName;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::job::{JobName, JobSelector, Tz};
use crate::operator::backfill::only_time_of_day;
use crate::operator::manual_run::Repetition;
use crate::store::{RunRow, Store};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch rerun backup                           # Rerun the latest run of a job
  cronlatch rerun \"*\" --dry-run                    # List the jobs that need a rerun
  cronlatch rerun \"report-*\"                       # Rerun those that match a pattern
  cronlatch rerun a390bfce --wait                  # Rerun one run and wait for it
  cronlatch rerun backup --reason \"disk was full\"  # Record why
  cronlatch rerun backup --host db-1               # On one host
  cronlatch rerun backup --scheduled-at 02:15      # Run a trigger that was missed
  cronlatch rerun backup --since 7d --dry-run      # Show what is missing in a period
  cronlatch rerun backup --since 7d --wait         # Make up for it",
    group(ArgGroup::new("times").args(["scheduled_at", "since"])))]
pub(super) struct Rerun {
    /// The ID of a finished run (or at least six hex digits from its start or end), a job name for its latest run, or a
    /// pattern such as "report-*" for each matching job whose latest trigger failed or was lost, interrupted or missed
    #[arg(value_name = "RUN")]
    run: String,
    /// Rerun the job RUN for this scheduled time, even if the trigger was missed and has no run. A day is enough if the
    /// job has one trigger on it. Without an offset, the job's time zone applies
    #[arg(long, value_name = "TIME", value_parser = parse)]
    scheduled_at: Option<TimeInput>,
    #[command(flatten)]
    period: Period,
    /// Run on this host. For a job with `run_on = "every"`, it also selects whose triggers to rerun
    #[arg(long, value_parser = |name: &str| HostName::new(name))]
    host: Option<HostName>,
    #[command(flatten)]
    options: TriggerOptions,
}

impl Rerun {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        if let Ok(name) = JobName::new(self.run.as_str())
            && let pattern @ JobSelector::Pattern(_) = select_jobs(&db, &name)?
        {
            return self.repair_all(&db, &pattern, path);
        }
        if let Some(since) = &self.period.since {
            return self.backfill(&db, since, path);
        }
        if self.period.dry_run {
            return Err(Failure::usage("--dry-run needs --since, or a pattern such as \"report-*\""));
        }
        let repetition = match &self.scheduled_at {
            Some(time) => self.of_time(&db, time, path)?,
            None => self.of_run(&db)?,
        };
        self.trigger_for(&db, repetition)?.request(&db, path)
    }

    /// Also prints the warnings about the rerun.
    fn trigger_for(&self, db: &Database, repetition: Repetition) -> Result<Trigger, Failure> {
        for warning in db.query(async |store| repetition.warnings(store).await)? {
            print_stderr(&format!("{warning}\n"));
        }
        let Repetition { job, host, manual, .. } = repetition;
        Ok(Trigger::for_rerun(job, host, manual, self.options.clone()))
    }

    fn of_run(&self, db: &Database) -> Result<Repetition, Failure> {
        let latest = async |store: &Store, job: &JobName| match &self.host {
            Some(host) => Repetition::of_latest_on(store, job, host).await,
            None => Repetition::of_latest_trigger(store, job).await,
        };
        if let Ok(job) = JobName::new(self.run.as_str())
            && let Some(latest) = db.query_checked(async |store| latest(store, &job).await)?
        {
            return Ok(latest?);
        }
        self.of_row(db, &find_run(db, &self.run)?)
    }

    fn of_row(&self, db: &Database, row: &RunRow) -> Result<Repetition, Failure> {
        let repetition = db.query(async |store| Repetition::of_run(store, row).await)??;
        Ok(match &self.host {
            Some(host) => repetition.on_host(host.clone())?,
            None => repetition,
        })
    }

    fn of_time(&self, db: &Database, time: &TimeInput, path: &Path) -> Result<Repetition, Failure> {
        let (job, zone) = self.job_and_zone(db)?;
        let span = time.span_toward(zone, Utc::now(), TimeDirection::Past);
        let span = span.map_err(|error| Failure::usage(format!("--scheduled-at: {error}")))?;
        if db.query_checked(async |store| store.job(&job).await)?.is_none() {
            return Err(unregistered_job(db, &job, path));
        }
        let at = match time.day(zone, Utc::now(), TimeDirection::Past) {
            Some(day) => db.query(async |store| only_time_of_day(store, &job, &day).await)??,
            None => {
                let unscheduled = db.config().job(&job).filter(|job| !job.schedule.has_trigger_at(span.start));
                unscheduled.and_then(|job| job.trigger_starting_in(&span)).unwrap_or(span.start)
            }
        };
        let host = self.host.as_ref().map(HostName::as_str);
        let refusal = match db.query(async |store| Repetition::of_time(store, &job, at, host).await)? {
            Ok(repetition) => return Ok(repetition),
            Err(refusal) => refusal,
        };
        // Listings print whole seconds, but the time of a manual run has a fraction.
        let mut runs = db.query(async |store| store.attempts(&job, &(at..at + TimeDelta::seconds(1))).await)?;
        runs.retain(|it| {
            span.contains(&it.row.scheduled_at) && host.is_none_or(|host| ["", host].contains(&it.row.target.as_str()))
        });
        match runs.last() {
            Some(last) if last.row.scheduled_at != at && runs.iter().all(|it| it.row.origin == last.row.origin) => {
                self.of_row(db, &last.row)
            }
            _ => Err(refusal.into()),
        }
    }

    /// Reads the argument as a job name, and returns it with the zone of its schedule.
    fn job_and_zone(&self, db: &Database) -> Result<(JobName, Tz), Failure> {
        let job = JobName::new(self.run.as_str()).map_err(|error| Failure::usage(error.to_string()))?;
        let zone = db.config().job(&job).map_or_else(|| db.timezone(), |job| job.schedule.zone());
        Ok((job, zone))
    }
}
