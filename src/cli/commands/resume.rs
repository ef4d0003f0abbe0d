//! `cronlatch resume`.

use std::path::Path;

use clap::{ArgGroup, Args};

use super::pause::{never_loaded, select_jobs};
use crate::cli::args::ReasonOption;
use crate::cli::{Database, Failure, print, print_notice};
use crate::job::{JobName, JobSelector};
use crate::operator::pause;
use crate::store::Resumed;
use crate::store::activity::Attribution;
use crate::store::pause_windows::PauseWindow;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch resume backup \"report-*\"
  cronlatch resume --window            # End the maintenance window early
  cronlatch resume --planned --window  # Withdraw the planned maintenance windows")]
#[command(group = ArgGroup::new("jobs").required(true).args(["selectors", "all", "window"]))]
pub(super) struct Resume {
    /// Job names, or patterns such as "report-*". These jobs also leave the maintenance window
    #[arg(value_name = "JOB", value_parser = JobSelector::parse)]
    selectors: Vec<JobSelector>,
    /// Resume every job: end the maintenance window and the jobs' own pauses
    #[arg(long)]
    all: bool,
    /// End the maintenance window of `pause --all`, and keep the jobs' own pauses
    #[arg(long)]
    window: bool,
    /// Withdraw the pauses that have not started, instead of ending those in effect
    #[arg(long)]
    planned: bool,
    #[command(flatten)]
    reason: ReasonOption,
}

impl Resume {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let (db, by) = (Database::open(path)?, self.reason.attribution());
        let windows = db.query_checked(async |store| store.pause_windows().await)?;
        // A pattern must find the pause of a job that was removed.
        let with_pause = Vec::from_iter(windows.iter().filter_map(|it| JobName::new(it.job.as_deref()?).ok()));
        let jobs = select_jobs(&db, &self.selectors, &with_pause, path)?;
        let (current, planned): (Vec<_>, Vec<_>) = windows.into_iter().partition(|window| window.has_started);
        let is_selected = |window: &&PauseWindow| match &window.job {
            None => self.all || self.window,
            Some(job) => self.all || jobs.iter().any(|name| name.as_str() == job),
        };
        if self.planned {
            withdraw(&db, &Vec::from_iter(planned.iter().filter(is_selected)), &by)?;
            let mut shared = planned.iter().filter(|window| window.job.is_none() && !jobs.is_empty());
            return shared.try_for_each(|window| print(&pause::describe_window(window)));
        }
        if self.all {
            resume_all(&db, &current, &by)?;
        } else if self.window {
            end_window(&db, &current, &by)?;
        }
        for job in &jobs {
            print(
                &db.query(async |store| pause::resume_job(store, job, &by).await)?.ok_or_else(|| never_loaded(job))?,
            )?;
        }
        if jobs.is_empty() {
            print(&String::from_iter(planned.iter().filter(is_selected).map(pause::describe_window)))?;
        }
        if planned.iter().any(|window| is_selected(&window)) {
            print_notice("to withdraw the planned pauses, repeat the command with `--planned`");
        }
        Ok(())
    }
}

fn withdraw(db: &Database, planned: &[&PauseWindow], by: &Attribution) -> Result<(), Failure> {
    if planned.is_empty() {
        return print("No such pause is planned.\n");
    }
    for window in planned {
        db.query(async |store| store.withdraw_windows(window.job.as_deref(), by).await)?;
        print(&format!("Withdrawn: {}", pause::describe_window(window)))?;
    }
    Ok(())
}

fn resume_all(db: &Database, current: &[PauseWindow], by: &Attribution) -> Result<(), Failure> {
    db.query(async |store| store.apply_due_windows().await)?;
    let paused = db.query(async |store| store.paused_jobs().await)?;
    if paused.is_empty() {
        print("No jobs are paused.\n")?;
    }
    for job in paused.into_iter().filter_map(|paused| JobName::new(paused.job).ok()) {
        let Resumed::Resumed { from, closed } = db.query(async |store| store.resume(&job, by).await)? else {
            continue;
        };
        let own = current.iter().filter(|window| window.job.as_deref() == Some(job.as_str()));
        let lifted = own.map(|own| format!("This lifted the own pause of job {job} {}.\n", pause::terms(own)));
        print(&[pause::resumed(&job, from), lifted.collect(), pause::recorded_as_missed(closed)].concat())?;
    }
    db.query(async |store| pause::end_window(store, by).await)
}

fn end_window(db: &Database, current: &[PauseWindow], by: &Attribution) -> Result<(), Failure> {
    db.query(async |store| pause::end_window(store, by).await)?;
    print(match current.iter().any(|window| window.job.is_none()) {
        true => "Ended the maintenance window. Runs due during it are not made up.\n",
        false => "No maintenance window is in effect.\n",
    })?;
    let kept =
        |own: &PauseWindow| Some(format!("Job {} keeps its own pause {}.\n", own.job.as_ref()?, pause::terms(own)));
    print(&String::from_iter(current.iter().filter_map(kept)))
}
