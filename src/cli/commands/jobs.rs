//! `cronlatch jobs`: lists the jobs with their state, last trigger and next start, or shows the details of one.

use std::path::Path;

use chrono::{DateTime, Utc};
use clap::Args;

use super::activity::activity_table;
use super::runs::{history_table, read_lines};
use crate::cli::lookup::{is_known_job, listed_jobs, matching_jobs, select_jobs, unregistered_job};
use crate::cli::output::time_with_age;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::time_column::TimeColumn;
use crate::cli::wrap::wrap_line;
use crate::cli::{Database, Failure, escape, print, print_json, print_notice, timestamp};
use crate::job::{JobName, JobSelector};
use crate::operator::activity;
use crate::operator::definition_change::describe_unloaded;
use crate::operator::failure_streaks;
use crate::operator::history::{Entry, entries, newest, range_state};
use crate::operator::job_definition::describe_definition;
use crate::operator::job_listing::{ListedJob, current_names};
use crate::operator::mute::describe_mute;
use crate::store::{PausedJob, RunFilter};

const COLUMNS: [Column<'static>; 5] = [
    ("JOB", Overflow::Keep),
    ("STATE", Overflow::Keep),
    ("LAST TRIGGER", Overflow::Keep),
    ("NEXT", Overflow::Keep),
    ("SCHEDULE", Overflow::Cut),
];

const NOT_CONFIGURED: &str = "not configured on this host";

const RECENT_RUNS: u32 = 5;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch jobs             # The jobs of all hosts
  cronlatch jobs 'report-*'  # The jobs that match a pattern
  cronlatch jobs backup      # One job, with its definition and recent runs")]
pub(super) struct Jobs {
    /// Show the details of this job, or list the jobs that match a pattern such as "report-*"
    #[arg(value_parser = |name: &str| JobName::new(name))]
    job: Option<JobName>,
    /// Print a JSON array instead of text
    #[arg(long)]
    json: bool,
}

impl Jobs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let selector = self.job.as_ref().map(|job| select_jobs(&db, job)).transpose()?;
        let all = || db.query_checked(async |store| current_names(store, &db.config().jobs).await);
        let names = match &selector {
            None => all()?,
            Some(JobSelector::Name(job)) if is_known_job(&db, job)? => vec![job.clone()],
            Some(JobSelector::Name(job)) => return Err(unregistered_job(&db, job, path)),
            Some(pattern) => matching_jobs(pattern, all()?)?,
        };
        let (jobs, now) = (listed_jobs(&db, &names)?, Utc::now());
        if !db.config().problems.is_empty() && jobs.iter().any(|job| job.definition.is_none()) {
            print_notice(
                "some definitions are missing; run `cronlatch check` to see the problems in this host's files",
            );
        }
        let unloaded = match &selector {
            Some(JobSelector::Name(job)) => unloaded(&db, job)?,
            _ => None,
        };
        if self.json {
            unloaded.iter().for_each(|text| print_notice(text));
            return print_json(&jobs.iter().map(|job| job.to_json(now)).collect::<Vec<_>>());
        }
        match (&selector, jobs.as_slice()) {
            (_, []) => print("No jobs found.\n"),
            (Some(JobSelector::Name(_)), [job]) => {
                let details = details(&db, job, unloaded, now)?;
                print(&format!("{details}\n{}{}", latest_activity(&db, &job.name)?, recent_runs(&db, &job.name)?))
            }
            _ => {
                let times = TimeColumn::new(jobs.iter().filter_map(|job| job.next_start(now)), width(), now);
                let rows = Vec::from_iter(jobs.iter().map(|job| cells(job, &times, now)));
                print(&(table(&COLUMNS, &rows, width()) + &times.footnote()))
            }
        }
    }
}

fn cells(job: &ListedJob, times: &TimeColumn, now: DateTime<Utc>) -> Vec<String> {
    vec![
        job.name.to_string(),
        if job.mute.is_some() { format!("{}, muted", job.shown_state()) } else { job.shown_state().to_owned() },
        last_trigger(job, now).unwrap_or_default(),
        job.next_start(now).map_or_default(|at| times.cell(at)),
        job.definition.as_ref().map_or_else(|| NOT_CONFIGURED.to_owned(), |job| job.describe_schedule()),
    ]
}

fn last_trigger(job: &ListedJob, now: DateTime<Utc>) -> Option<String> {
    let (state, at) = match &job.latest.trigger.as_ref()?.entry {
        Entry::Run(run) => (run.state.as_str(), run.finished_at.unwrap_or(run.scheduled_at)),
        Entry::Range(range) => (range_state(range), range.to),
    };
    Some(format!("{state} ({})", timestamp::relative(at.min(now), now)))
}

fn details(db: &Database, job: &ListedJob, unloaded: Option<String>, now: DateTime<Utc>) -> Result<String, Failure> {
    let state = [
        ("job", Some(job.name.to_string())),
        ("warning", unloaded),
        ("state", Some(job.shown_state().to_owned())),
        ("paused", job.pause.as_ref().map(describe_pause)),
        ("muted", job.mute.as_ref().map(describe_mute)),
        ("last trigger", last_trigger(job, now)),
        ("next", job.next_start(now).map(|at| time_with_age(at, now))),
    ];
    let streaks = db.query(async |store| failure_streaks::of_job(store, &job.name, now).await)?;
    let streaks = streaks.iter().map(|streak| ("failures", failure_streaks::describe(streak)));
    let definition = job.definition.as_deref().map(|job| describe_definition(job, &db.config().reloadable.webhooks));
    let definition = definition.unwrap_or_else(|| vec![("definition", NOT_CONFIGURED.to_owned())]);
    let lines = state.into_iter().filter_map(|(label, value)| Some((label, value?))).chain(streaks).chain(definition);
    Ok(lines.map(|(label, value)| wrap_line(&(Some(label), escape::line(&value)), width())).collect())
}

fn describe_pause(pause: &PausedJob) -> String {
    let by = pause.by.as_ref().map_or_default(|by| format!(" by {by}"));
    let until = pause.until.map_or_default(|until| format!(" until {}", timestamp::display(until)));
    let reason = pause.reason.as_ref().map_or_default(|reason| format!(": {reason}"));
    format!("since {}{until}{by}{reason}", timestamp::display(pause.from))
}

fn unloaded(db: &Database, job: &JobName) -> Result<Option<String>, Failure> {
    let Some((job, digest)) = db.config().job(job).zip(db.config().digest_of(job)) else { return Ok(None) };
    db.query(async |store| describe_unloaded(store, job, &digest.to_string()).await)
}

fn latest_activity(db: &Database, job: &JobName) -> Result<String, Failure> {
    let entries = db.query(async |store| activity::read(store, &activity::latest_of(job)).await)?;
    Ok(if entries.is_empty() { String::new() } else { format!("Latest activity:\n{}\n", activity_table(&entries)) })
}

fn recent_runs(db: &Database, job: &JobName) -> Result<String, Failure> {
    let filter = RunFilter { job: Some(job.clone()), ..newest(RECENT_RUNS) };
    let (lines, orphans) = read_lines(db, db.query(async |store| entries(store, &filter, &[]).await)?)?;
    if lines.is_empty() {
        return Ok("No runs yet.\n".to_owned());
    }
    Ok(format!("Recent runs:\n{}", history_table(db, lines, &orphans)?))
}
