use std::path::Path;
use std::time::Duration;

use chrono::Utc;
use clap::Args;

use super::names::no_run_or_job;
use super::store::Opened;
use super::{Failure, asked, print};
use crate::job::JobName;
use crate::operator::fate::why;
use crate::operator::history::{Found, find, newest_of, open_runs, run_of};
use crate::operator::reason;
use crate::operator::stopping::cancel_in_words;
use crate::shim::current_user;
use crate::store::{Cancel as Wish, CancelAsked, OpenStart, RunRow, SharedStore, StoreError};
use crate::trigger::RunState;

/// The time between two looks at a run that is stopping.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch cancel backup                            # Cancel a job's current run
  cronlatch cancel a390bfce --reason \"hangs\" --wait  # Cancel one run and wait for it to end")]
pub(super) struct Cancel {
    /// A job name or an ID. A job name cancels its active run, otherwise its waiting run, otherwise its pending
    /// request. An ID can be shortened to at least six hex digits from its start or end
    #[arg(value_name = "RUN")]
    run: String,
    /// Reason for the cancellation, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: Option<String>,
    /// Wait until the run has ended
    #[arg(long)]
    wait: bool,
}

impl Cancel {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let wish = Wish { by: asker(), reason: self.reason.clone() };
        let run = match self.wanted(&opened)? {
            Wanted::Run(run) => *run,
            Wanted::Start(open) => match asked::take_back(&opened, &open, wish.clone())? {
                Some(run) => opened.ask(async |store| run_of(store, run).await)?.ok_or_else(|| gone(&open))?,
                None => {
                    let at = super::when::people(open.made_at);
                    return print(&format!(
                        "Cancelled the request for job {} made at {at}. No host had claimed it.\n",
                        open.job
                    ));
                }
            },
        };
        let asked = opened.ask(async |store| store.request_cancel(run.run, &wish).await)?;
        if self.wait && asked == CancelAsked::Asked {
            let name = format!("{} ({} at {})", run.run, run.job, super::when::people(run.scheduled_at));
            let over = opened.ask(async |store| over(store, &run).await)?;
            let outcome = over.as_ref().map_or_else(|| "it is no longer in the history".to_owned(), in_words);
            return print(&format!("Run {name} has ended: {outcome}.\n"));
        }
        print(&format!("{}\n", cancel_in_words(&run, asked)?))
    }

    fn wanted(&self, opened: &Opened) -> Result<Wanted, Failure> {
        let typed = self.run.as_str();
        let of_job = opened.ask_known(async |store| of_job(store, typed).await)?;
        let is_over = matches!(of_job, OfJob::AllOver);
        let found = match of_job {
            OfJob::Open(found) => found,
            OfJob::AllOver => Found::None,
            OfJob::Unknown => opened.ask(async |store| find(store, typed).await)?,
        };
        if let (Found::None, Some(open)) = (&found, asked::find(opened, typed)?) {
            return Ok(Wanted::Start(Box::new(open)));
        }
        if is_over {
            return Err(Failure::nothing(format!("nothing to cancel: job {typed} has no active or waiting run")));
        }
        let run = found.one(typed, || no_run_or_job(opened, typed))?;
        Ok(Wanted::Run(Box::new(run)))
    }
}

/// What is to be stopped.
enum Wanted {
    Run(Box<RunRow>),
    /// No host has taken it yet.
    Start(Box<OpenStart>),
}

fn gone(open: &OpenStart) -> Failure {
    Failure::nothing(format!("cannot cancel the requested run of job {}: it is no longer in the history", open.job))
}

/// What a word means as the name of a job, which comes first where it may be a part of an id, too.
enum OfJob {
    Open(Found),
    /// It has run, but nothing of it is there to be stopped.
    AllOver,
    /// There is no such job in the history.
    Unknown,
}

/// The runs of a job under way; if there are none, those that wait.
async fn of_job(store: &SharedStore, typed: &str) -> Result<OfJob, StoreError> {
    let Ok(job) = JobName::new(typed) else { return Ok(OfJob::Unknown) };
    let open = open_runs(store, Some(&job)).await?;
    let (waiting, under_way): (Vec<_>, Vec<_>) = open.into_iter().partition(|run| run.state == RunState::Waiting);
    let open = if under_way.is_empty() { waiting } else { under_way };
    if !open.is_empty() {
        return Ok(OfJob::Open(open.into()));
    }
    Ok(if newest_of(store, &job).await?.is_some() { OfJob::AllOver } else { OfJob::Unknown })
}

/// Waits for the end of a run; `None` if it was pruned meanwhile.
async fn over(store: &SharedStore, run: &RunRow) -> Result<Option<RunRow>, StoreError> {
    loop {
        match run_of(store, run.run).await? {
            Some(row) if !row.state.is_final() => tokio::time::sleep(LOOK_AGAIN).await,
            over => return Ok(over),
        }
    }
}

fn in_words(row: &RunRow) -> String {
    match why(row, Utc::now()) {
        // "cancelled by ..." already names the state.
        Some(why) if why.starts_with(row.state.as_str()) => why,
        Some(why) => format!("{} ({why})", row.state),
        None => row.state.to_string(),
    }
}

/// Who asks, and where.
pub(super) fn asker() -> String {
    format!("{}@{}", asking_user(), rustix::system::uname().nodename().to_string_lossy())
}

/// Whoever became root for it, by their own name.
pub(super) fn asking_user() -> String {
    let is_name = |name: &String| !name.is_empty() && !name.chars().any(char::is_control);
    std::env::var("SUDO_USER").ok().filter(is_name).unwrap_or_else(|| current_user().name)
}
