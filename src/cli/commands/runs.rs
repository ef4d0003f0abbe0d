//! `cronlatch runs`: lists the run history, or shows the details of one run.

use std::path::Path;

use chrono::{DateTime, Utc};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::args::resolve_time;
use crate::cli::lookup::{find_run, is_known_job, matching_jobs, select_jobs, single_run, unknown_job};
use crate::cli::output::{output_tail, time_with_age};
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::time_column::{TimeColumn, is_narrow};
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::clock::human;
use crate::fleet::HostName;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::job::{JobName, JobSelector};
use crate::operator::deadlines;
use crate::operator::definition_change::DefinitionChange;
use crate::operator::did_you_mean;
use crate::operator::downtime::Uptime;
use crate::operator::history::json::{DetailsJson, EntryJson};
use crate::operator::history::line::Line;
use crate::operator::history::page::{PageFilter, Position};
use crate::operator::history::{Entry, StateFilter, entries, parse_state_filter};
use crate::operator::history::{find, newest, newest_run, range_state};
use crate::operator::orphans::Orphans;
use crate::operator::run_details::{RunContext, blocked_by, describe_holder, memory, parameters};
use crate::operator::run_details::{
    behind_retry, listed_reason, name_downtime, name_downtimes, run_duration, state_reason,
};
use crate::store::{RunFilter, RunRow, StartedBy};
use crate::trigger::{RerunOf, RunId, TerminationSignal};

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  cronlatch runs backup -n 5                      # The last five runs of a job
  cronlatch runs 'report-*' --since monday        # This week's runs of several jobs
  cronlatch runs --state failed,lost --since 24h  # Failures in the last day
  cronlatch runs --host web-1 --until 08:00       # What a host ran up to a time
  cronlatch runs show a390bfce                    # The details of one run")]
pub(super) struct Runs {
    #[command(subcommand)]
    command: Option<RunsCommand>,
    /// Show only the runs of this job, or of the jobs that match a pattern such as "report-*"
    job: Option<String>,
    /// Filter by state (comma-separated): waiting, claimed, running, succeeded, failed, cancelled, lost, skipped,
    /// missed, paused or blackout
    #[arg(long, value_delimiter = ',', value_parser = parse_state_filter)]
    state: Vec<StateFilter>,
    /// Show runs since a time, a date or a duration ago, such as 24h
    #[arg(long, value_name = "TIME", value_parser = parse)]
    since: Option<TimeInput>,
    /// Show runs scheduled at or before a time, the end of a day or a duration ago
    #[arg(long, value_name = "TIME", value_parser = parse)]
    until: Option<TimeInput>,
    /// Show only the runs of this host
    #[arg(long, value_parser = |name: &str| HostName::new(name))]
    host: Option<HostName>,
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
    ("JOB", Overflow::Keep),
    ("SCHEDULED", Overflow::Keep),
    ("AGO", Overflow::Omit),
    ("STATE", Overflow::Keep),
    ("HOST", Overflow::Keep),
    ("TOOK", Overflow::Keep),
    ("REASON", Overflow::Wrap),
    ("ID", Overflow::Keep),
];

impl Runs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if let Some(RunsCommand::Show(show)) = &self.command {
            return show.run(path);
        }
        let job = self.job.as_deref().map(JobName::new).transpose();
        let job = job.map_err(|error| Failure::usage(error.to_string()))?;
        let db = Database::open(path)?;
        let selector = job.map(|job| select_jobs(&db, &job)).transpose()?;
        let entries = self.read(&db, selector.as_ref())?;
        if let (Some(JobSelector::Name(job)), true) = (&selector, entries.is_empty()) {
            require_known(&db, job, path)?;
        }
        if let (Some(host), true) = (&self.host, entries.is_empty()) {
            note_unknown_host(&db, host)?;
        }
        let (entries, orphans) = read_lines(&db, entries)?;
        if self.json {
            return print_json(&entries.iter().map(|entry| json!(EntryJson::new(entry, &orphans))).collect::<Vec<_>>());
        }
        if entries.is_empty() {
            return print("No runs found.\n");
        }
        print(&history_table(&db, entries.clone(), &orphans)?)?;
        match entries.iter().rev().find_map(|line| line.entry.id()) {
            Some(id) if width().is_some() && entries.len() >= usize::try_from(self.limit).unwrap_or(usize::MAX) => {
                print(&format!("For older runs, add `--before {id}`.\n"))
            }
            _ => Ok(()),
        }
    }

    fn read(&self, db: &Database, selector: Option<&JobSelector>) -> Result<Vec<Entry>, Failure> {
        let now = Utc::now();
        let since = resolve_time("--since", self.since.as_ref(), db.timezone(), now, TimeDirection::Past)?;
        let until = self.until.as_ref().map(|until| until.last(db.timezone(), now, TimeDirection::Past)).transpose();
        let until = until.map_err(|error| Failure::usage(format!("invalid `--until` value {error}")))?;
        if let Some((since, until)) = since.zip(until).filter(|(since, until)| since > until) {
            let (since, until) = (timestamp::display(since), timestamp::display(until));
            return Err(Failure::usage(format!(
                "`--until` ({until}) is before `--since` ({since}); swap or change them"
            )));
        }
        let before = match &self.before {
            Some(id) => {
                let none = || Failure::usage(format!("no run {id:?} in the history; check the ID, or omit `--before`"));
                Some(single_run(db.query_checked(async |store| find(store, id).await)?, id, none)?)
            }
            None => None,
        };
        let (host, states, cursor) = (self.host.clone(), self.state.clone(), before.as_ref().map(Position::of_run));
        let page = PageFilter { job: None, host, states, since, until, cursor, limit: self.limit };
        let job = match selector {
            Some(pattern @ JobSelector::Pattern(_)) => {
                let jobs = matching_jobs(pattern, all_jobs(db)?)?;
                let jobs: Vec<_> = jobs.iter().map(Some).collect();
                return Ok(db.query(async |store| page.read_jobs(store, &jobs).await)?.entries);
            }
            Some(JobSelector::Name(job)) => Some(job.clone()),
            None => None,
        };
        // Only the order by scheduled time has indexes for these filters. Scripts rely on the order of other listings.
        if page.host.is_some() || until.is_some() {
            let page = PageFilter { job, ..page };
            return Ok(db.query_checked(async |store| page.read(store).await)?.entries);
        }
        let filter = RunFilter { job, since, before: before.map(|row| row.run), ..newest(self.limit) };
        db.query_checked(async |store| entries(store, &filter, &self.state).await)
    }
}

/// Returns the jobs that can have a history. A name may be repeated.
fn all_jobs(db: &Database) -> Result<Vec<JobName>, Failure> {
    let mut names = db.query(async |store| store.recorded_jobs().await)?;
    names.extend(db.config().jobs.iter().map(|job| job.name.clone()));
    Ok(names)
}

/// Points out a possible typo. It is not an error, because the history outlives a host's registration.
fn note_unknown_host(db: &Database, host: &HostName) -> Result<(), Failure> {
    let known = db.query(async |store| store.known_hosts().await)?;
    if known.iter().all(|known| known.name != *host) {
        let suggestion = did_you_mean(host.as_str(), known.iter().map(|known| known.name.as_str()));
        print_notice(&format!("no host {:?} is registered{suggestion}", host.as_str()));
    }
    Ok(())
}

/// Fails if the job is in neither the configuration nor the database. Passes if a configuration file has problems,
/// because that file may define the job.
fn require_known(db: &Database, job: &JobName, path: &Path) -> Result<(), Failure> {
    let loaded = db.config();
    if !loaded.problems.is_empty() || is_known_job(db, job)? {
        return Ok(());
    }
    let ran = db.query(async |store| newest_run(store, job).await)?.is_some();
    if ran { Ok(()) } else { Err(unknown_job(db, job.as_str(), path)) }
}

/// Also returns the runs whose daemon is dead.
pub(super) fn read_lines(db: &Database, entries: Vec<Entry>) -> Result<(Vec<Line>, Orphans), Failure> {
    db.query(async |store| {
        let lines = Line::read(store, entries).await?;
        let orphans = Line::orphans(store, &lines).await?;
        Ok((lines, orphans))
    })
}

/// A terminal gets the short run IDs, which every command accepts. A script gets the whole ones, which are never ambiguous.
pub(super) fn history_table(db: &Database, lines: Vec<Line>, orphans: &Orphans) -> Result<String, Failure> {
    let lines = db.query(async |store| Line::name_blockers(store, lines).await)?;
    let lines = db.query(async |store| name_downtimes(store, &db.config().jobs, lines).await)?;
    let now = Utc::now();
    let width = width();
    let format_id = if width.is_some() { RunId::short } else { RunId::to_string };
    let times = TimeColumn::new(lines.iter().map(|line| line.record().scheduled_at), width, now);
    let mut columns = COLUMNS;
    let mut rows = Vec::from_iter(lines.iter().map(|line| entry_cells(line, orphans, &times, format_id, now)));
    if is_narrow(width) {
        // With the reason last, only the rows that have one can need a second line.
        const LAST: usize = COLUMNS.len() - 1;
        columns.swap(LAST - 1, LAST);
        rows.iter_mut().for_each(|row| row.swap(LAST - 1, LAST));
    }
    Ok(table(&columns, &rows, width) + &times.footnote())
}

fn entry_cells(
    line: &Line,
    orphans: &Orphans,
    times: &TimeColumn,
    format_id: fn(&RunId) -> String,
    now: DateTime<Utc>,
) -> Vec<String> {
    match &line.entry {
        Entry::Run(row) => vec![
            row.job.clone(),
            times.cell(row.scheduled_at),
            timestamp::ago(row.scheduled_at, now),
            orphans.state_of(row).to_owned(),
            row.host.clone().unwrap_or_default(),
            run_duration(row).unwrap_or_default(),
            match (listed_reason(row, orphans, line.blocker.as_ref(), now), line.remark()) {
                (reason, Some(remark)) if !reason.is_empty() => format!("{reason}; {remark}"),
                (reason, remark) => remark.unwrap_or(reason),
            },
            format_id(&row.run),
        ],
        Entry::Range(missed) => vec![
            missed.job.clone(),
            times.cell(missed.to),
            timestamp::ago(missed.to, now),
            range_state(missed).to_owned(),
            missed.target.as_str().to_owned(),
            String::new(),
            line.remark().unwrap_or_default(),
            String::new(),
        ],
    }
}

#[derive(Args, Debug)]
struct Show {
    /// A run ID (or at least six hex digits from its start or end), or a job name for its active run, otherwise its
    /// latest run
    #[arg(value_name = "ID")]
    run: String,
    /// Print a JSON array with one object instead of text
    #[arg(long)]
    json: bool,
}

impl Show {
    fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let mut row = find_run(&db, &self.run)?;
        let orphans = db.query(async |store| Orphans::read(store, &[&row]).await)?;
        let context = db.query(async |store| RunContext::read(store, &row).await)?;
        let change = db.query(async |store| DefinitionChange::before_run(store, &row).await)?;
        if self.json {
            return print_json(&[json!(DetailsJson::new(&row, &context, change.as_ref(), &orphans))]);
        }
        db.query(async |store| deadlines::correct(store, [&mut row], |job| db.config().job(job)).await)?;
        name_downtime(&db.query(Uptime::read)?, &db.config().jobs, &mut row);
        print(&run_details(&row, &context, &orphans, change.as_ref(), Utc::now()))
    }
}

fn run_details(
    row: &RunRow,
    context: &RunContext,
    orphans: &Orphans,
    change: Option<&DefinitionChange>,
    now: DateTime<Utc>,
) -> String {
    let at = |at: DateTime<Utc>| time_with_age(at, now);
    let held = context.held.as_ref();
    let started_by = context.started_by.as_ref();
    let reason = orphans.reason(row).or_else(|| behind_retry(row, held)).or_else(|| state_reason(row, now));
    let blocked_by = row.blocked_by.map(|run| blocked_by(run, context.blocker.as_ref())).or(held.map(describe_holder));
    let rerun_of = started_by.and_then(|request| request.manual.rerun_of);
    let original = |of: RerunOf| of.original().map_or("a trigger without a run".to_owned(), |run| run.to_string());
    let fields = [
        ("id", Some(row.run.to_string())),
        ("job", Some(row.job.clone())),
        ("scheduled", Some(at(row.scheduled_at))),
        ("trigger", Some(row.kind.to_string())),
        ("requested by", started_by.map(StartedBy::describe)),
        ("parameters", started_by.map(parameters).filter(|text| !text.is_empty())),
        ("rerun of", rerun_of.map(|of| format!("{}, scheduled for {}", original(of), at(of.scheduled_at)))),
        ("attempt", Some(row.attempt.to_string())),
        ("state", Some(orphans.state_of(row).to_owned())),
        ("reason", reason),
        ("definition", change.map(DefinitionChange::describe)),
        ("host", row.host.clone()),
        ("lock", Some(row.resource.clone())),
        ("token", row.token.map(|token| token.to_string())),
        ("blocked by", blocked_by),
        ("deadline", row.wait_until.map(at)),
        ("claimed", row.claimed_at.map(at)),
        ("started", row.started_at.map(at)),
        ("finished", row.finished_at.map(at)),
        ("took", run_duration(row)),
        ("cpu time", row.cpu.map(human)),
        ("memory", row.memory_peak_kib.map(|kib| format!("{} at the peak", memory(kib)))),
        ("exit code", row.exit_code.map(|code| code.to_string())),
        ("signal", row.signal.map(|signal| TerminationSignal(signal).number_and_name())),
    ];
    let line = |(name, value): (&str, Option<String>)| value.map(|value| format!("{name:<12} {value}\n"));
    let mut text: String = fields.into_iter().filter_map(line).collect();
    if let Some(tail) = output_tail(row) {
        text += &format!("\nEnd of the output:\n{tail}");
    }
    text
}
