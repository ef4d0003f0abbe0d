//! `cronlatch pause`, and the selection of jobs that it shares with `cronlatch resume`.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::{ArgGroup, Args};

use crate::cli::lookup::unregistered_job;
use crate::cli::process::requester;
use crate::cli::{Database, Failure, print, print_notice, timestamp};
use crate::clock::counted;
use crate::job::{JobName, JobSelector, instant};
use crate::operator::cleanups::describe_cleanup;
use crate::operator::health::{HealthInputs, argument};
use crate::operator::history::open_runs;
use crate::operator::job_lookup::JobLookup;
use crate::operator::pause::{self, Chosen, InvalidTime, Outcome, PauseTimes};
use crate::operator::{self, parse_reason};
use crate::store::PauseRequest;
use crate::trigger::RunState;

/// For more owed runs than this, only the command for their period is printed.
const MAX_LISTED_RUNS: usize = 20;

/// Every daemon polls within this time. The next step of a script may stop the database, and a daemon that does not know
/// of the window would report that.
const ANNOUNCEMENT_TIME: Duration = Duration::from_millis(1_500);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch pause backup --reason \"disk is full\"  # Until `cronlatch resume backup`
  cronlatch pause backup \"report-*\" --for 2h      # Several jobs, for two hours
  cronlatch pause --all --for 2h --wait           # Open a window, and wait until nothing runs
  cronlatch pause --all --from 22:00 --for 2h     # Plan a maintenance window")]
#[command(group = ArgGroup::new("jobs").required(true).args(["selectors", "all"]))]
pub(super) struct Pause {
    /// Job names, or patterns such as "report-*"
    #[arg(value_name = "JOB", value_parser = JobSelector::parse)]
    selectors: Vec<JobSelector>,
    /// Pause all jobs in a maintenance window, including those that are loaded during it. Their own pauses stay in place
    #[arg(long)]
    all: bool,
    /// Reason for the pause, shown in `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
    /// Start the pause at this time. A pause in effect is not changed [default: now]
    #[arg(long, value_name = "TIME", value_parser = check_time)]
    from: Option<String>,
    /// Resume automatically at this time, such as 2026-12-02T08:00:00Z, 08:00 or "tomorrow 08:00". Without an offset,
    /// the `[daemon]` time zone applies [default: stay paused until resumed]
    #[arg(long, value_name = "TIME", value_parser = check_time, conflicts_with = "for_")]
    until: Option<String>,
    /// Resume automatically this long after the start, such as 2h
    #[arg(long = "for", id = "for_", value_name = "DURATION", value_parser = check_duration)]
    duration: Option<String>,
    /// Return only when the runs in progress have ended, including their retries
    #[arg(long, conflicts_with = "from")]
    wait: bool,
}

fn check_time(text: &str) -> Result<String, String> {
    instant::parse(text).map(|_| text.to_owned())
}

pub(super) fn check_duration(text: &str) -> Result<String, String> {
    pause::parse_duration(text).map(|_| text.to_owned())
}

/// The resolved arguments.
struct Plan {
    from: Option<DateTime<Utc>>,
    request: PauseRequest,
    now: DateTime<Utc>,
}

impl Pause {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let jobs = select_jobs(&db, &self.selectors, &[], path)?;
        let plan = self.plan(&db)?;
        let paused = if self.all { plan.pause_all(&db)? } else { plan.pause_each(&db, jobs, &self.selectors)? };
        if let Some(passed) = self.times().passed_start(db.timezone(), plan.now) {
            warn(&format!("{} To start it now, run `{}`.", passed.describe(), self.command_until(passed.until)));
        }
        if self.wait {
            wait_for_runs(&db, &paused, plan.request.until)?;
        }
        Ok(())
    }

    fn times(&self) -> PauseTimes<'_> {
        PauseTimes { from: self.from.as_deref(), until: self.until.as_deref(), duration: self.duration.as_deref() }
    }

    /// Returns the command that pauses the same jobs from now on.
    fn command_until(&self, until: Option<DateTime<Utc>>) -> String {
        let mut words = vec!["cronlatch pause".to_owned()];
        words.extend(self.all.then(|| "--all".to_owned()));
        words.extend(self.selectors.iter().map(|selector| argument(&selector.to_string()).to_string()));
        words.extend(until.map(|until| format!("--until {}", operator::timestamp::argument(until))));
        words.extend(self.reason.as_ref().map(|reason| format!("--reason={}", argument(reason))));
        words.join(" ")
    }

    fn plan(&self, db: &Database) -> Result<Plan, Failure> {
        let now = db.query_checked(async |store| store.now().await)?;
        let (from, until) = self
            .times()
            .resolve(db.timezone(), now)
            .map_err(|InvalidTime { field, error }| Failure::usage(format!("invalid `--{field}` value: {error}")))?;
        Ok(Plan { from, request: PauseRequest { by: requester(), reason: self.reason.clone(), until }, now })
    }
}

fn warn(text: &str) {
    print_notice(&format!("warning: {text}"));
}

fn wait_for_runs(db: &Database, jobs: &[JobName], until: Option<DateTime<Utc>>) -> Result<(), Failure> {
    let jobs = Vec::from_iter(jobs.iter().map(JobName::as_str));
    let announce = |count| print_notice(&format!("waiting for {} to end", counted(count, "run")));
    db.query(async |store| pause::until_idle(store, &jobs, announce).await)?;
    let now = db.query(async |store| store.now().await)?;
    if let Some(until) = until.filter(|until| *until <= now) {
        warn(&format!("The pause ended at {}, so new runs may have started.", timestamp::display(until)));
    }
    let cleanups = db.query(async |store| store.owed_cleanups().await)?;
    for owed in cleanups.iter().filter(|owed| jobs.contains(&owed.cleanup.job.as_str())) {
        warn(&describe_cleanup(owed));
    }
    print("No run from before the pause is in progress.\n")
}

impl Plan {
    /// Returns the jobs.
    fn pause_each(
        &self,
        db: &Database,
        jobs: Vec<JobName>,
        selectors: &[JobSelector],
    ) -> Result<Vec<JobName>, Failure> {
        let names = BTreeSet::from_iter(selectors.iter().map(JobSelector::to_string));
        for job in &jobs {
            self.pause(db, job, if names.contains(job.as_str()) { Chosen::ByName } else { Chosen::ByPattern })?;
        }
        if self.from.is_some() {
            print_notice("`cronlatch resume --planned JOB` withdraws a planned pause");
        }
        let health = db.query(HealthInputs::read)?;
        jobs.iter()
            .filter_map(|job| health.pause_without_job(job.as_str()))
            .for_each(|problem| warn(&problem.message()));
        Ok(jobs)
    }

    fn pause(&self, db: &Database, job: &JobName, chosen: Chosen) -> Result<(), Failure> {
        let hint = format!("you run `cronlatch resume {job}`");
        match db.query(async |store| {
            pause::pause_job(store, job, chosen, self.from, &self.request, self.now, &hint).await
        })? {
            Outcome::Done(text) => print(&(text + &self.owed_runs(db, job)?)),
            Outcome::Over => Err(self.over(&format!("job {job}"))),
            Outcome::Unknown => Err(never_loaded(job)),
        }
    }

    /// Returns the jobs that are paused now, and the removed ones that still have a run.
    fn pause_all(&self, db: &Database) -> Result<Vec<JobName>, Failure> {
        let earlier = db.query(async |store| store.pause_windows().await)?;
        let outcome = db.query(async |store| pause::pause_all(store, self.from, &self.request).await)?;
        let Outcome::Done((window, closed)) = outcome else { return Err(self.over("the jobs")) };
        if window.until.is_some() && !db.config().reloadable.alerts.notify.is_empty() {
            db.sleep(ANNOUNCEMENT_TIME);
        }
        if !window.has_started {
            print(&pause::describe_window(&window))?;
            print_notice("`cronlatch resume --planned --window` withdraws the planned windows");
            return Ok(Vec::new());
        }
        for replaced in earlier.iter().filter(|it| it.has_started && it.job.is_none()) {
            print(&format!("This replaces the maintenance window that was in effect {}.\n", pause::terms(replaced)))?;
        }
        let jobs = db.query(async |store| store.job_names().await)?;
        if jobs.is_empty() {
            print("No host has loaded any jobs. Those that are loaded during the window will be paused.\n")?;
        }
        let windows = db.query(async |store| store.pause_windows().await)?;
        let open = db.query(async |store| open_runs(store, None).await)?;
        let active = open.into_iter().filter(|run| run.state != RunState::Waiting);
        let mut removed = BTreeSet::from_iter(active.filter_map(|run| JobName::new(run.job).ok()));
        removed.retain(|job| !jobs.contains(job));
        let names = Vec::from_iter(jobs.iter().chain(&removed).map(JobName::as_str));
        let in_progress = db.query(async |store| store.in_progress(&names).await)?;
        for job in &jobs {
            let own = windows.iter().filter(|it| it.has_started && it.job.as_deref() == Some(job.as_str()));
            let lines = [
                pause::paused(job, window.from, window.until, self.now, "you run `cronlatch resume --window`"),
                own.map(|own| format!("It also keeps its own pause {}.\n", pause::terms(own))).collect(),
                pause::describe_continuing(job, &in_progress),
                pause::recorded_as_missed(closed.get(job.as_str()).copied().unwrap_or_default()),
                self.owed_runs(db, job)?,
            ];
            print(&lines.concat())?;
        }
        for job in &removed {
            print(&format!("No host has job {job} any more.\n{}", pause::describe_continuing(job, &in_progress)))?;
        }
        if window.until.is_some() {
            print_notice("`cronlatch resume --window` ends the window early and keeps the jobs' own pauses");
        }
        Ok(jobs.into_iter().chain(removed).collect())
    }

    fn owed_runs(&self, db: &Database, job: &JobName) -> Result<String, Failure> {
        let owed = db.query(async |store| store.closed_by_pause(job, self.now).await)?;
        let listed = if owed.len() <= MAX_LISTED_RUNS { pause::owed_runs(&owed) } else { String::new() };
        Ok(listed + &pause::owed_period(job, &owed))
    }

    fn over(&self, subject: &str) -> Failure {
        let now = timestamp::display(self.now);
        Failure::usage(format!(
            "cannot pause {subject}: the end of the pause is in the past (the database time is {now})"
        ))
    }
}

/// Returns the selected jobs after checking every selector, so that a typo cannot leave the work half done. A pattern
/// matches the current jobs and those in `others`.
pub(super) fn select_jobs(
    db: &Database,
    selectors: &[JobSelector],
    others: &[JobName],
    path: &Path,
) -> Result<Vec<JobName>, Failure> {
    let is_registered = |name: &JobName| {
        let local = db.config().job(name);
        db.query_checked(async |store| JobLookup { store, name, local }.registered().await).map(|row| row.is_some())
    };
    let mut selected = Vec::new();
    for selector in selectors {
        if let JobSelector::Name(name) = selector {
            if !is_registered(name)? {
                return Err(unregistered_job(db, name, path));
            }
            selected.push(name.clone());
            continue;
        }
        // A job whose name contains a wildcard selects only itself.
        if let Ok(name) = JobName::new(selector.to_string())
            && is_registered(&name)?
        {
            selected.push(name);
            continue;
        }
        let matches = |name: &&JobName| selector.matches(name.as_str());
        let registered = db.query_checked(async |store| store.job_names().await)?;
        let mut found = BTreeSet::from_iter(registered.iter().chain(others).filter(matches));
        // A reload may be in progress. One wait is enough, because a daemon registers its jobs together.
        let local = db.config().jobs.iter().map(|job| &job.name).filter(matches);
        for name in Vec::from_iter(local.filter(|name| !found.contains(name))) {
            if !is_registered(name)? {
                warn(&format!("{selector} also matches job {name}, but no daemon has loaded that yet"));
                break;
            }
            found.insert(name);
        }
        if found.is_empty() {
            let pattern = selector.to_string();
            return Err(Failure::usage(format!("no job matches {pattern:?}; `cronlatch jobs` lists the jobs")));
        }
        selected.extend(found.into_iter().cloned());
    }
    let mut seen = BTreeSet::new();
    selected.retain(|name| seen.insert(name.clone()));
    Ok(selected)
}

pub(super) fn never_loaded(job: &JobName) -> Failure {
    Failure::usage(format!("no job {:?}: no daemon has ever loaded it", job.as_str()))
}
