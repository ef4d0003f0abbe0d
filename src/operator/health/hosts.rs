//! The problems of single hosts: dead, stopped with work undone, sharing a name, or refusing the token file.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};

use super::next_step::CHECK_DAEMON;
use super::{HealthInputs, Kind, Occasion, Problem, argument};
use crate::fleet::{HostName, HostRow};
use crate::job::outline::{HostJobs, JobOutline, JobOutlines};
use crate::operator::{ClusterStatus, timestamp};
use crate::store::members::{AbsentHost, HostExcuse};

/// A message names at most this many jobs.
const MAX_JOBS: usize = 3;

/// `is_excused` tells whether a job is not expected to run.
pub(super) fn problems(
    status: &ClusterStatus,
    inputs: &HealthInputs,
    is_excused: impl Fn(&str) -> bool,
    now: DateTime<Utc>,
) -> Vec<Problem> {
    let live = &status.hosts.live;
    // On a full disk, it is unknown which daemons are running.
    if live.is_empty() && inputs.full_disk.is_some() {
        return Vec::new();
    }
    let is_expected = |host: &HostName| HostExcuse::periods(&inputs.host_excuses, host).containing(now).is_none();
    let gone = status.hosts.gone.iter().filter(|row| is_expected(&row.name));
    let mut problems = Vec::from_iter(gone.map(|row| dead(&row.name, row.seen_at, now)));
    let live_jobs = live_jobs(live, inputs);
    // The web UI reads the inputs less often than the daemons.
    for host in
        inputs.absent.iter().filter(|host| is_expected(&host.name) && live.iter().all(|row| row.name != host.name))
    {
        if host.has_died {
            problems.push(dead(&host.name, host.since, now));
        } else if !live.is_empty() {
            let mut jobs = watched_copies(host, &live_jobs, inputs);
            jobs.retain(|job| !is_excused(job));
            problems.extend((!jobs.is_empty()).then(|| stopped(host, &jobs, now)));
        }
    }
    let duplicates = live.iter().filter(|row| live.iter().any(|other| are_duplicates(row, other)));
    problems.extend(BTreeSet::from_iter(duplicates.map(|row| &row.name)).into_iter().map(duplicate));
    for (host, error) in inputs.token_errors.iter().filter(|(host, _)| live.iter().any(|row| row.name == *host)) {
        let opening = format!("The daemon on {host} refused its token file, and ");
        let cause = "accepts only the previous tokens that are still in it";
        let problem = Problem::new(Kind::TokenFile, format!("{host} refused its token file"), opening, cause);
        problems.push(problem.noting([error.clone()]).of_host(host));
    }
    for (instance, trouble) in &inputs.troubles {
        let Some(row) = live.iter().find(|row| row.instance == *instance) else { continue };
        problems.extend(trouble.claim_error.as_deref().map(|error| failing_claims(&row.name, error)));
        problems.extend(trouble.has_invalid_config.then(|| refused_config(&row.name)));
    }
    problems
}

fn failing_claims(host: &HostName, error: &str) -> Problem {
    let opening = format!("The daemon on {host} cannot start jobs, although the database answers: ");
    Problem::new(Kind::ClaimsFailing, format!("claims fail on {host}"), opening, error)
        .advising("Repair the database, for example by freeing space on its disk; the daemon then resumes.")
        .of_host(host)
}

fn refused_config(host: &HostName) -> Problem {
    let opening = format!("The daemon on {host} has refused its configuration");
    Problem::new(Kind::InvalidConfig, format!("{host} refused its configuration"), opening, "")
        .advising("Read its log or run `cronlatch check` there, and reload once the cause is fixed.")
        .of_host(host)
}

/// Returns each distinct set of jobs that the live daemons have.
pub(super) fn live_jobs<'a>(live: &[HostRow], inputs: &'a HealthInputs) -> Vec<&'a JobOutlines> {
    let records = live.iter().filter_map(|row| HostJobs::of_daemon(&inputs.host_jobs, row));
    BTreeMap::from_iter(records.map(|it| (&it.schedule_digest, &*it.jobs))).into_values().collect()
}

/// Returns the host's every-host jobs that have alerts. The live hosts have the newer definitions, so those decide
/// whether a job is still wanted there.
fn watched_copies<'a>(host: &AbsentHost, live_jobs: &[&JobOutlines], inputs: &'a HealthInputs) -> Vec<&'a str> {
    let belongs = |job: &JobOutline| !job.disabled && job.placement.admits(&host.name, &host.labels);
    let is_watched = |(name, own): &(&String, &JobOutline)| {
        let mut current = live_jobs.iter().filter_map(|jobs| jobs.get(*name)).peekable();
        match current.peek() {
            Some(_) => current.any(|job| job.watched_on_each_host && belongs(job)),
            None => belongs(own),
        }
    };
    let own = inputs.host_jobs.iter().filter(|it| it.host == host.name).flat_map(|it| it.jobs.iter());
    own.filter(|(_, job)| job.watched_on_each_host).filter(is_watched).map(|(name, _)| name.as_str()).collect()
}

/// A crashed predecessor stays live for a while, but has sent no heartbeat since its successor started. After the
/// clock has stepped back, its last heartbeat is in the future.
fn are_duplicates(one: &HostRow, other: &HostRow) -> bool {
    let runs_beside =
        |a: &HostRow, b: &HostRow| !a.draining && a.seen_at > b.started_at && a.seen_at < b.seen_at + b.stale_after;
    one.name == other.name && one.instance != other.instance && runs_beside(one, other) && runs_beside(other, one)
}

fn duplicate(host: &HostName) -> Problem {
    let opening = format!("Several daemons use the host name {host}, so ");
    let cause = "each runs only some of the times of an every-host job";
    Problem::new(Kind::DuplicateHost, format!("several daemons are named {host}"), opening, cause)
        .advising("Stop all but one, or give each its own `[daemon] host`.")
        .of_host(host)
}

fn dead(host: &HostName, seen_at: DateTime<Utc>, now: DateTime<Utc>) -> Problem {
    let opening = format!("The daemon on {host} stopped sending heartbeats. It was ");
    let cause = format!("last seen {}", timestamp::relative(now.min(seen_at), now));
    let name = argument(host.as_str());
    Problem::new(Kind::DeadHost, format!("{host} is dead"), opening, cause)
        .advising(format!("{CHECK_DAEMON} Only if the host is gone for good, run `cronlatch hosts forget {name}`."))
        .of_host(host)
}

fn stopped(AbsentHost { name, since, .. }: &AbsentHost, jobs: &[&str], now: DateTime<Utc>) -> Problem {
    let (named, others) = jobs.split_at(jobs.len().min(MAX_JOBS));
    let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    let opening = format!("The daemon on {name} was stopped {}, so ", timestamp::relative(now.min(*since), now));
    let cause = format!("these jobs do not run there: {}{others}", named.join(", "));
    let advice = format!(
        "Start it, or run `cronlatch hosts forget {}` if the host is gone for good. On hosts that come and go, set \
         `[daemon] ephemeral = true`.",
        argument(name.as_str())
    );
    Problem::new(Kind::StoppedHost, format!("{name} is stopped"), opening, cause)
        .on(Occasion::Stopped(*since))
        .advising(advice)
        .of_host(name)
}
