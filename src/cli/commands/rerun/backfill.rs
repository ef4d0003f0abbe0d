//! `cronlatch rerun --since`: queues the scheduled times of a period that have no success.

use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, Utc};
use clap::Args;

use super::Rerun;
use super::progress::Progress;
use crate::cli::lookup::unregistered_job;
use crate::cli::output::print_stderr;
use crate::cli::process::requester;
use crate::cli::table::{self, Overflow};
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::clock::counted;
use crate::job::Tz;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::operator::Interface;
use crate::operator::backfill::{Backfill, DueTime, Plan, Standing};
use crate::operator::job_lookup::JobLookup;
use crate::operator::manual_run::LocalJob;

#[derive(Args, Debug)]
pub(super) struct Period {
    /// Make up for the scheduled times of the job RUN from this time on that have no success, oldest first and at most
    /// 1000. Without an offset, the job's time zone applies
    #[arg(long, value_name = "TIME", value_parser = parse)]
    pub(super) since: Option<TimeInput>,
    /// With `--since`, the last time or day to include [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse, requires = "since")]
    until: Option<TimeInput>,
    /// With `--since` or a pattern, list the scheduled times and their states, and queue nothing
    #[arg(long, conflicts_with = "wait")]
    pub(super) dry_run: bool,
    /// With `--since`, also run the times that have no record, such as those before the job existed
    #[arg(long, requires = "since")]
    include_unrecorded: bool,
    /// With `--since`, also repeat the times that have succeeded
    #[arg(long, requires = "since")]
    include_succeeded: bool,
}

impl Period {
    fn resolve(&self, since: &TimeInput, zone: Tz, now: DateTime<Utc>) -> Result<Range<DateTime<Utc>>, Failure> {
        let span = |flag: &str, time: &TimeInput| {
            time.span_toward(zone, now, TimeDirection::Past).map_err(|error| Failure::usage(format!("{flag}: {error}")))
        };
        let until = self.until.as_ref().map(|until| span("--until", until)).transpose()?;
        Ok(span("--since", since)?.start..until.map_or(now, |until| until.end))
    }
}

impl Rerun {
    pub(super) fn backfill(&self, db: &Database, since: &TimeInput, path: &Path) -> Result<(), Failure> {
        let (job, zone) = self.job_and_zone(db)?;
        let local = db.config().job(&job);
        let row = db.query_checked(async |store| JobLookup { store, name: &job, local }.registered().await)?;
        let row = row.ok_or_else(|| unregistered_job(db, &job, path))?;
        let backfill = Backfill {
            interface: Interface::CommandLine,
            job: job.clone(),
            period: self.period.resolve(since, zone, row.now)?,
            host: self.host.clone(),
            includes_unrecorded: self.period.include_unrecorded,
            includes_succeeded: self.period.include_succeeded,
            even_if_paused: self.options.even_if_paused,
            by: requester(),
            reason: self.options.reason.clone(),
        };
        let mut plan = db.query(async |store| backfill.plan(store, &row).await)??;
        let file = path.display().to_string();
        let local = local.map(|job| LocalJob { job, file: &file });
        if self.period.dry_run {
            db.query(async |store| backfill.preview(store, &row, local, &mut plan).await)?;
        } else {
            db.query(async |store| backfill.queue(store, &row, local, &mut plan).await)??;
        }

        if self.options.json {
            print_json(&plan.json())?;
        } else {
            print(&self.describe(&backfill, &plan))?;
        }
        plan.warnings.iter().for_each(|warning| print_stderr(&format!("{warning}\n")));
        if !self.options.wait {
            return Ok(());
        }
        // An earlier command may have queued some of the times.
        let open = plan.times.iter().filter(|(time, is_queued)| *is_queued || time.standing == Standing::Open);
        Progress { db, job: &job }.follow(&Vec::from_iter(open.map(|(time, _)| time)))
    }

    fn describe(&self, Backfill { job, period, .. }: &Backfill, plan: &Plan) -> String {
        let selected: Vec<_> = plan.selected().map(|time| timestamp::display(time.at)).collect();
        let runs = match selected.as_slice() {
            [] => None,
            [only] => Some(format!("1 run of {job}, for {only}")),
            [first, .., last] => Some(format!("{} of {job}, for {first} to {last}", counted(selected.len(), "run"))),
        };
        let summary = match runs {
            None if plan.times.is_empty() => {
                let start = timestamp::display(period.start);
                return format!("Job {job} has no scheduled times in the period that starts at {start}.\n");
            }
            None => format!("Nothing to queue for job {job}.\n"),
            Some(runs) if self.period.dry_run => format!("Would queue {runs}.\n"),
            Some(runs) => format!("Queued {runs}.\nTo cancel the rest, run `cronlatch cancel {job} --backfill`.\n"),
        };
        if self.period.dry_run { listing(plan) + &summary } else { summary }
    }
}

fn listing(plan: &Plan) -> String {
    let has_hosts = plan.times.iter().any(|(time, _)| !time.target.as_str().is_empty());
    let row = |(time, is_selected): &(DueTime, bool)| {
        let action = if *is_selected { "queue" } else { "" };
        let cells = [timestamp::display(time.at), time.standing.as_str().to_owned(), action.to_owned()];
        Vec::from_iter(cells.into_iter().chain(has_hosts.then(|| time.target.as_str().to_owned())))
    };
    let columns = ["SCHEDULED", "STATE", "ACTION", "HOST"].map(|heading| (heading, Overflow::Keep));
    table::table(&columns[..3 + usize::from(has_hosts)], &Vec::from_iter(plan.times.iter().map(row)), table::width())
}
