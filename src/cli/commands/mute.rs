//! `cronlatch mute` and `cronlatch unmute`.

use std::path::Path;

use clap::Args;

use super::pause::{check_duration, select_jobs};
use crate::cli::args::ReasonOption;
use crate::cli::process::requester;
use crate::cli::{Database, Failure, print};
use crate::job::{JobName, JobSelector};
use crate::operator::mute::{mute_job, unmute_job};
use crate::operator::parse_reason;
use crate::operator::pause::end_after;
use crate::store::outbox;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch mute backup --for 2h --reason \"replacing the disk\"
  cronlatch mute \"report-*\" --for 1d")]
pub(super) struct Mute {
    /// Job names, or patterns such as "report-*"
    #[arg(value_name = "JOB", required = true, value_parser = JobSelector::parse)]
    selectors: Vec<JobSelector>,
    /// How long to mute, such as 2h. It replaces an earlier mute
    #[arg(long = "for", id = "for_", value_name = "DURATION", value_parser = check_duration)]
    duration: String,
    /// Reason for the mute, shown in `status` and the web UI
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
}

impl Mute {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let jobs = select_jobs(&db, &self.selectors, &[], path)?;
        let now = db.query_checked(async |store| store.now().await)?;
        let until = end_after(&self.duration, now)
            .map_err(|error| Failure::usage(format!("invalid `--for` value: {error}")))?;
        for job in jobs {
            let mute = outbox::Mute { job: job.to_string(), until, by: requester(), reason: self.reason.clone() };
            print(&db.query(async |store| mute_job(store, &mute).await)?)?;
        }
        Ok(())
    }
}

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch unmute backup
  cronlatch unmute \"report-*\"")]
pub(super) struct Unmute {
    /// Job names, or patterns such as "report-*"
    #[arg(value_name = "JOB", required = true, value_parser = JobSelector::parse)]
    selectors: Vec<JobSelector>,
    #[command(flatten)]
    reason: ReasonOption,
}

impl Unmute {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let mutes = db.query_checked(async |store| store.mutes().await)?;
        // A pattern must find the mute of a job that was removed.
        let muted = Vec::from_iter(mutes.iter().filter_map(|mute| JobName::new(&mute.job).ok()));
        for job in select_jobs(&db, &self.selectors, &muted, path)? {
            print(&db.query(async |store| unmute_job(store, &job, &self.reason.attribution()).await)?)?;
        }
        Ok(())
    }
}
