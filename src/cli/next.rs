use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;
use clap::Args;
use serde_json::json;

use super::instant::{Side, Typed, typed};
use super::table::{Column, Fit, table, width};
use super::{Failure, print, print_json, when};
use crate::config;
use crate::job::schedule::{FieldProblem, InvalidSchedule, Reading, Schedule, parse_zone};
use crate::job::{Job, JobName};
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
    #[arg(long, value_name = "TIME", value_parser = typed)]
    from: Option<Typed>,
    /// Show times in UTC
    #[arg(long)]
    utc: bool,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

/// What ticks: a job, or what was typed.
struct Ticking {
    name: Option<String>,
    schedule: Schedule,
    start_delay: Duration,
}

struct Tick {
    name: Option<String>,
    at: DateTime<Utc>,
    /// Later than `at`, if the job has a splay.
    starts_at: DateTime<Utc>,
    zone: Tz,
}

/// What was asked for.
enum Asked {
    Ticking(Vec<Ticking>),
    /// A job that has no instants of its own, and why.
    Never(String),
}

impl Next {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let asked = if self.expr.is_empty() { self.of_file(path)? } else { Asked::Ticking(vec![self.typed()?]) };
        let now = Utc::now();
        let ticks = match asked {
            Asked::Ticking(ticking) => self.ticks(&ticking, now)?,
            Asked::Never(why) if !self.json => return print(&why),
            Asked::Never(_) => Vec::new(),
        };
        if self.json {
            return print_json(&ticks.iter().map(|tick| self.object(tick)).collect::<Vec<_>>());
        }
        if ticks.is_empty() { print("No runs are scheduled.\n") } else { print(&self.table(ticks, now)) }
    }

    fn typed(&self) -> Result<Ticking, Failure> {
        let zone = self.timezone.unwrap_or(Tz::UTC);
        let reading = Reading { job: self.name.as_ref(), ..Reading::in_zone(zone) };
        let schedule = Schedule::read(&self.expr, &reading).map_err(|error| match &error {
            InvalidSchedule::Field { problem: FieldProblem::HashedWithoutJob, .. } => Failure::usage(format!(
                "cannot parse `--expr`: {error} To use `H` here, pass the job name with `--name NAME`."
            )),
            _ => Failure::usage(format!("cannot parse `--expr`: {error}")),
        })?;
        let name = self.name.as_ref().map(ToString::to_string);
        Ok(Ticking { name, schedule, start_delay: Duration::ZERO })
    }

    fn of_file(&self, path: &Path) -> Result<Asked, Failure> {
        let loaded = config::load(path);
        let wanted = |name: &str| self.job.as_deref().is_none_or(|job| job == name);
        let found: Vec<&Arc<Job>> = loaded.jobs.iter().filter(|job| job.enabled && wanted(job.name.as_str())).collect();
        match (&self.job, found.as_slice()) {
            (Some(name), [job]) if job.schedule.is_by_hand() => {
                let words = job.ticks_in_words();
                Ok(Asked::Never(format!("Job {name} has no schedule of its own. It runs {words}.\n")))
            }
            (_, [_, ..]) => {
                let ticking = found.into_iter().filter(|job| !job.schedule.is_by_hand());
                Ok(Asked::Ticking(ticking.map(|job| Ticking::of(job)).collect()))
            }
            _ if !loaded.problems.is_empty() => {
                let problems: Vec<_> = loaded.problems.iter().map(ToString::to_string).collect();
                Err(Failure::config(problems.join("\n")))
            }
            (Some(job), []) => {
                let meant = did_you_mean(job, loaded.jobs.iter().map(|known| known.name.as_str()));
                Err(Failure::usage(format!("no enabled job named {job:?} in {}{meant}", path.display())))
            }
            (None, []) => Ok(Asked::Ticking(Vec::new())),
        }
    }

    /// The next instants of all, in order.
    fn ticks(&self, ticking: &[Ticking], now: DateTime<Utc>) -> Result<Vec<Tick>, Failure> {
        let mut next = BinaryHeap::new();
        for (place, one) in ticking.iter().enumerate() {
            let from = self.later_than(self.timezone.unwrap_or(one.schedule.zone()), now)?;
            next.extend(one.schedule.next_after(from).map(|at| Reverse((at, place))));
        }
        let mut ticks = Vec::new();
        for _ in 0..self.count {
            let Some(Reverse((at, place))) = next.pop() else { break };
            let one = &ticking[place];
            next.extend(one.schedule.next_after(at).map(|at| Reverse((at, place))));
            let zone = if self.utc { Tz::UTC } else { self.timezone.unwrap_or(one.schedule.zone()) };
            ticks.push(Tick { name: one.name.clone(), at, starts_at: at + one.start_delay, zone });
        }
        Ok(ticks)
    }

    /// `--from`, by the clocks of a zone where it has no offset.
    fn later_than(&self, zone: Tz, now: DateTime<Utc>) -> Result<DateTime<Utc>, Failure> {
        let Some(from) = &self.from else { return Ok(now) };
        from.at(zone, now, Side::Future).map_err(|error| Failure::usage(format!("invalid `--from` value {error}")))
    }

    fn table(&self, ticks: Vec<Tick>, now: DateTime<Utc>) -> String {
        let at = zone_of_all(&ticks).map_or_else(|| "AT".to_owned(), |zone| format!("AT ({zone})"));
        let is_splayed = ticks.iter().any(|tick| tick.starts_at > tick.at);
        let job: Option<Column<'_>> = self.expr.is_empty().then_some(("JOB", Fit::Wraps));
        let starts: Option<Column<'_>> = is_splayed.then_some(("STARTS", Fit::Whole));
        let rest = [(at.as_str(), Fit::Whole)].into_iter().chain(starts).chain([("DUE", Fit::Whole)]);
        let columns: Vec<_> = job.into_iter().chain(rest).collect();
        let cells = |tick: Tick| {
            let name = tick.name.clone().filter(|_| self.expr.is_empty());
            let starts = is_splayed.then(|| self.shown(tick.starts_at, tick.zone));
            let shown = [self.shown(tick.at, tick.zone)].into_iter().chain(starts);
            name.into_iter().chain(shown).chain([when::relative(tick.at, now)]).collect()
        };
        table(&columns, &ticks.into_iter().map(cells).collect::<Vec<_>>(), width())
    }

    /// `starts_at` is there if the job has a splay that moves its start.
    fn object(&self, tick: &Tick) -> serde_json::Value {
        let local = self.shown(tick.at, tick.zone);
        let mut object = json!({ "job": tick.name, "at": when::json(tick.at), "local": local });
        if tick.starts_at > tick.at {
            object["starts_at"] = when::json(tick.starts_at).into();
        }
        object
    }

    fn shown(&self, at: DateTime<Utc>, zone: Tz) -> String {
        if self.utc { when::people(at) } else { when::local(at, zone) }
    }
}

impl Ticking {
    fn of(job: &Job) -> Self {
        Self { name: Some(job.name.to_string()), schedule: job.schedule.clone(), start_delay: job.start_delay }
    }
}

/// The zone of all instants, if they have one.
fn zone_of_all(ticks: &[Tick]) -> Option<Tz> {
    let zone = ticks.first()?.zone;
    ticks.iter().all(|tick| tick.zone == zone).then_some(zone)
}
