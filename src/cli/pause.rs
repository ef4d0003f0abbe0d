use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use clap::Args;

use super::cancel::asker;
use super::instant::{Side, Typed, beyond, typed};
use super::names::job_meant;
use super::store::Opened;
use super::{Failure, print, when};
use crate::job::JobName;
use crate::operator::{pausing, reason, restored};
use crate::store::{Paused, Pausing, Resumed};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch pause backup --reason \"disk is full\"  # Until `cronlatch resume backup`
  cronlatch pause backup report --for 2h          # Two jobs, for two hours
  cronlatch pause --all --until \"tomorrow 08:00\"  # All jobs, until a given time")]
pub(super) struct Pause {
    #[command(flatten)]
    jobs: Jobs,
    /// Reason for the pause, shown in `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: Option<String>,
    /// Resume automatically at this time, such as 2026-12-02T08:00:00Z, 08:00 or "tomorrow 08:00". Without an offset,
    /// the `[daemon]` time zone applies [default: stay paused until resumed]
    #[arg(long, value_name = "TIME", value_parser = typed, conflicts_with = "for_")]
    until: Option<Typed>,
    /// Resume automatically after this duration, such as 2h
    #[arg(long = "for", id = "for_", value_name = "DURATION", value_parser = how_long)]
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

/// Which jobs.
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
        let opened = Opened::new(path)?;
        let jobs = match self.jobs.all {
            true => opened.ask_known(async |store| store.job_names().await)?,
            false => self.jobs.known(&opened, path)?,
        };
        if jobs.is_empty() {
            return print("No host has loaded any jobs.\n");
        }
        jobs.iter().try_for_each(|job| self.pause(&opened, job))
    }

    fn pause(&self, opened: &Opened, job: &JobName) -> Result<(), Failure> {
        let Some(row) = opened.ask(async |store| store.job(job).await)? else { return Err(never_had(job)) };
        let until = self.end(opened, row.now)?;
        let wish = Pausing { by: asker(), reason: self.reason.clone(), until };
        match opened.ask(async |store| store.pause(job, &wish).await)? {
            Paused::Paused { from, closed } => {
                let endless = format!("you run `cronlatch resume {job}`");
                let said = [
                    pausing::paused(job, from, until, row.now, &endless),
                    pausing::goes_on(row.under_way),
                    pausing::closed(closed),
                ];
                print(&said.concat())
            }
            Paused::Over => {
                let now = when::people(row.now);
                Err(Failure::usage(format!(
                    "cannot pause job {job}: the end of the pause is in the past (the database time is {now})"
                )))
            }
            Paused::Unknown => Err(never_had(job)),
        }
    }

    fn end(&self, opened: &Opened, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Failure> {
        if let Some(duration) = self.duration {
            let end = TimeDelta::from_std(duration).ok().and_then(|duration| beyond(now, duration));
            return end.map(Some).ok_or_else(|| Failure::usage("--for: the duration is too long"));
        }
        let zone = opened.timezone();
        let end = self.until.as_ref().map(|until| until.at(zone, now, Side::Future)).transpose();
        end.map_err(|error| Failure::usage(format!("invalid `--until` value {error}")))
    }
}

impl Resume {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let jobs = match self.jobs.all {
            true => paused(&opened)?,
            false => self.jobs.known(&opened, path)?,
        };
        if jobs.is_empty() {
            return print("No jobs are paused.\n");
        }
        jobs.iter().try_for_each(|job| resume(&opened, job))
    }
}

fn resume(opened: &Opened, job: &JobName) -> Result<(), Failure> {
    match opened.ask(async |store| store.resume(job).await)? {
        Resumed::Resumed { from, closed } => {
            print(&pausing::resumed(job, from))?;
            print(&pausing::closed(closed))
        }
        Resumed::NotPaused => print(&format!("Job {job} is not paused.\n")),
        Resumed::Unknown => Err(never_had(job)),
    }
}

fn paused(opened: &Opened) -> Result<Vec<JobName>, Failure> {
    let paused = opened.ask_known(async |store| store.paused_jobs().await)?;
    Ok(paused.into_iter().filter_map(|paused| JobName::new(paused.job).ok()).collect())
}

impl Jobs {
    /// The jobs that were named, if all of them are known: one that is mistyped must not leave half of the
    /// work done.
    fn known(&self, opened: &Opened, path: &Path) -> Result<Vec<JobName>, Failure> {
        for job in &self.names {
            if opened.ask_known(async |store| store.job(job).await)?.is_none() {
                return Err(unknown(opened, job, path));
            }
        }
        Ok(self.names.clone())
    }
}

fn never_had(job: &JobName) -> Failure {
    Failure::usage(format!("no job {:?}: no daemon has ever loaded it", job.as_str()))
}

/// No host has ever had such a job; this file may.
pub(super) fn unknown(opened: &Opened, job: &JobName, path: &Path) -> Failure {
    let here = opened.loaded().job(job).is_some();
    // A daemon that starts while the database is behind does not register its jobs.
    let behind = || restored::behind_with_fix(&opened.ask(async |store| store.counter().await).ok()?);
    let (job, path) = (job.as_str(), path.display());
    Failure::usage(match here {
        true => match behind() {
            Some(behind) => format!("job {job:?} is in {path} but not in the database: {behind}"),
            None => format!("job {job:?} is in {path}, but no daemon has loaded it yet; start or reload a daemon"),
        },
        false => {
            let meant = job_meant(opened, job);
            format!("no job {job:?}: it is not in {path}, and no daemon has ever loaded it{meant}")
        }
    })
}

fn how_long(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(duration) if !duration.is_zero() => Ok(duration),
        _ => Err("expected a duration such as 30m, 2h or 1d".to_owned()),
    }
}
