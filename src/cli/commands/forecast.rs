//! `cronlatch forecast`: predicts what will run, wait and be skipped.

use std::cmp::Reverse;
use std::fmt::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use chrono::{SubsecRound, Utc};
use clap::Args;

use crate::cli::args::parse_duration;
use crate::cli::database::require_settings;
use crate::cli::failure::invalid_config;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::clock::{counted, human};
use crate::config::{self, DatabaseUrl, Loaded};
use crate::contention::forecast::{self, ExpectedRun, JobTally, Pace, Question, Refused, Situation};
use crate::job::{Job, JobName, Tz};
use crate::lock::Resource;
use crate::operator::did_you_mean;
use crate::operator::forecast::wording::{describe_clashes, describe_gaps, describe_run, describe_shift};
use crate::operator::forecast::{DEFAULT_PERIOD, empty_situation, read_situation, to_json};

#[derive(Args, Debug)]
#[command(after_help = "\
The schedule comes from the configuration files. Durations, pauses, hosts and
the runs in progress come from the database, which is only read.

Examples:
  cronlatch forecast
  cronlatch forecast --for 7d --runs report
  cronlatch forecast --config ./edited/cronlatch.toml --check
  cronlatch forecast --config ./cronlatch.toml --contents-only --check")]
pub(super) struct Forecast {
    /// Show only these jobs [default: all enabled jobs]
    #[arg(value_name = "JOB", value_parser = |name: &str| JobName::new(name))]
    jobs: Vec<JobName>,
    /// How far to look ahead [default: 24h]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    period: Option<Duration>,
    /// Use each job's slow duration (the 90th percentile) instead of its typical one (the median)
    #[arg(long)]
    slow: bool,
    /// List every run instead of one line for each job
    #[arg(long)]
    runs: bool,
    /// Show only the summary, and exit with 1 if a skip is expected or a job has no host
    #[arg(long)]
    check: bool,
    /// Use only the text of the files: no database or secrets, and durations from `expect_duration`. For a checkout or CI
    #[arg(long)]
    contents_only: bool,
    /// Print a JSON array, with every run, instead of text
    #[arg(long)]
    json: bool,
}

impl Forecast {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let loaded = if self.contents_only { config::check_contents(path) } else { config::load(path) };
        // A job that is left out could be the one that causes a clash.
        if !loaded.problems.is_empty() {
            return Err(invalid_config(&loaded));
        }
        let (forecast, zone) = self.predict(loaded, path)?;
        if self.json {
            print_json(&Vec::from_iter(to_json(&forecast, zone)))?;
        } else {
            let details = match (self.runs, self.check) {
                (true, _) => listing(&forecast.runs),
                (false, true) => String::new(),
                (false, false) => job_table(&forecast, !self.jobs.is_empty()),
            };
            print(&(details + &summary(&forecast, zone)))?;
        }
        Ok(if self.check && forecast.loses_runs() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
    }

    fn predict(&self, loaded: Loaded, path: &Path) -> Result<(forecast::Forecast, Tz), Failure> {
        let settings = require_settings(&loaded)?.clone();
        let enabled = loaded.jobs.to_vec();
        let jobs: Vec<&Job> = enabled.iter().map(AsRef::as_ref).filter(|job| job.enabled).collect();
        if let Some(name) = self.jobs.iter().find(|name| jobs.iter().all(|job| job.name != **name)) {
            let suggestion = did_you_mean(name.as_str(), jobs.iter().map(|job| job.name.as_str()));
            return Err(Failure::usage(format!(
                "no enabled job named {:?} in {}{suggestion}",
                name.as_str(),
                path.display()
            )));
        }
        let (host, now) = (&settings.daemon.host, Utc::now().trunc_subsecs(3));
        let situation = match &settings.database.url {
            _ if self.contents_only => empty_situation(host, now),
            // `--check` must not pass because of a wrong path.
            DatabaseUrl::Sqlite(file) if !self.check && file.try_exists().is_ok_and(|exists| !exists) => {
                print_notice(&format!("the database {} does not exist yet, so no job has a history", file.display()));
                empty_situation(host, now)
            }
            _ => Database::with_config(loaded)?
                .query_checked(async |store| read_situation(store, &jobs, host, now).await)?,
        };
        let (period, pace) =
            (self.period.unwrap_or(DEFAULT_PERIOD), if self.slow { Pace::Slow } else { Pace::Typical });
        let question = Question { period, jobs: &self.jobs, pace, with_advice: true };
        let forecast = self.play(&jobs, &situation, question).map_err(|error| {
            let flag = if self.runs { "--runs" } else { "--json" };
            let fix = if error == Refused::TooManyRuns { format!(", or omit `{flag}`") } else { String::new() };
            Failure::usage(format!("cannot forecast `--for {}`: {error}{fix}", human(period)))
        })?;
        Ok((forecast, settings.daemon.timezone))
    }

    fn play(
        &self,
        jobs: &[&Job],
        situation: &Situation,
        question: Question<'_>,
    ) -> Result<forecast::Forecast, Refused> {
        if !self.runs && !self.json {
            return forecast::summarize(jobs, situation, question);
        }
        match forecast::forecast(jobs, situation, question) {
            // The result of a check must not depend on its format.
            Err(Refused::TooManyRuns) if self.check && !self.runs => {
                print_notice("there are too many runs to list, so the output has no `run` or `slow_clash` objects");
                forecast::summarize(jobs, situation, question)
            }
            result => result,
        }
    }
}

const JOB_COLUMNS: [Column<'static>; 7] = [
    ("JOB", Overflow::Keep),
    ("LOCK", Overflow::Keep),
    ("TAKES", Overflow::Keep),
    ("RUNS", Overflow::Keep),
    ("WAITS", Overflow::Keep),
    ("SKIPS", Overflow::Keep),
    ("NEXT START", Overflow::Omit),
];

/// A longer table has only the jobs that clash the most, and a longer section is cut off.
const MAX_LINES: usize = 30;

/// The lock is left out if it is the job's own.
fn job_table(forecast: &forecast::Forecast, are_named: bool) -> String {
    let idle = JobTally::default();
    let cells = |(job, lock, takes): &(JobName, Resource, Duration)| {
        let JobTally { runs, waits, skips, next_start, .. } = forecast.tally.jobs.get(job.as_str()).unwrap_or(&idle);
        let is_own_lock = lock.as_str().strip_prefix(JobName::LOCK_PREFIX) == Some(job.as_str());
        vec![
            job.to_string(),
            if is_own_lock { String::new() } else { lock.to_string() },
            human(*takes),
            runs.to_string(),
            waits.to_string(),
            skips.to_string(),
            next_start.map_or_default(timestamp::display),
        ]
    };
    let mut jobs = Vec::from_iter(&forecast.jobs);
    let mut note = String::new();
    if jobs.len() > MAX_LINES && !are_named {
        let clashes = |job: &JobName| forecast.tally.jobs.get(job.as_str()).map_or((0, 0), |it| (it.skips, it.waits));
        jobs.retain(|(job, ..)| clashes(job) != (0, 0));
        jobs.sort_by_key(|(job, ..)| Reverse(clashes(job)));
        let calm = counted(forecast.jobs.len() - jobs.len(), "job");
        let further = match jobs.len().saturating_sub(MAX_LINES) {
            0 => String::new(),
            count => format!(", and {count} more with some"),
        };
        note = format!("Not listed: {calm} without waits or skips{further}.\nName jobs to see them.\n\n");
        jobs.truncate(MAX_LINES);
    }
    let rows = Vec::from_iter(jobs.into_iter().map(cells));
    if rows.is_empty() { note } else { table(&JOB_COLUMNS, &rows, width()) + "\n" + &note }
}

/// Lines are not wrapped, so that a run and its blocker stay on one.
fn listing(runs: &[ExpectedRun]) -> String {
    let names: Vec<_> = runs.iter().map(|run| run.subject.to_string()).collect();
    let Some(width) = names.iter().map(|name| name.chars().count().max(3)).max() else { return String::new() };
    let (zone, time_width) = (timestamp::display_zone(), timestamp::display(Utc::now()).len());
    let mut text = format!("{:time_width$}  {:width$}  EXPECTED\n", "DUE", "JOB");
    for (run, name) in runs.iter().zip(names) {
        writeln!(text, "{}  {name:width$}  {}", timestamp::display(run.due_at), describe_run(run, zone)).ok();
    }
    text + "\n"
}

/// Suggestions are about schedules, so they stay in `configured_zone` even with `--utc`.
fn summary(forecast: &forecast::Forecast, configured_zone: Tz) -> String {
    let zone = timestamp::display_zone();
    let (runs, waits, skips) = forecast.counts();
    let mut text = format!(
        "Until {}, with {} durations: {}, {}, {}.\n",
        timestamp::display(forecast.until),
        forecast.pace.as_str(),
        counted(runs, "run"),
        counted(waits, "wait"),
        counted(skips, "skip"),
    );
    let sections = [
        ("Clashes", describe_clashes(&forecast.tally, zone)),
        ("Further clashes if runs are slow", describe_clashes(&forecast.slow_tally, zone)),
        ("Suggestions", forecast.shifts.iter().map(|shift| describe_shift(shift, configured_zone)).collect()),
        ("Notes", describe_gaps(forecast, zone)),
    ];
    for (title, lines) in sections.iter().filter(|(_, lines)| !lines.is_empty()) {
        writeln!(text, "\n{title}:\n  {}", lines[..lines.len().min(MAX_LINES)].join("\n  ")).ok();
        if lines.len() > MAX_LINES {
            writeln!(text, "  ... and {} more.", lines.len() - MAX_LINES).ok();
        }
    }
    text
}
