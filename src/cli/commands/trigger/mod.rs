//! `cronlatch trigger`: records a request to run a job and reports what the hosts do with it.

mod follow;

use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::json;

use self::follow::{Request, RequestWatcher};
use crate::cli::args::{parse_parameter, resolve_time};
use crate::cli::lookup::unregistered_job;
use crate::cli::output::{output_tail, print_stderr};
use crate::cli::process::requester;
use crate::cli::{Database, Failure, print, print_json, print_notice, timestamp};
use crate::clock::{BootInstant, human};
use crate::fleet::HostName;
use crate::job::JobName;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::operator::history::declined::{attempt_with_output, describe_earlier_attempt};
use crate::operator::history::json::RunJson;
use crate::operator::job_lookup::JobLookup;
use crate::operator::manual_run::{LocalJob, RunRequest};
use crate::operator::{parse_reason, restored};
use crate::run::is_whole_tail;
use crate::store::TokenCounter;
use crate::trigger::{ManualDetails, RunState};

/// Without `--wait`, how long to wait for a host to claim the run. Hosts poll every second.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch trigger backup                         # Run now on any eligible host
  cronlatch trigger backup --host db-1 --wait      # Run on one host and wait
  cronlatch trigger backup --at \"tomorrow 02:30\"   # Run once, later
  cronlatch trigger report --param day=2026-12-01  # Set a parameter that the job declares")]
pub(super) struct Trigger {
    /// The job name
    #[arg(value_name = "JOB", value_parser = |name: &str| JobName::new(name))]
    job: JobName,
    /// Run on this host [default: any eligible host, or all of them for a job with `run_on = "every"`]
    #[arg(long, value_parser = |name: &str| HostName::new(name))]
    host: Option<HostName>,
    #[command(flatten)]
    options: TriggerOptions,
    /// Run once at this time, such as 2026-12-02T08:00:00Z or "tomorrow 08:00". Without an offset, the `[daemon]` time
    /// zone applies [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse)]
    at: Option<TimeInput>,
    /// Set a job parameter, which the job receives as `CRONLATCH_PARAM_<NAME>` (repeatable)
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parse_parameter)]
    parameters: Vec<(String, String)>,
    /// Set by `rerun`: the original run and its parameters.
    #[arg(skip)]
    manual: ManualDetails,
}

/// The options that `trigger` and `rerun` share.
#[derive(Args, Clone, Debug)]
pub(super) struct TriggerOptions {
    /// Wait for the run to finish and print the end of its output. Exit with 0 if it succeeded, 75 if its lock was
    /// held, and 1 otherwise
    #[arg(long)]
    pub(super) wait: bool,
    /// Run the job even if it is paused
    #[arg(long)]
    pub(super) even_if_paused: bool,
    /// Reason for the run, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    pub(super) reason: Option<String>,
    /// Print the result as a JSON array instead of text
    #[arg(long)]
    pub(super) json: bool,
}

struct Submitted {
    requests: Vec<Request>,
    /// The time given with `--at`.
    at: Option<DateTime<Utc>>,
    /// The database's time.
    now: DateTime<Utc>,
}

impl Trigger {
    pub(super) fn for_rerun(
        job: JobName,
        host: Option<HostName>,
        manual: ManualDetails,
        options: TriggerOptions,
    ) -> Self {
        Self { job, host, options, at: None, parameters: Vec::new(), manual }
    }

    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        self.request(&Database::open(path)?, path)
    }

    fn submit(&self, db: &Database, path: &Path) -> Result<Submitted, Failure> {
        let name = &self.job;
        let local_job = db.config().job(&self.job);
        let row = db.query_checked(async |store| {
            JobLookup { store, name, local: local_job }.loaded_on(self.host.as_ref()).await
        })?;
        let row = row.ok_or_else(|| unregistered_job(db, name, path))?;
        let at = self.start_time(db, row.now)?;
        let file = path.display().to_string();
        let in_file = local_job.map(|job| LocalJob { job, file: &file });
        let start = self.start(at);
        let recorded = db.block_on(async |store| {
            start.submit(store, &row, in_file).await.map_err(|error| match error.may_have_committed() {
                true => Failure::unavailable(format!(
                    "{error}. The request may still take effect, so check `cronlatch runs {}` before you repeat it",
                    self.job
                )),
                false => error.into(),
            })
        })??;
        start.uninherited(&db.config().jobs).iter().for_each(|warning| print_stderr(&format!("{warning}\n")));
        let requests =
            recorded.into_iter().map(|recorded| Request { id: recorded.request, at: recorded.at, run: None });
        Ok(Submitted { requests: requests.collect(), at, now: row.now })
    }

    /// Records the requests of several jobs, and then reports their progress. One that is refused or fails does not stop the
    /// others. Returns the failures.
    pub(super) fn request_all(all: &[Self], db: &Database, path: &Path, json: bool) -> Result<Vec<Failure>, Failure> {
        let mut failures = Vec::new();
        let mut submitted = Vec::new();
        for trigger in all {
            match trigger.submit(db, path) {
                Ok(Submitted { requests, .. }) => submitted.push((trigger, requests)),
                Err(failure) => failures.push(failure),
            }
        }
        let claimed_by = BootInstant::now() + CLAIM_TIMEOUT;
        for (Self { job, options, .. }, requests) in &mut submitted {
            let watcher = RequestWatcher { db, job, quiet: json };
            watcher.report(&format!("Requested a run of {job}."));
            watcher.follow(requests, (!options.wait).then(|| claimed_by.remaining()))?;
            let ended = requests.iter().filter(|request| options.wait || never_runs(request));
            failures.extend(ended.filter_map(|request| request.to_result().err()));
        }
        if json {
            let runs = submitted.iter().flat_map(|(_, requests)| requests).filter_map(|request| request.run.as_ref());
            print_json(&Vec::from_iter(runs.map(|run| json!(RunJson::from(run)))))?;
        }
        Ok(failures)
    }

    /// Records the request and reports its progress.
    pub(super) fn request(&self, db: &Database, path: &Path) -> Result<(), Failure> {
        let Submitted { mut requests, at, now } = self.submit(db, path)?;
        let watcher = RequestWatcher { db, job: &self.job, quiet: self.options.json };
        if let (Some(at), false) = (at, self.options.wait) {
            return self.print_planned(&requests, at, now);
        }
        watcher.report(&format!("Requested a run of {}.", self.job));
        if self.options.wait {
            // The request is already recorded, so a failure of this query must not fail the command.
            let counter = db.query(async |store| store.counter().await).ok();
            if let Some(refusal) = counter.as_ref().and_then(restored::refusal) {
                watcher.report(&format!("Waiting: {refusal}"));
            }
        }
        let claim_timeout = (!self.options.wait).then_some(CLAIM_TIMEOUT);
        watcher.follow(&mut requests, claim_timeout)?;
        self.print_result(db, &requests, db.config().job(&self.job).map(|job| job.start_deadline))
    }

    fn start(&self, at: Option<DateTime<Utc>>) -> RunRequest {
        let mut manual = self.manual.clone();
        manual.parameters.extend(self.parameters.iter().cloned());
        RunRequest {
            job: self.job.clone(),
            host: self.host.clone(),
            by: requester(),
            reason: self.options.reason.clone(),
            even_if_paused: self.options.even_if_paused,
            at,
            manual,
        }
    }

    /// Returns the time given with `--at`, which must be in the future.
    fn start_time(&self, db: &Database, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Failure> {
        match resolve_time("--at", self.at.as_ref(), db.timezone(), now, TimeDirection::Future)? {
            Some(at) if at <= now => Err(Failure::usage(format!("--at: {} is in the past", timestamp::display(at)))),
            at => Ok(at),
        }
    }

    fn print_planned(&self, planned: &[Request], at: DateTime<Utc>, now: DateTime<Utc>) -> Result<(), Failure> {
        if self.options.json {
            let (job, start_at) = (self.job.as_str(), timestamp::json(at));
            let object =
                |request: &Request| json!({ "request": request.id.to_string(), "job": job, "start_at": start_at });
            return print_json(&planned.iter().map(object).collect::<Vec<_>>());
        }
        let line = |request: &Request| {
            let (job, at, until) = (&self.job, timestamp::display(at), timestamp::relative(at, now));
            format!("Scheduled a run of {job} for {at} ({until}) as request {}.\n", request.id)
        };
        print(&planned.iter().map(line).collect::<String>())
    }

    /// Explains why no host has claimed the run. Other hosts may configure a different `deadline`; the first host whose
    /// deadline passes records the run as missed.
    fn unclaimed_message(&self, counter: Option<&TokenCounter>, deadline: Option<Duration>) -> String {
        let job = &self.job;
        if let Some(behind) = counter.and_then(restored::behind_with_fix) {
            return format!("No host has claimed the run: {behind}, then request the run again.\n");
        }
        let cause = match counter.and_then(|counter| counter.held_until) {
            Some(until) => {
                format!("The database was repaired, and no jobs start before {}.", timestamp::display(until))
            }
            None => "The eligible hosts may be unreachable or have no free run slot.".to_owned(),
        };
        let late = deadline.map_or_else(
            || "within the job's `start_deadline`".to_owned(),
            |deadline| format!("within {} (`start_deadline`)", human(deadline)),
        );
        format!(
            "No host has claimed the run yet. {cause}\n\
             It will be recorded as missed unless it starts {late}.\n\
             To withdraw the request, run `cronlatch cancel {job}`.\n"
        )
    }

    fn print_result(&self, db: &Database, requests: &[Request], deadline: Option<Duration>) -> Result<(), Failure> {
        if self.options.json {
            let runs = requests.iter().filter_map(|request| request.run.as_ref());
            print_json(&runs.map(|run| json!(RunJson::from(run))).collect::<Vec<_>>())?;
        }
        if self.options.wait {
            for last in requests.iter().filter_map(|request| request.run.as_ref()).filter(|_| !self.options.json) {
                let earlier = db.query(async |store| attempt_with_output(store, last).await)?;
                let row = earlier.as_ref().unwrap_or(last);
                let Some(tail) = output_tail(row) else { continue };
                if let Some(earlier) = &earlier {
                    print_notice(&describe_earlier_attempt(earlier));
                }
                print(&tail)?;
                if !is_whole_tail(&tail) {
                    print_notice(&format!("showing at most the last 8 KiB; see `cronlatch logs {}`", row.run));
                }
            }
            return requests.iter().try_for_each(Request::to_result);
        }
        if !self.options.json && requests.iter().any(|request| request.run.is_none()) {
            // The request is already recorded, so a failure to find the cause must not fail the command.
            let counter = db.query(async |store| store.counter().await).ok();
            print(&self.unclaimed_message(counter.as_ref(), deadline))?;
        }
        requests.iter().filter(|request| never_runs(request)).try_for_each(Request::to_result)
    }
}

fn never_runs(request: &Request) -> bool {
    request.run.as_ref().is_some_and(|row| matches!(row.state, RunState::Skipped | RunState::Missed))
}
