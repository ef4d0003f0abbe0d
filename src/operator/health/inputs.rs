//! Reads the inputs of health whose size depends on the number of jobs.

use chrono::{DateTime, Utc};

use super::chains::read_blocked;
use super::placement::{jobs_not_loaded, jobs_of_stopped_hosts};
use super::starvation::{STREAK, is_displaced};
use crate::fleet::HostName;
use crate::fleet::InstanceId;
use crate::job::JobName;
use crate::job::outline::HostJobs;
use crate::operator::ClusterStatus;
use crate::operator::failure_streaks::FailureStreaks;
use crate::operator::history::chain::Graph;
use crate::operator::history::line::Line;
use crate::operator::history::{Entry, open_runs};
use crate::operator::lateness::{HungRun, LateJob, hung_runs, late_jobs};
use crate::store::cleanups::OwedCleanup;
use crate::store::members::DaemonTrouble;
use crate::store::members::{AbsentHost, HostExcuse};
use crate::store::outbox::{Mute, Undelivered};
use crate::store::pause_windows::PauseWindow;
use crate::store::{Attempt, MissedRow, RunRow, Store, StoreError};
use crate::trigger::RunState;
use crate::trigger::outcome::{Verdict, latest_outcome};

/// What health needs besides [`ClusterStatus`]. Reading it takes a few
/// queries, which return a few rows for each job.
///
/// Runs and ranges are left out for removed jobs, and for the per-host triggers of a host that has no daemon because it
/// was stopped or forgotten. They stay in the database and count again when that host returns.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthInputs {
    /// The database's time.
    pub read_at: DateTime<Utc>,
    /// The current jobs, sorted.
    pub names: Vec<JobName>,
    /// The latest outcome of each job and target among its runs.
    pub outcomes: Vec<RunRow>,
    /// The newest runs since that outcome that were skipped or replaced, newest first.
    pub displaced: Vec<Attempt>,
    /// For each job and target, the missed run or range that is still a problem.
    pub missed: Vec<Line>,
    /// Only adds to the messages, so it is empty unless a caller that shows them sets it.
    pub failure_streaks: FailureStreaks,
    /// The jobs that each host registered last.
    pub host_jobs: Vec<HostJobs>,
    /// The jobs that only a stopped host has, with that host.
    pub left_behind: Vec<(JobName, HostJobs)>,
    /// The hosts that have no daemon, live or dead, and were not forgotten.
    pub absent: Vec<AbsentHost>,
    pub host_excuses: Vec<HostExcuse>,
    /// Why hosts refuse their token files.
    pub token_errors: Vec<(HostName, String)>,
    pub troubles: Vec<(InstanceId, DaemonTrouble)>,
    /// Pairs of a job and one of its upstream jobs.
    pub dependencies: Vec<(String, String)>,
    /// The blocked triggers that are still a problem, one for each job.
    pub blocked: Vec<MissedRow>,
    pub late: Vec<LateJob>,
    pub hung: Vec<HungRun>,
    pub undelivered: Vec<Undelivered>,
    pub mutes: Vec<Mute>,
    pub cleanups: Vec<OwedCleanup>,
    /// The jobs' own pauses and the maintenance windows, in effect or planned.
    pub pause_windows: Vec<PauseWindow>,
    /// A phrase that names the database's disk, if it is full.
    pub full_disk: Option<String>,
}

impl HealthInputs {
    /// Cancel safe.
    pub(crate) async fn read(store: &Store) -> Result<Self, StoreError> {
        let runs = Self::read_runs(store).await?;
        Self::read_without_runs(store).await?.with_runs(store, runs).await
    }

    /// Also reads the status. The runs take as long as everything else together, so they get a connection of their own.
    /// Cancel safe.
    pub(crate) async fn read_with_status(store: &Store) -> Result<(Self, ClusterStatus), StoreError> {
        let others = async { Ok((ClusterStatus::read(store).await?, Self::read_without_runs(store).await?)) };
        let (runs, (status, inputs)) = tokio::try_join!(Self::read_runs(store), others)?;
        Ok((inputs.with_runs(store, runs).await?, status))
    }

    /// Whether a host that is live, dead or stopped has the job enabled.
    pub(super) fn is_enabled_somewhere(&self, job: &str) -> bool {
        self.host_jobs.iter().any(|host| !host.is_forgotten && host.jobs.get(job).is_some_and(|job| !job.disabled))
    }

    async fn read_runs(store: &Store) -> Result<Vec<Attempt>, StoreError> {
        store.latest_runs(STREAK).await
    }

    /// Until [`Self::with_runs`], `missed` has the latest range of each job and target.
    async fn read_without_runs(store: &Store) -> Result<Self, StoreError> {
        let (mut names, mut former) = (store.job_names().await?, store.former_jobs().await?);
        let (host_jobs, read_at) = store.host_jobs().await?;
        let known = store.known_hosts().await?;
        let not_loaded = jobs_not_loaded(&host_jobs, &known);
        former.retain(|name| !not_loaded.contains(name.as_str()));
        let left_behind = jobs_of_stopped_hosts(&former, &host_jobs, &known);
        former.retain(|name| left_behind.binary_search_by(|(job, _)| job.cmp(name)).is_err());
        let is_current = |job: &str| former.binary_search_by(|name| name.as_str().cmp(job)).is_err();
        names.retain(|name| is_current(name.as_str()));
        let ranges = store.latest_missed_ranges().await?.into_iter().filter(|range| is_current(&range.job));
        let missed = ranges.map(|range| Line::from(Entry::Range(range))).collect();
        let absent = store.absent_hosts().await?;
        let graph = Graph::read(store).await?;
        let dependencies = graph.pairs().filter(|(job, _)| is_current(job)).collect();
        let mut blocked = read_blocked(store, &graph, read_at).await?;
        blocked.retain(|line| is_current(&line.job));
        blocked.sort_by(|a, b| a.job.cmp(&b.job));
        blocked.dedup_by(|a, b| a.job == b.job);
        let mut late = late_jobs(store, None).await?;
        late.retain(|late| is_current(&late.subject.job));
        Ok(Self {
            read_at,
            names,
            missed,
            host_jobs,
            left_behind,
            absent,
            host_excuses: store.host_excuses().await?,
            token_errors: store.token_errors().await?,
            troubles: store.troubles().await?,
            dependencies,
            blocked,
            late,
            hung: hung_runs(store, &open_runs(store, None).await?, read_at).await?,
            undelivered: store.undelivered().await?,
            mutes: store.mutes().await?,
            cleanups: store.owed_cleanups().await?,
            pause_windows: store.pause_windows().await?,
            full_disk: store.full_disk(),
            ..Self::default()
        })
    }

    pub(super) async fn with_runs(mut self, store: &Store, mut runs: Vec<Attempt>) -> Result<Self, StoreError> {
        runs.retain(|run| self.has_job(&run.row.job));
        let outcomes: Vec<_>;
        (self.displaced, outcomes) = runs.into_iter().partition(|run| is_displaced(&run.row));
        self.displaced.sort_by_key(|run| std::cmp::Reverse(run.row.scheduled_at));
        let mut lines = Line::read(store, Vec::from_iter(outcomes.into_iter().map(|run| run.row))).await?;
        lines.append(&mut self.missed);
        self.set_outcomes(&lines);
        Ok(self)
    }

    /// Chooses `outcomes` and `missed` from the latest runs and ranges of all jobs.
    pub(super) fn set_outcomes(&mut self, lines: &[Line]) {
        let jobs = Line::group(lines);
        let among_runs = |lines: &Vec<&Line>| {
            let runs = Vec::from_iter(lines.iter().copied().filter(|line| line.run().is_some()));
            latest_outcome(&runs, Line::record)?.run().cloned()
        };
        self.outcomes = jobs.values().filter_map(among_runs).collect();
        self.missed = jobs.values().filter_map(|lines| standing_miss(lines)).cloned().collect();
    }

    pub(crate) fn has_job(&self, job: &str) -> bool {
        self.names.binary_search_by(|name| name.as_str().cmp(job)).is_ok()
    }
}

/// Returns the miss that is the latest outcome. A miss can also be recorded after later triggers have succeeded, as when
/// a run gives up after days of waiting. It then stands until it is repaired or the job succeeds again.
fn standing_miss<'a>(lines: &[&'a Line]) -> Option<&'a Line> {
    let is_miss = |line: &&Line| {
        line.record().verdict == Verdict::Problem && line.run().is_none_or(|run| run.state == RunState::Missed)
    };
    let latest = latest_outcome(lines, Line::record)?;
    if latest.record().verdict == Verdict::Problem {
        return Some(latest).filter(is_miss);
    }
    let clears =
        |line: &Line, miss: &Line| line.counts_for() >= miss.counts_for() && line.ended_at() >= miss.ended_at();
    let is_cleared = |miss: &Line| lines.iter().any(|line| !is_miss(line) && clears(line, miss));
    lines.iter().copied().filter(is_miss).filter(|miss| !is_cleared(miss)).max_by_key(|miss| miss.counts_for())
}
