//! `cronlatch jobs`: lists the jobs with their state, last trigger and next scheduled time.

use std::path::Path;

use chrono::{DateTime, Utc};
use clap::Args;

use crate::cli::lookup::unregistered_job;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::job::JobName;
use crate::operator::history::{Entry, range_state};
use crate::operator::job_listing::{ListedJob, current_names, read_jobs};
use crate::operator::time_zones::load_shared_rules;

const COLUMNS: [Column<'static>; 5] = [
    ("JOB", Overflow::Wrap),
    ("STATE", Overflow::Keep),
    ("LAST TRIGGER", Overflow::Keep),
    ("NEXT", Overflow::Keep),
    ("SCHEDULE", Overflow::Wrap),
];

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch jobs                # The jobs of all hosts
  cronlatch jobs backup --json  # One job, with its definition")]
pub(super) struct Jobs {
    /// Show only this job
    #[arg(value_parser = |name: &str| JobName::new(name))]
    job: Option<JobName>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

impl Jobs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let local = &db.config().jobs;
        let names = db.query_checked(async |store| match &self.job {
            None => current_names(store, local).await,
            Some(job) if db.config().job(job).is_some() || store.job(job).await?.is_some() => Ok(vec![job.clone()]),
            Some(_) => Ok(Vec::new()),
        })?;
        if let (Some(job), []) = (&self.job, names.as_slice()) {
            return Err(unregistered_job(&db, job, path));
        }
        db.query(load_shared_rules)?;
        let now = Utc::now();
        let jobs = db.query(async |store| read_jobs(store, &names, local, now).await)?;
        if !db.config().problems.is_empty() && jobs.iter().any(|job| job.definition.is_none()) {
            print_notice(
                "some definitions are missing; run `cronlatch check` to see the problems in this host's files",
            );
        }
        if self.json {
            return print_json(&jobs.iter().map(|job| job.to_json(now)).collect::<Vec<_>>());
        }
        if jobs.is_empty() {
            return print("No jobs found.\n");
        }
        print(&table(&COLUMNS, &jobs.iter().map(|job| cells(job, now)).collect::<Vec<_>>(), width()))
    }
}

fn cells(job: &ListedJob, now: DateTime<Utc>) -> Vec<String> {
    let last_trigger = job.latest.trigger.as_ref().map(|line| {
        let (state, at) = match &line.entry {
            Entry::Run(run) => (run.state.as_str(), run.finished_at.unwrap_or(run.scheduled_at)),
            Entry::Range(range) => (range_state(range), range.to),
        };
        format!("{state} ({})", timestamp::relative(at.min(now), now))
    });
    vec![
        job.name.to_string(),
        job.state().to_owned(),
        last_trigger.unwrap_or_default(),
        job.next_at(now).map(timestamp::display).unwrap_or_default(),
        job.definition.as_ref().map_or_else(|| "not configured on this host".to_owned(), |job| job.describe_schedule()),
    ]
}
