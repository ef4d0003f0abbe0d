//! Matches daemons with the jobs that they registered, and finds the jobs that no live host can run.
//!
//! A daemon registers its outlines after its first heartbeat. Until then, its jobs are known if another daemon has the same
//! schedule digest. Otherwise it is assumed to run any job, so that a start causes no false alarm.

use std::collections::HashSet;

use super::cluster::{are_all_drained, takes_runs};
use super::{HealthInputs, Kind, Problem, argument};
use crate::fleet::HostRow;
use crate::job::outline::{HostJobs, JobOutline, JobOutlines};
use crate::job::{ExpectedDuration, JobName, RunOn};
use crate::operator::ClusterStatus;
use crate::store::RunRow;

/// Returns those of the `former` jobs, which no known daemon has, that a stopped host still had, with the last such host.
/// The others were removed: their hosts restarted without them, or were forgotten. A job that runs on every host has
/// nothing to do on a host that is stopped.
pub(super) fn jobs_of_stopped_hosts(
    former: &[JobName],
    host_jobs: &[HostJobs],
    known: &[HostRow],
) -> Vec<(JobName, HostJobs)> {
    let is_stopped = |host: &&HostJobs| known.iter().all(|daemon| daemon.name != host.host);
    let stopped: Vec<_> = host_jobs.iter().filter(is_stopped).collect();
    let last_host = |job: &JobName| {
        let definitions = stopped.iter().filter_map(|host| Some((*host, host.jobs.get(job.as_str())?)));
        let (host, outline) = definitions.max_by_key(|(host, _)| host.seen_at)?;
        let is_expected = !host.is_forgotten && !outline.disabled && outline.placement.run_on == RunOn::One;
        is_expected.then(|| (job.clone(), host.clone()))
    };
    former.iter().filter_map(last_host).collect()
}

/// Returns the jobs that a known daemon lacks only because it has an invalid file.
pub(super) fn jobs_not_loaded<'a>(host_jobs: &'a [HostJobs], known: &[HostRow]) -> HashSet<&'a str> {
    let amended = host_jobs.iter().filter(|it| it.is_amended() && known.iter().any(|daemon| daemon.name == it.host));
    amended.flat_map(|it| it.jobs.iter()).filter(|(_, job)| job.not_loaded).map(|(name, _)| name.as_str()).collect()
}

struct Daemon<'a> {
    row: &'a HostRow,
    /// Why it starts no runs, if it does not.
    obstacle: Option<&'static str>,
    jobs: Option<&'a JobOutlines>,
}

impl Daemon<'_> {
    fn is_eligible(&self, job: &str) -> bool {
        let outline = self.jobs.and_then(|jobs| jobs.get(job));
        outline.is_some_and(|job| !job.disabled && job.placement.admits(&self.row.name, &self.row.labels))
    }

    fn has_loaded(&self, job: &str) -> bool {
        self.jobs.and_then(|jobs| jobs.get(job)).is_some_and(|job| !job.not_loaded)
    }
}

/// The live daemons, then the dead ones, each with its jobs.
pub(super) struct Definitions<'a> {
    daemons: Vec<Daemon<'a>>,
    inputs: &'a HealthInputs,
    /// Whether no host at all starts runs, which is a single, critical problem.
    is_halted: bool,
}

impl<'a> Definitions<'a> {
    pub(super) fn new(status: &'a ClusterStatus, inputs: &'a HealthInputs) -> Self {
        let jobs = |row| HostJobs::of_daemon(&inputs.host_jobs, row).map(|record| &*record.jobs);
        let daemon = |row: &'a HostRow, obstacle| Daemon { row, obstacle, jobs: jobs(row) };
        let live = status.hosts.live.iter().map(|row| match takes_runs(status, row) {
            true => daemon(row, None),
            false => daemon(row, Some(if row.draining { "stopping" } else { "drained" })),
        });
        let dead = status.hosts.gone.iter().map(|row| daemon(row, Some("dead")));
        Self {
            daemons: live.chain(dead).collect(),
            inputs,
            is_halted: status.hosts.live.is_empty() || are_all_drained(status),
        }
    }

    fn outlines<'s>(&'s self, job: &'s str) -> impl Iterator<Item = (&'a HostRow, &'a JobOutline)> + 's {
        self.daemons.iter().filter_map(move |daemon| Some((daemon.row, daemon.jobs?.get(job)?)))
    }

    /// Whether every known definition of the job is disabled.
    pub(super) fn is_disabled(&self, job: &str) -> bool {
        self.outlines(job).next().is_some() && self.outlines(job).all(|(_, outline)| outline.disabled)
    }

    /// Returns the job as the run's host defines it, or else as another host does.
    fn outline_of(&self, run: &RunRow) -> Option<&JobOutline> {
        let own = self.outlines(&run.job).find(|(host, _)| run.host.as_deref() == Some(host.name.as_str()));
        own.or_else(|| self.outlines(&run.job).next()).map(|(_, outline)| outline)
    }

    pub(super) fn expected_duration(&self, run: &RunRow) -> ExpectedDuration {
        self.outline_of(run).map_or_default(|outline| outline.expect_duration)
    }

    pub(super) fn ignores_background_kill(&self, run: &RunRow) -> bool {
        self.outline_of(run).is_some_and(|outline| outline.ignores_background_kill)
    }

    pub(super) fn jobs_without_host(&self) -> Vec<Problem> {
        let available: Vec<_> = self.daemons.iter().filter(|daemon| daemon.obstacle.is_none()).collect();
        if self.is_halted {
            return Vec::new();
        }
        let may_run = |job: &str| {
            available.iter().any(|daemon| daemon.jobs.is_none() || daemon.is_eligible(job) && daemon.has_loaded(job))
        };
        let stranded = self.inputs.names.iter().map(JobName::as_str).filter(|job| !may_run(job));
        let left_behind = self.inputs.left_behind.iter().map(|(job, HostJobs { host, .. })| {
            no_host(job.as_str(), format!("The last host that had it, {host}, is stopped")).advising(format!(
                "Start its daemon, add the job to another host, or run `cronlatch hosts forget {}` if the job is no \
                 longer needed.",
                argument(host.as_str())
            ))
        });
        stranded.filter_map(|job| self.explain(job)).chain(left_behind).collect()
    }

    /// Returns `None` unless a known daemon has the job enabled.
    fn explain(&self, job: &str) -> Option<Problem> {
        let (_, outline) = self.outlines(job).find(|(_, outline)| !outline.disabled)?;
        let eligible = self.daemons.iter().filter(|daemon| daemon.is_eligible(job));
        if let Some(daemon) = eligible.clone().find(|daemon| !daemon.has_loaded(job)) {
            let cause = format!("Host {} has an invalid file and did not load it", daemon.row.name);
            return Some(no_host(job, cause).advising("Run `cronlatch check` there."));
        }
        let mut eligible: Vec<_> =
            eligible.filter_map(|daemon| Some(format!("{} is {}", daemon.row.name, daemon.obstacle?))).collect();
        for host in self.inputs.absent.iter().filter(|host| outline.placement.admits(&host.name, &host.labels)) {
            let is_lock_service = self.inputs.host_jobs.iter().any(|it| it.host == host.name && it.jobs.is_empty());
            eligible.extend((!is_lock_service).then(|| format!("{} is {}", host.name, host.state())));
        }
        Some(match eligible.as_slice() {
            [] => no_host(job, format!("It requires {}", outline.placement))
                .advising("Start such a host with this job, change the job's `hosts` or `labels`, or disable it."),
            _ => no_host(job, format!("Of its eligible hosts, {}", eligible.join(", "))).advising(
                "Bring one back, or make another host eligible. A drained host needs `cronlatch hosts undrain HOST`.",
            ),
        })
    }
}

fn no_host(job: &str, cause: String) -> Problem {
    let opening = format!("No live host can run job {job}. ");
    Problem::new(Kind::NoHost, format!("no host can run {job}"), opening, cause).of_job(job)
}
