//! The problems that [`ClusterStatus`] shows by itself: hosts, the database, overdue jobs and differing definitions.

use chrono::{DateTime, Utc};

use super::{Kind, Problem, next_step};
use crate::fleet::HostRow;
use crate::operator::{ClusterStatus, describe_clock_offset, overdue, restored};

pub(super) fn problems(status: &ClusterStatus, full_disk: Option<&str>, now: DateTime<Utc>) -> Vec<Problem> {
    // No heartbeat can be written to a full disk, so it is unknown which daemons are running. One that is
    // alive can still write, as root can to reserved blocks.
    let mut problems = match full_disk.filter(|_| status.hosts.live.is_empty()) {
        Some(cause) => {
            let cause = format!("Nothing can be claimed or recorded: {cause}");
            let problem = Problem::new(Kind::DiskFull, "the database's disk is full", "", cause);
            vec![problem.advising("Free some space; daemons then resume.")]
        }
        None => host_problems(status),
    };
    if let Some(behind) = restored::behind_with_fix(&status.counter) {
        problems.push(Problem::new(Kind::DatabaseBehind, "database is behind", "The database needs repair: ", behind));
    } else if let Some(wait) = restored::describe_repair_wait(&status.counter, now) {
        let problem = Problem::new(Kind::StartsHeld, "starts are held after a restore", "Starts are held: ", wait);
        problems.push(problem.advising("Wait until then."));
    }
    for silence in status.overdue() {
        let name = overdue::subject(silence);
        let problem =
            Problem::new(Kind::Overdue, format!("{name} is overdue"), format!("Job {name} "), overdue::cause(silence));
        let advice = next_step::find_cause(&silence.job);
        problems.push(problem.noting([overdue::last_success(silence)]).advising(advice).of_job(&silence.job));
    }
    for job in status.disagreements.iter().map(|found| &found.job) {
        let opening = format!("The definition of job {job} differs between hosts");
        let problem = Problem::new(Kind::Disagreement, format!("{job} differs between hosts"), opening, "");
        problems.push(problem.advising("Copy the same configuration to every host and reload.").of_job(job));
    }
    problems
}

/// Whether a live daemon starts new runs.
pub(super) fn takes_runs(status: &ClusterStatus, host: &HostRow) -> bool {
    !host.draining && !status.drains.iter().any(|drain| drain.host == host.name)
}

/// Whether daemons with jobs are alive, but none of them starts new runs.
pub(super) fn are_all_drained(status: &ClusterStatus) -> bool {
    status.hosts.with_jobs().next().is_some() && !status.hosts.with_jobs().any(|host| takes_runs(status, host))
}

fn host_problems(status: &ClusterStatus) -> Vec<Problem> {
    let live = &status.hosts.live;
    let mut problems = Vec::new();
    if live.is_empty() {
        let problem =
            Problem::new(Kind::NoDaemon, "no daemon is running", "No daemon is running, so ", "no jobs will run");
        problems.push(problem.advising("Start one with `systemctl start cronlatch`."));
    } else if are_all_drained(status) {
        let opening = "Every live host is drained or stopping, so ";
        let problem = Problem::new(Kind::AllDrained, "every host is drained", opening, "no new runs will start");
        problems.push(problem.advising("To undrain one, run `cronlatch hosts undrain HOST`."));
    }
    for host in live.iter().filter(|host| host.clock_offset_ms.is_some_and(|ms| ms.abs() >= 1_000)) {
        let offset = describe_clock_offset(host.clock_offset_ms);
        let opening = format!("The clock on {} is ", host.name);
        let problem = Problem::new(Kind::ClockSkew, format!("clock skew on {}", host.name), opening, offset);
        problems.push(problem.advising("Check its time synchronization."));
    }
    problems
}
