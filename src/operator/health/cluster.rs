//! The problems that [`ClusterStatus`] shows by itself: hosts, the database, overdue jobs and differing definitions.

use chrono::{DateTime, Utc};

use super::{Kind, Problem, next_step};
use crate::fleet::HostRow;
use crate::operator::{ClusterStatus, describe_clock_offset, overdue, restored};

pub(super) fn problems(status: &ClusterStatus, full_disk: Option<&str>, now: DateTime<Utc>) -> Vec<Problem> {
    // No heartbeat can be written to a full disk, so it is unknown which daemons are running. One that is
    // alive can still write, as root can to reserved blocks.
    let mut problems = match full_disk.filter(|_| status.roll.live.is_empty()) {
        Some(cause) => {
            let text = format!("Nothing can be claimed or recorded: {cause}. Free some space; daemons then resume.");
            vec![Problem::new(Kind::DiskFull, "the database's disk is full", text)]
        }
        None => host_problems(status),
    };
    if let Some(behind) = restored::behind_with_fix(&status.counter) {
        let text = format!("The database needs repair: {behind}.");
        problems.push(Problem::new(Kind::DatabaseBehind, "database is behind", text));
    } else if let Some(wait) = restored::describe_repair_wait(&status.counter, now) {
        let text = format!("Starts are held: {wait}. Wait until then.");
        problems.push(Problem::new(Kind::StartsHeld, "starts are held after a restore", text));
    }
    for silence in status.overdue() {
        let short = format!("{} is overdue", overdue::subject(silence));
        let text = format!("{} {}", overdue::sentence(silence), next_step::find_cause(&silence.job));
        problems.push(Problem::new(Kind::Overdue, short, text).of_job(&silence.job));
    }
    for job in status.disagreements.iter().map(|found| &found.job) {
        let text = format!(
            "The definition of job {job} differs between hosts. Copy the same configuration to every host and reload."
        );
        problems.push(Problem::new(Kind::Disagreement, format!("{job} differs between hosts"), text).of_job(job));
    }
    problems
}

/// Whether a live daemon starts new runs.
pub(super) fn takes_runs(status: &ClusterStatus, host: &HostRow) -> bool {
    !host.draining && !status.drains.iter().any(|drain| drain.host == host.name)
}

fn host_problems(status: &ClusterStatus) -> Vec<Problem> {
    let live = &status.roll.live;
    let mut problems = Vec::new();
    if live.is_empty() {
        let text = "No daemon is running, so no jobs will run. Start one with `systemctl start cronlatch`.";
        problems.push(Problem::new(Kind::NoDaemon, "no daemon is running", text));
    } else if !live.iter().any(|host| takes_runs(status, host)) {
        let text = "Every live host is drained or stopping, so no new runs will start. \
                    To undrain one, run `cronlatch hosts undrain HOST`.";
        problems.push(Problem::new(Kind::AllDrained, "every host is drained", text));
    }
    for host in live.iter().filter(|host| host.clock_offset_ms.is_some_and(|ms| ms.abs() >= 1_000)) {
        let offset = describe_clock_offset(host.clock_offset_ms);
        let text = format!("The clock on {} is {offset}. Check its time synchronization.", host.name);
        problems.push(Problem::new(Kind::ClockSkew, format!("clock skew on {}", host.name), text));
    }
    problems
}
