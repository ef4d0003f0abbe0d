use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::Args;
use serde_json::json;

use super::cancel::asker;
use super::following::{Followed, Following};
use super::instant::{Side, Typed, typed};
use super::pause::unknown;
use super::store::Opened;
use super::{Failure, print, print_json, when};
use crate::clock::human;
use crate::fleet::HostName;
use crate::job::JobName;
use crate::operator::starting::{InFile, Start};
use crate::operator::{reason, restored};
use crate::store::Counter;
use crate::trigger::{Particulars, RunState};

/// How long the command waits for a host to take what it asks for, if it is not to wait for the end: hosts look
/// each second.
const TAKEN_WITHIN: Duration = Duration::from_secs(5);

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
    manner: Manner,
    /// Run once at this time, such as 2026-12-02T08:00:00Z or "tomorrow 08:00". Without an offset, the `[daemon]` time
    /// zone applies [default: now]
    #[arg(long, value_name = "TIME", value_parser = typed)]
    at: Option<Typed>,
    /// Set a job parameter, which the job receives as `CRONLATCH_PARAM_<NAME>` (repeatable)
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parameter)]
    parameters: Vec<(String, String)>,
    /// What `rerun` says besides.
    #[arg(skip)]
    particulars: Particulars,
}

/// How it is asked for, and told of.
#[derive(Args, Clone, Debug)]
pub(super) struct Manner {
    /// Wait for the run to finish and print the end of its output. Exit with 0 if it succeeded, 75 if its lock was
    /// held, and 1 otherwise
    #[arg(long)]
    wait: bool,
    /// Run the job even if it is paused
    #[arg(long)]
    even_if_paused: bool,
    /// Reason for the run, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: Option<String>,
    /// Print the result as a JSON array instead of text
    #[arg(long)]
    json: bool,
}

/// A trigger that is like an earlier one.
pub(super) struct Again {
    pub(super) job: JobName,
    pub(super) host: Option<HostName>,
    pub(super) particulars: Particulars,
    pub(super) manner: Manner,
}

impl From<Again> for Trigger {
    fn from(again: Again) -> Self {
        let Again { job, host, particulars, manner } = again;
        Self { job, host, manner, at: None, parameters: Vec::new(), particulars }
    }
}

impl Trigger {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        self.go(&Opened::new(path)?, path)
    }

    /// Asks, and follows what becomes of it.
    pub(super) fn go(&self, opened: &Opened, path: &Path) -> Result<(), Failure> {
        let Some(row) = opened.ask_known(async |store| store.job(&self.job).await)? else {
            return Err(unknown(opened, &self.job, path));
        };
        let at = self.instant(opened, row.now)?;
        let here = opened.loaded().job(&self.job);
        let file = path.display().to_string();
        let in_file = here.map(|job| InFile { job, file: &file });
        let asked = opened.ask(async |store| self.start(at).ask(store, &row, in_file).await)??;
        let mut followed: Vec<_> = asked.into_iter().map(|asked| Followed::new(asked.request, asked.at)).collect();
        let following = Following { opened, job: &self.job, quiet: self.manner.json };
        if let (Some(at), false) = (at, self.manner.wait) {
            return self.show_planned(&followed, at, row.now);
        }
        following.say(&format!("Requested a run of {}.", self.job));
        if self.manner.wait {
            // The request is already recorded, so a failure to look must not fail the command.
            let counter = opened.ask(async |store| store.counter().await).ok();
            if let Some(refusal) = counter.as_ref().and_then(restored::refusal) {
                following.say(&format!("Waiting: {refusal}"));
            }
        }
        let within = (!self.manner.wait).then_some(TAKEN_WITHIN);
        following.follow(&mut followed, within)?;
        self.show(opened, &followed, here.map(|job| job.start_deadline))
    }

    fn start(&self, at: Option<DateTime<Utc>>) -> Start {
        Start {
            job: self.job.clone(),
            host: self.host.clone(),
            by: asker(),
            reason: self.manner.reason.clone(),
            even_if_paused: self.manner.even_if_paused,
            at,
            particulars: self.particulars(),
        }
    }

    /// When, if not now.
    fn instant(&self, opened: &Opened, now: DateTime<Utc>) -> Result<Option<DateTime<Utc>>, Failure> {
        let at = self.at.as_ref().map(|at| at.at(opened.timezone(), now, Side::Future)).transpose();
        let at = at.map_err(|error| Failure::usage(format!("invalid `--at` value {error}")))?;
        match at {
            Some(at) if at <= now => Err(Failure::usage(format!("--at: {} is in the past", when::people(at)))),
            at => Ok(at),
        }
    }

    /// What is said besides, by `rerun` or by its caller.
    fn particulars(&self) -> Particulars {
        let mut particulars = self.particulars.clone();
        particulars.parameters.extend(self.parameters.iter().cloned());
        particulars
    }

    fn show_planned(&self, planned: &[Followed], at: DateTime<Utc>, now: DateTime<Utc>) -> Result<(), Failure> {
        if self.manner.json {
            let (job, start_at) = (self.job.as_str(), when::json(at));
            let object =
                |one: &Followed| json!({ "request": one.request().to_string(), "job": job, "start_at": start_at });
            return print_json(&planned.iter().map(object).collect::<Vec<_>>());
        }
        let line = |one: &Followed| {
            let (job, at, until) = (&self.job, when::people(at), when::relative(at, now));
            format!("Scheduled a run of {job} for {at} ({until}) as request {}.\n", one.request())
        };
        print(&planned.iter().map(line).collect::<String>())
    }

    /// What becomes of it if it stays so. Hosts may have another deadline in their files; who is the first to see it
    /// go by records it.
    fn untaken(&self, counter: Option<&Counter>, deadline: Option<Duration>) -> String {
        let job = &self.job;
        if let Some(behind) = counter.and_then(restored::behind_with_fix) {
            return format!("No host has claimed the run: {behind}, then request the run again.\n");
        }
        let cause = match counter.and_then(|counter| counter.held_until) {
            Some(until) => format!("The database was repaired, and no jobs start before {}.", when::people(until)),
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

    fn show(&self, opened: &Opened, followed: &[Followed], deadline: Option<Duration>) -> Result<(), Failure> {
        if self.manner.json {
            print_json(&followed.iter().filter_map(Followed::object).collect::<Vec<_>>())?;
        }
        if self.manner.wait {
            for one in followed.iter().filter(|_| !self.manner.json) {
                print(&one.output())?;
            }
            return followed.iter().try_for_each(Followed::judge);
        }
        if !self.manner.json && followed.iter().any(|one| one.row().is_none()) {
            // The request is already recorded, so a failure to find the cause must not fail the command.
            let counter = opened.ask(async |store| store.counter().await).ok();
            print(&self.untaken(counter.as_ref(), deadline))?;
        }
        let never_runs = |one: &&Followed| one.row().is_some_and(|row| is_not_run(row.state));
        followed.iter().filter(never_runs).try_for_each(Followed::judge)
    }
}

/// `NAME=VALUE`; whether the job takes it is judged with its definition.
pub(super) fn parameter(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn is_not_run(state: RunState) -> bool {
    matches!(state, RunState::Skipped | RunState::Missed)
}
