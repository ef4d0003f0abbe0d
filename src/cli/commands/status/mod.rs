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
use crate::operator::health::{self, HealthInputs, LocalFiles, Problem};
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
        let read = async |store: &SharedStore| Report::read(store, path, db.config(), &[]).await;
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

/// What every form of `status` shows.
struct Report {
    status: ClusterStatus,
    inputs: HealthInputs,
    problems: Vec<Problem>,
    tzdata: TzdataReport,
    drift: Option<Drift>,
}

impl Report {
    /// Unless `jobs` is empty, leaves out the problems, runs and pauses of other jobs.
    async fn read(store: &SharedStore, path: &Path, loaded: &Loaded, jobs: &[String]) -> Result<Self, StoreError> {
        let is_selected = |job: &str| jobs.is_empty() || jobs.iter().any(|name| name == job);
        let mut status = ClusterStatus::read(store).await?;
        let mut inputs = HealthInputs::read(store).await?;
        let tzdata = TzdataReport::read(store, &loaded.jobs).await?;
        let local_jobs = loaded.jobs.iter().map(|job| &**job).filter(|job| is_selected(job.name.as_str()));
        let (files, now) = (LocalFiles::Read { problems: count_file_problems(loaded, &status) }, inputs.read_at);
        let local = health::local_problems(files, local_jobs, &inputs, now);
        let mut problems = health::with(health::problems(&status, &inputs, now), local);
        problems.retain(|problem| problem.finding.job.as_deref().is_none_or(is_selected));
        inputs.names.retain(|job| is_selected(job.as_str()));
        status.open.retain(|run| is_selected(&run.job));
        status.paused.retain(|paused| is_selected(&paused.job));
        // This reads the files again, because they can change during `--watch`.
        let drift = loaded.settings.as_ref().and_then(|settings| detect_drift(path, settings, &status.roll.live));
        Ok(Self { status, inputs, problems, tzdata, drift })
    }
}

/// Only a daemon needs jobs, so files without any are no problem on a machine that just monitors the cluster.
fn count_file_problems(loaded: &Loaded, status: &ClusterStatus) -> usize {
    let host = loaded.settings.as_ref().map(|settings| &settings.daemon.host);
    let has_daemon = status.roll.live.iter().any(|daemon| Some(&daemon.name) == host);
    loaded.problems.iter().filter(|problem| has_daemon || problem.wrong != "No jobs are defined.").count()
}

/// Returns when the run entered its current state.
fn state_since(run: &RunRow) -> DateTime<Utc> {
    run.started_at.or(run.claimed_at).unwrap_or(run.scheduled_at)
}

fn host_names(hosts: &[HostName]) -> Vec<&str> {
    hosts.iter().map(HostName::as_str).collect()
}
