//! Explains a trigger by the daemons that were not running when it was due.

use super::{Evidence, Finding};
use crate::job::{Job, RunOn};
use crate::operator::downtime::{Beginning, Downtime, Uptime, splay};
use crate::operator::timestamp;

/// Returns a finding for each downtime that concerns the trigger.
pub(super) fn downtime_findings(evidence: &Evidence, job: Option<&Job>, uptime: &Uptime) -> Vec<Finding> {
    let mut targets = recorded_targets(evidence);
    if targets.is_empty() {
        targets.push("");
    }
    targets.extend(unaccounted_hosts(evidence, job));
    let mut downtimes = Vec::new();
    for target in targets.into_iter().filter(|target| evidence.at + splay(job, target) <= evidence.now) {
        let downtime = uptime.downtimes(job, target).at(evidence.at).cloned();
        if !downtimes.contains(&downtime) {
            downtimes.push(downtime);
        }
    }
    downtimes.iter().flatten().map(downtime_finding).collect()
}

fn recorded_targets(evidence: &Evidence) -> Vec<&str> {
    let of_runs = evidence.attempts.iter().map(|attempt| attempt.row.target.as_str());
    of_runs.chain(evidence.ranges.iter().map(|range| range.range.target.as_str())).collect()
}

/// Returns the hosts that have yet to account for a per-host trigger. They record nothing until their daemons return.
pub(super) fn unaccounted_hosts<'a>(evidence: &'a Evidence, job: Option<&Job>) -> Vec<&'a str> {
    let runs_on_every_host = job.is_some_and(|job| job.placement.run_on == RunOn::Every);
    let watermarks = evidence.standing.iter().filter(|_| runs_on_every_host).flat_map(|it| &it.caught_up_through);
    let behind = watermarks.filter(|(_, through)| *through < evidence.at).map(|(target, _)| target.as_str());
    let recorded = recorded_targets(evidence);
    behind.filter(|target| !recorded.contains(target)).collect()
}

/// A `no_daemon` finding always describes the next daemon in `host` and `from`, so a downtime that continues has a kind
/// of its own.
pub(super) fn downtime_finding(downtime: &Downtime) -> Finding {
    let beginning = match &downtime.beginning {
        Beginning::Stop => String::new(),
        Beginning::FirstRecord => " The records begin with this period.".to_owned(),
        Beginning::LastHeartbeat(host) => format!(
            " This period begins with the last heartbeat of the daemon on {host}, which crashed or lost the database."
        ),
    };
    let sentence = format!("No daemon {downtime}.{beginning}");
    let finding = match &downtime.end {
        Some((at, host)) => Finding::new("no_daemon", sentence)
            .with("host", host.as_str())
            .with("from", timestamp::json(*at))
            .with("down_to", timestamp::json(*at)),
        None => Finding::new("daemon_down", sentence),
    };
    finding.with("down_from", timestamp::json(downtime.from))
}

/// Returns a finding if the trigger is older than the records and than every registered daemon.
pub(super) fn unknown_finding(evidence: &Evidence, uptime: &Uptime) -> Option<Finding> {
    let first = evidence.hosts.iter().filter(|host| !host.is_lock_service()).min_by_key(|host| host.started_at)?;
    (first.started_at > evidence.at && !uptime.covers(evidence.at)).then(|| {
        let sentence = format!(
            "It is unknown whether a daemon was running at that time. The oldest registered one (on {}) started later, \
             at {}.",
            first.name,
            timestamp::display(first.started_at)
        );
        Finding::new("no_daemon", sentence)
            .with("host", first.name.as_str())
            .with("from", timestamp::json(first.started_at))
    })
}
