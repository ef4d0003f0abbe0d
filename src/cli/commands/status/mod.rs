//! `cronlatch status`: shows the hosts, the active runs and any problems.

mod check;
mod differences;
mod text;
mod watch;

use std::path::Path;
use std::process::ExitCode;

use chrono::Utc;
use clap::Args;

use self::watch::watch;
use super::daemon::detect_drift;
use crate::cli::{Database, Failure, print, print_json};
use crate::config::Loaded;
use crate::operator::ClusterStatus;
use crate::operator::health::{HealthInputs, LocalFiles};
use crate::operator::status::json;
use crate::operator::status::report::{Report, Viewpoint, state_since};
use crate::operator::time_zones::load_shared_rules;
use crate::store::{Store, StoreError};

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
    /// 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN). With `--json`, print only the problems
    #[arg(long, conflicts_with = "watch")]
    check: bool,
    /// With `--check`, check only this job and the hosts (repeatable)
    #[arg(long = "job", value_name = "JOB", requires = "check")]
    jobs: Vec<String>,
}

impl Status {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        if self.check {
            return Ok(check::run(path, &self.jobs, self.json));
        }
        self.show(path).map(|()| ExitCode::SUCCESS)
    }

    fn show(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let read = async |store: &Store| read_report(store, path, db.config(), &[]).await;
        if self.watch {
            return watch(&db, async |store| read(store).await.map(|report| text::render(&report, Utc::now())));
        }
        let report = db.query_checked(read)?;
        if self.json {
            return print_json(&json::render(&report));
        }
        print(&text::render(&report, Utc::now()))
    }
}

/// Unless `jobs` is empty, leaves out the problems, runs and pauses of other jobs.
async fn read_report(store: &Store, path: &Path, loaded: &Loaded, jobs: &[String]) -> Result<Report, StoreError> {
    load_shared_rules(store).await?;
    let (inputs, status) = HealthInputs::read_with_status(store).await?;
    let files = LocalFiles::Read { problems: count_file_problems(loaded, &status) };
    // This reads the files again, because they can change during `--watch`.
    let drift = loaded.settings.as_ref().and_then(|settings| detect_drift(path, settings, &status.hosts.live));
    let viewpoint = Viewpoint { local_jobs: &loaded.jobs, files, selected_jobs: jobs, sees_commands: true };
    Ok(Report { drift, ..Report::read(store, status, inputs, viewpoint).await? })
}

/// Only a daemon needs jobs, so files without any are no problem on a machine that just monitors the cluster.
fn count_file_problems(loaded: &Loaded, status: &ClusterStatus) -> usize {
    let host = loaded.settings.as_ref().map(|settings| &settings.daemon.host);
    let has_daemon = status.hosts.live.iter().any(|daemon| Some(&daemon.name) == host);
    loaded.problems.iter().filter(|problem| has_daemon || !problem.is_lack_of_jobs()).count()
}
