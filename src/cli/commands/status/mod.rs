//! `cronlatch status`: shows the hosts, the active runs and any problems.

mod check;
mod json;
mod text;
mod watch;

use std::path::Path;
use std::process::ExitCode;

use chrono::{DateTime, Utc};
use clap::Args;

use self::watch::watch;
use super::daemon::detect_drift;
use crate::cli::{Database, Failure, print, print_json};
use crate::config::Loaded;
use crate::fleet::HostName;
use crate::operator::ClusterStatus;
use crate::operator::drift::Drift;
use crate::operator::time_zones::TzdataReport;
use crate::store::{RunRow, SharedStore, StoreError};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch status                       # Hosts, active runs and problems
  cronlatch status --watch               # The same, refreshed continuously
  cronlatch status --check --job backup  # Check one job from a monitoring system")]
pub(super) struct Status {
    /// Print a JSON array instead of tables
    #[arg(long)]
    json: bool,
    /// Refresh every two seconds until Ctrl-C (requires a terminal)
    #[arg(long, conflicts_with = "json")]
    watch: bool,
    /// Act as a monitoring plugin: print a summary line with performance data, list any problems, and exit with 0 (OK),
    /// 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN)
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    check: bool,
    /// With `--check`, check only this job and the hosts (repeatable)
    #[arg(long = "job", value_name = "JOB", requires = "check")]
    jobs: Vec<String>,
}

impl Status {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        if self.check {
            return Ok(check::run(path, &self.jobs));
        }
        self.show(path).map(|()| ExitCode::SUCCESS)
    }

    fn show(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let read = async |store: &SharedStore| -> Result<_, StoreError> {
            let situation = ClusterStatus::read(store).await?;
            let drift = find_drift(path, db.config(), &situation);
            Ok((situation, TzdataReport::read(store, &db.config().jobs).await?, drift))
        };
        if self.watch {
            return watch(&db, async |store| {
                read(store)
                    .await
                    .map(|(situation, tzdata, drift)| text::render(&situation, &tzdata, drift.as_ref(), Utc::now()))
            });
        }
        let (situation, tzdata, drift) = db.query_checked(read)?;
        if self.json {
            return print_json(&json::render(&situation, &tzdata, drift.as_ref()));
        }
        print(&text::render(&situation, &tzdata, drift.as_ref(), Utc::now()))
    }
}

/// Reads the files again, because they can change during `--watch`.
fn find_drift(path: &Path, loaded: &Loaded, status: &ClusterStatus) -> Option<Drift> {
    detect_drift(path, loaded.settings.as_ref()?, &status.roll.live)
}

/// Returns when the run entered its current state.
fn state_since(run: &RunRow) -> DateTime<Utc> {
    run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at)
}

fn host_names(hosts: &[HostName]) -> Vec<&str> {
    hosts.iter().map(HostName::as_str).collect()
}
