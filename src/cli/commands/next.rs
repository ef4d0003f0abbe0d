//! `cronlatch next`: shows the upcoming run times of jobs or of a cron expression.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::json;

use crate::cli::args::resolve_time;
use crate::cli::failure::invalid_config;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Failure, print, print_json, timestamp};
use crate::config;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::job::schedule::{FieldProblem, InvalidSchedule, ParseOptions, Schedule, Usage, parse_zone};
use crate::job::{Job, JobName, Tz};
use crate::operator::did_you_mean;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch next
  cronlatch next nightly-backup -n 10
  cronlatch next --expr '15 2 * * MON-FRI' --timezone Europe/Berlin
  cronlatch next --expr 'H 3 * * *' --name nightly-backup --from 2027-01-01")]
pub(super) struct Next {
    /// Show only this job [default: all enabled jobs]
    #[arg(conflicts_with = "expr")]
    job: Option<String>,
    /// Evaluate this cron expression instead of the configured jobs (repeatable)
    #[arg(long)]
    expr: Vec<String>,
    /// Job name from which `H` in `--expr` is derived
    #[arg(long, requires = "expr", value_parser = |name: &str| JobName::new(name))]
    name: Option<JobName>,
    /// Time zone for `--expr`, `--from` and the output [default: each job's time zone, or UTC with `--expr`]
    #[arg(long, value_parser = parse_zone)]
    timezone: Option<Tz>,
    /// Number of run times to show, from 1 to 10000
    #[arg(short = 'n', default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    count: u32,
    /// Show run times after this time: a timestamp (2026-12-02T08:00:00Z), a local time (2026-12-02T08:00 or 08:00),
    /// a date (2026-12-02, meaning midnight) or a duration from now (24h) [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse)]
    from: Option<TimeInput>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

/// The schedule of a job or of `--expr`.
struct NamedSchedule {
    name: Option<String>,
    schedule: Schedule,
    start_delay: Duration,
}

struct RunTime {
    name: Option<String>,
    at: DateTime<Utc>,
    /// Later than `at` if the job has a splay.
    starts_at: DateTime<Utc>,
    /// `None` with `--utc`.
    zone: Option<Tz>,
}

enum Selection {
    Schedules(Vec<NamedSchedule>),
    /// The selected job has no schedule. Contains the explanation.
    Unscheduled(String),
}

impl Next {
    pub(super) fn run(&self, path: &Path, utc: bool) -> Result<(), Failure> {
        let selection = if self.expr.is_empty() {
            self.select_jobs(path)?
        } else {
            Selection::Schedules(vec![self.parse_expressions()?])
        };
        let now = Utc::now();
        let times = match selection {
            Selection::Schedules(schedules) => self.next_times(&schedules, now, utc)?,
            Selection::Unscheduled(explanation) if !self.json => return print(&explanation),
            Selection::Unscheduled(_) => Vec::new(),
        };
        if self.json {
            return print_json(&times.iter().map(RunTime::to_json).collect::<Vec<_>>());
        }
        if times.is_empty() { print("No runs are scheduled.\n") } else { print(&self.table(times, now)) }
    }

    fn parse_expressions(&self) -> Result<NamedSchedule, Failure> {
        let zone = self.timezone.unwrap_or(Tz::UTC);
        let reading = ParseOptions { job: self.name.as_ref(), ..ParseOptions::in_zone(zone) };
        let schedule = Schedule::parse_with(&self.expr, &reading).map_err(|error| {
            let invalid = self.expr.iter().find(|text| Schedule::parse_with([text], &reading).as_ref() == Err(&error));
            let message = error.explain(invalid.map_or("", String::as_str), &reading, Usage::Schedule);
            let needs_name = matches!(error, InvalidSchedule::Field { problem: FieldProblem::HashedWithoutJob, .. });
            let hint = if needs_name { " To use `H` here, pass the job name with `--name NAME`." } else { "" };
            Failure::usage(format!("cannot parse `--expr`: {message}{hint}"))
        })?;
        if let Some(message) = self.expr.iter().find_map(|text| crate::job::schedule::ambiguous_weekdays(text)) {
            return Err(Failure::usage(format!("cannot parse `--expr`: {message}")));
        }
        let name = self.name.as_ref().map(ToString::to_string);
        Ok(NamedSchedule { name, schedule, start_delay: Duration::ZERO })
    }

    fn select_jobs(&self, path: &Path) -> Result<Selection, Failure> {
        let loaded = config::load(path);
        let is_selected = |name: &str| self.job.as_deref().is_none_or(|job| job == name);
        let found: Vec<&Arc<Job>> =
            loaded.jobs.iter().filter(|job| job.enabled && is_selected(job.name.as_str())).collect();
        match (&self.job, found.as_slice()) {
            (Some(name), [job]) if job.schedule.is_manual() => {
                let description = job.describe_schedule();
                Ok(Selection::Unscheduled(format!("Job {name} has no schedule of its own. It runs {description}.\n")))
            }
            (_, [_, ..]) => {
                let schedules = found.into_iter().filter(|job| !job.schedule.is_manual());
                Ok(Selection::Schedules(schedules.map(|job| NamedSchedule::from_job(job)).collect()))
            }
            _ if !loaded.problems.is_empty() => Err(invalid_config(&loaded)),
            (Some(job), []) => {
                let suggestion = did_you_mean(job, loaded.jobs.iter().map(|known| known.name.as_str()));
                Err(Failure::usage(format!("no enabled job named {job:?} in {}{suggestion}", path.display())))
            }
            (None, []) => Ok(Selection::Schedules(Vec::new())),
        }
    }

    /// Merges the next `count` run times of all schedules. The table goes by start time, so it includes a run that is
    /// still waiting for its splay. JSON goes by scheduled time.
    fn next_times(&self, schedules: &[NamedSchedule], now: DateTime<Utc>, utc: bool) -> Result<Vec<RunTime>, Failure> {
        let delay = |named: &NamedSchedule| if self.json { Duration::ZERO } else { named.start_delay };
        let after = |index: usize, time| {
            let named = &schedules[index];
            named.schedule.next_after(time).map(|at| Reverse((at + delay(named), index, at)))
        };
        let zone = |named: &NamedSchedule| self.timezone.unwrap_or(named.schedule.zone());
        // Resolving a time can be slow, and most jobs share a zone.
        let mut from_by_zone = HashMap::new();
        let mut next = BinaryHeap::new();
        for (index, named) in schedules.iter().enumerate() {
            let from = match from_by_zone.get(&zone(named)) {
                Some(from) => *from,
                None => resolve_time("--from", self.from.as_ref(), zone(named), now, TimeDirection::Future)?,
            };
            from_by_zone.insert(zone(named), from);
            next.extend(after(index, from.unwrap_or(now - delay(named))));
        }
        let mut times = Vec::new();
        for _ in 0..self.count {
            let Some(Reverse((_, index, at))) = next.pop() else { break };
            next.extend(after(index, at));
            let named = &schedules[index];
            let zone = (!utc).then(|| zone(named));
            times.push(RunTime { name: named.name.clone(), at, starts_at: at + named.start_delay, zone });
        }
        Ok(times)
    }

    fn table(&self, times: Vec<RunTime>, now: DateTime<Utc>) -> String {
        let at = common_zone(&times).map_or_else(|| "AT".to_owned(), |zone| format!("AT ({zone})"));
        let is_splayed = times.iter().any(|time| time.starts_at > time.at);
        let job: Option<Column<'_>> = self.expr.is_empty().then_some(("JOB", Overflow::Keep));
        let starts: Option<Column<'_>> = is_splayed.then_some(("STARTS", Overflow::Keep));
        let rest = [(at.as_str(), Overflow::Keep)].into_iter().chain(starts).chain([("DUE", Overflow::Keep)]);
        let columns: Vec<_> = job.into_iter().chain(rest).collect();
        let cells = |time: RunTime| {
            let name = time.name.clone().filter(|_| self.expr.is_empty());
            let starts = is_splayed.then(|| time.format(time.starts_at));
            let shown = [time.format(time.at)].into_iter().chain(starts);
            name.into_iter().chain(shown).chain([timestamp::relative(time.starts_at, now)]).collect()
        };
        table(&columns, &times.into_iter().map(cells).collect::<Vec<_>>(), width())
    }
}

impl RunTime {
    /// Includes `starts_at` only if a splay delays the start.
    fn to_json(&self) -> serde_json::Value {
        let mut object = json!({ "job": self.name, "at": timestamp::json(self.at), "local": self.format(self.at) });
        if self.starts_at > self.at {
            object["starts_at"] = timestamp::json(self.starts_at).into();
        }
        object
    }

    fn format(&self, at: DateTime<Utc>) -> String {
        self.zone.map_or_else(|| timestamp::utc(at), |zone| timestamp::local(at, zone))
    }
}

impl NamedSchedule {
    fn from_job(job: &Job) -> Self {
        Self { name: Some(job.name.to_string()), schedule: job.schedule.clone(), start_delay: job.start_delay }
    }
}

/// Returns the time zone if all run times share one.
fn common_zone(times: &[RunTime]) -> Option<Tz> {
    let zone = times.first()?.zone;
    times.iter().all(|time| time.zone == zone).then(|| zone.unwrap_or(Tz::UTC))
}
