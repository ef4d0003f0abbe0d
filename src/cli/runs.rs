use std::path::Path;

use chrono::{DateTime, Utc};
use clap::{Args, Subcommand};
use serde_json::json;

use super::instant::{Side, Typed, typed};
use super::names::no_job;
use super::show::Show;
use super::store::Opened;
use super::table::{Column, Fit, table, width};
use super::{Failure, print, print_json, when};
use crate::job::JobName;
use crate::operator::entry::{Entry, ShownState, entries, shown_state};
use crate::operator::fate::{took, why_of_attempt};
use crate::operator::history::{find, newest, newest_of};
use crate::store::{RunFilter, RunRow};

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  cronlatch runs backup -n 5                      # The last five runs of a job
  cronlatch runs --state failed,lost --since 24h  # Failures in the last day
  cronlatch runs show a390bfce                    # The details of one run")]
pub(super) struct Runs {
    #[command(subcommand)]
    command: Option<RunsCommand>,
    /// Show only the runs of this job
    job: Option<String>,
    /// Filter by state (comma-separated): waiting, claimed, running, succeeded, failed, cancelled, lost, skipped,
    /// missed, paused or blackout
    #[arg(long, value_delimiter = ',', value_parser = shown_state)]
    state: Vec<ShownState>,
    /// Show runs since a time, a date or a duration ago, such as 24h
    #[arg(long, value_name = "TIME", value_parser = typed)]
    since: Option<Typed>,
    /// Show runs older than the run with this ID (or at least six hex digits from its start or end)
    #[arg(long, value_name = "ID")]
    before: Option<String>,
    /// Maximum number of rows to show
    #[arg(short = 'n', long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum RunsCommand {
    /// Show the details of one run and the end of its output
    Show(Show),
}

const COLUMNS: [Column<'static>; 8] = [
    ("JOB", Fit::Wraps),
    ("SCHEDULED", Fit::Whole),
    ("AGO", Fit::Whole),
    ("STATE", Fit::Whole),
    ("HOST", Fit::Wraps),
    ("TOOK", Fit::Whole),
    ("REASON", Fit::Wraps),
    ("ID", Fit::IfRoom),
];

impl Runs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if let Some(RunsCommand::Show(show)) = &self.command {
            return show.run(path);
        }
        let job = self.job.as_deref().map(JobName::new).transpose();
        let job = job.map_err(|error| Failure::usage(error.to_string()))?;
        let opened = Opened::new(path)?;
        let since = self.since.as_ref().map(|since| since.at(opened.timezone(), Utc::now(), Side::Past)).transpose();
        let since = since.map_err(|error| Failure::usage(format!("invalid `--since` value {error}")))?;
        let before = match &self.before {
            Some(typed) => {
                let none =
                    || Failure::usage(format!("no run {typed:?} in the history; check the ID, or omit `--before`"));
                Some(opened.ask_known(async |store| find(store, typed).await)?.one(typed, none)?.run)
            }
            None => None,
        };
        let filter = RunFilter { job, since, before, ..newest(self.limit) };
        let entries = opened.ask_known(async |store| entries(store, &filter, &self.state).await)?;
        if let (Some(job), true) = (&filter.job, entries.is_empty()) {
            require_known(&opened, job, path)?;
        }
        if self.json {
            return print_json(&entries.iter().map(Entry::object).collect::<Vec<_>>());
        }
        if entries.is_empty() {
            return print("No runs found.\n");
        }
        let now = Utc::now();
        let cells: Vec<_> = entries.iter().map(|entry| entry.cells(now)).collect();
        print(&table(&COLUMNS, &cells, width()))?;
        match entries.iter().rev().find_map(Entry::id) {
            // On a terminal ids may have no room in the table.
            Some(id) if width().is_some() && entries.len() >= usize::try_from(self.limit).unwrap_or(usize::MAX) => {
                print(&format!("For older runs, repeat the command with `--before {id}`.\n"))
            }
            _ => Ok(()),
        }
    }
}

/// Refuses a job that neither the schedule nor the history knows; where a file of the schedule can't be
/// read, nobody can say so.
fn require_known(opened: &Opened, job: &JobName, path: &Path) -> Result<(), Failure> {
    let loaded = opened.loaded();
    if !loaded.problems.is_empty() || loaded.jobs.iter().any(|known| known.name == *job) {
        return Ok(());
    }
    let ran = opened.ask(async |store| newest_of(store, job).await)?.is_some();
    if ran { Ok(()) } else { Err(no_job(opened, job.as_str(), path)) }
}

/// A row of the table.
pub(super) fn cells(row: &RunRow, now: DateTime<Utc>) -> Vec<String> {
    vec![
        row.job.clone(),
        when::people(row.scheduled_at),
        when::ago(row.scheduled_at, now),
        row.state.to_string(),
        row.host.clone().unwrap_or_default(),
        took(row).unwrap_or_default(),
        why_of_attempt(row, now),
        row.run.to_string(),
    ]
}

/// All of a run, for programs.
pub(super) fn object(row: &RunRow) -> serde_json::Value {
    json!({
        "id": row.run.to_string(),
        "job": row.job,
        "scheduled_at": when::json(row.scheduled_at),
        "target": row.target.as_str(),
        "attempt": row.attempt,
        "trigger": row.kind.as_str(),
        "state": row.state.as_str(),
        "host": row.host,
        "lock": row.resource,
        "token": row.token.map(crate::lock::FencingToken::get),
        "claimed_at": row.claimed_at.map(when::json),
        "started_at": row.started_at.map(when::json),
        "finished_at": row.finished_at.map(when::json),
        "wait_until": row.wait_until.map(when::json),
        "exit_code": row.exit_code,
        "signal": row.signal,
        "reason": row.reason,
        "blocked_by": row.blocked_by.map(|run| run.to_string()),
        "cpu_ms": row.cpu.map(|cpu| u64::try_from(cpu.as_millis()).unwrap_or(u64::MAX)),
        "memory_peak_kib": row.memory_peak_kib,
        "output_tail": row.output_tail,
    })
}
