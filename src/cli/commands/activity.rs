//! `cronlatch activity`: lists who did what, and how the jobs' definitions changed.

use std::path::Path;

use chrono::Utc;
use clap::Args;
use uuid::Uuid;

use crate::cli::args::resolve_time;
use crate::cli::lookup::{is_known_job, unregistered_job};
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::job::JobName;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::operator::activity::{self, ActivityJson, DEFAULT_LIMIT, describe_details, describe_object};
use crate::store::activity::{ActivityEntry, ActivityFilter};

const COLUMNS: [Column<'static>; 6] = [
    ("TIME", Overflow::Keep),
    ("AUTHOR", Overflow::Keep),
    ("ACTION", Overflow::Keep),
    ("OBJECT", Overflow::Wrap),
    ("DETAILS", Overflow::Wrap),
    ("REASON", Overflow::Wrap),
];

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch activity              # The latest actions and changes of definition
  cronlatch activity --since 24h  # All of the last day
  cronlatch activity backup       # Those of one job")]
pub(super) struct Activity {
    /// Show only this job, and the maintenance windows
    #[arg(value_parser = |name: &str| JobName::new(name))]
    job: Option<JobName>,
    /// Show the entries from this time on, such as 24h, yesterday or 2026-12-02T08:00:00Z
    #[arg(long, value_name = "TIME", value_parser = parse)]
    since: Option<TimeInput>,
    /// Show the entries that are older than the one with this ID
    #[arg(long, value_name = "ID")]
    before: Option<Uuid>,
    /// Maximum number of entries to show [default: 50, or all with `--since`]
    #[arg(short = 'n', long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

impl Activity {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let since = resolve_time("--since", self.since.as_ref(), db.timezone(), Utc::now(), TimeDirection::Past)?;
        let limit = self.limit.unwrap_or(if since.is_some() { u32::MAX } else { DEFAULT_LIMIT });
        let filter = ActivityFilter { job: self.job.clone(), since, before: self.before, limit };
        let entries = db.query_checked(async |store| activity::read(store, &filter).await)?;
        if let Some(job) = self.job.as_ref().filter(|_| entries.iter().all(|entry| entry.job.is_none()))
            && !is_known_job(&db, job)?
        {
            return Err(unregistered_job(&db, job, path));
        }
        if self.json {
            return print_json(&Vec::from_iter(entries.into_iter().map(ActivityJson::from)));
        }
        let Some(oldest) = entries.last() else { return print("No activity found.\n") };
        print(&activity_table(&entries))?;
        if entries.len() >= limit as usize {
            print_notice(&format!("for older entries, repeat the command with `--before {}`", oldest.id));
        }
        Ok(())
    }
}

pub(super) fn activity_table(entries: &[ActivityEntry]) -> String {
    let cells = |entry: &ActivityEntry| {
        vec![
            timestamp::display(entry.at),
            entry.by.clone(),
            entry.action.clone(),
            describe_object(entry),
            describe_details(entry),
            entry.reason.clone().unwrap_or_default(),
        ]
    };
    table(&COLUMNS, &Vec::from_iter(entries.iter().map(cells)), width())
}
