//! `cronlatch pause` and `cronlatch resume`.

use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use clap::Args;

use crate::cli::args::resolve_time;
use crate::cli::lookup::unregistered_job;
use crate::cli::process::requester;
use crate::cli::{Database, Failure, print, timestamp};
use crate::job::JobName;
use crate::job::instant::{TimeDirection, TimeInput, checked_add, parse};
use crate::operator::job_lookup::JobLookup;
use crate::operator::{parse_reason, pause};
use crate::store::{Extensions, PauseRequest, Paused, Resumed};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch pause backup --reason \"disk is full\"  # Until `cronlatch resume backup`
  cronlatch pause backup report --for 2h          # Two jobs, for two hours
  cronlatch pause --all --until \"tomorrow 08:00\"  # All jobs, until a given time")]
pub(super) struct Pause {
    #[command(flatten)]
    jobs: Jobs,
    /// Reason for the pause, shown in `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
    /// Resume automatically at this time, such as 2026-12-02T08:00:00Z, 08:00 or "tomorrow 08:00". Without an offset,
    /// the `[daemon]` time zone applies [default: stay paused until resumed]
    #[arg(long, value_name = "TIME", value_parser = parse, conflicts_with = "for_")]
    until: Option<TimeInput>,
    /// Resume automatically after this duration, such as 2h
    #[arg(long = "for", id = "for_", value_name = "DURATION", value_parser = pause::parse_duration)]
    duration: Option<Duration>,
}

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch resume backup
  cronlatch resume --all")]
pub(super) struct Resume {
    #[command(flatten)]
    jobs: Jobs,
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
struct Jobs {
    /// One or more job names
    #[arg(value_name = "JOB", value_parser = |name: &str| JobName::new(name))]
    names: Vec<JobName>,
    /// Apply to every job that any host has loaded
    #[arg(long)]
    all: bool,
}

impl Pause {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let jobs = match self.jobs.all {
            true => db.query_checked(async |store| store.job_names().await)?,
            false => self.jobs.validated(&db, path)?,
        };
        if jobs.is_empty() {
            return print("No host has loaded any jobs.\n");
        }
        jobs.iter().try_for_each(|job| self.pause(&db, job))
    }

    fn pause(&self, db: &Database, job: &JobName) -> Result<(), Failure> {
        let Some(row) = db.query(async |store| store.job(job).await)? else { return Err(never_loaded(job)) };
        let until = self.end_time(db, row.now)?;
        let request = PauseRequest { by: requester(), reason: self.reason.clone(), until };
        match db.query(async |store| store.pause(job, &request).await)? {
            Paused::Paused { from, closed } => {
                let manual_end = format!("you run `cronlatch resume {job}`");
                let owed =
                    db.query(async |store| Extensions::of(store).policies().closed_by_pause(job, row.now).await)?;
                let lines = [
                    pause::paused(job, from, until, row.now, &manual_end),
                    pause::continuing(job, row.under_way),
                    pause::recorded_as_missed(closed),
                    pause::owed_runs(&owed),
                ];
                print(&lines.concat())
            }
            Paused::Over => {
                let now = timestamp::display(row.now);
                Err(Failure::usage(format!(
                    "cannot pause job {job}: the end of the pause is in the past (the database time is {now})"
                )))
            }
            Paused::Unknown => Err(never_loaded(job)),
        }
    }

    fn end_time(&self, db: &Database, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Failure> {
        if let Some(duration) = self.duration {
            let end = TimeDelta::from_std(duration).ok().and_then(|duration| checked_add(now, duration));
            return end.map(Some).ok_or_else(|| Failure::usage("--for: the duration is too long"));
        }
        resolve_time("--until", self.until.as_ref(), db.timezone(), now, TimeDirection::Future)
    }
}

impl Resume {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let jobs = match self.jobs.all {
            true => paused_jobs(&db)?,
            false => self.jobs.validated(&db, path)?,
        };
        if jobs.is_empty() {
            return print("No jobs are paused.\n");
        }
        jobs.iter().try_for_each(|job| resume(&db, job))
    }
}

fn resume(db: &Database, job: &JobName) -> Result<(), Failure> {
    match db.query(async |store| store.resume(job).await)? {
        Resumed::Resumed { from, closed } => {
            print(&pause::resumed(job, from))?;
            print(&pause::recorded_as_missed(closed))
        }
        Resumed::NotPaused => print(&format!("Job {job} is not paused.\n")),
        Resumed::Unknown => Err(never_loaded(job)),
    }
}

fn paused_jobs(db: &Database) -> Result<Vec<JobName>, Failure> {
    let paused = db.query_checked(async |store| store.paused_jobs().await)?;
    Ok(paused.into_iter().filter_map(|paused| JobName::new(paused.job).ok()).collect())
}

impl Jobs {
    /// Returns the named jobs after checking all of them, so that a typo cannot leave the work half done.
    fn validated(&self, db: &Database, path: &Path) -> Result<Vec<JobName>, Failure> {
        for name in &self.names {
            let local = db.config().job(name);
            if db.query_checked(async |store| JobLookup { store, name, local }.registered().await)?.is_none() {
                return Err(unregistered_job(db, name, path));
            }
        }
        Ok(self.names.clone())
    }
}

fn never_loaded(job: &JobName) -> Failure {
    Failure::usage(format!("no job {:?}: no daemon has ever loaded it", job.as_str()))
}
