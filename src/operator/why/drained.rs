//! Hosts that were drained when the trigger came.

use super::evidence::Evidence;
use super::finding::Finding;
use crate::job::{Job, RunOn};
use crate::operator::when;
use crate::store::HostDrain;

/// One for each drained host that the job admits, as far as that is known. Of a trigger of one host's own, that host
/// alone matters.
pub(super) fn findings(evidence: &Evidence, job: Option<&Job>) -> Vec<Finding> {
    let targets: Vec<&str> = evidence.attempts.iter().map(|attempt| attempt.row.target.as_str()).collect();
    let targets: Vec<&str> =
        targets.into_iter().chain(evidence.ranges.iter().map(|range| range.range.target.as_str())).collect();
    let is_of_fleet = targets.iter().all(|target| target.is_empty());
    // A host whose own trigger has no row yet is none of the targets.
    let of_each = job.is_some_and(|job| job.placement.run_on == RunOn::Every);
    let concerns = |drain: &&HostDrain| {
        let labels = evidence.hosts.iter().find(|host| host.name == drain.host).map(|host| &host.labels);
        let admits = match (job, labels) {
            (Some(job), Some(labels)) => job.placement.admits(&drain.host, labels),
            _ => true,
        };
        admits && (is_of_fleet || of_each || targets.contains(&drain.host.as_str()))
    };
    evidence.drains.iter().filter(concerns).map(finding).collect()
}

fn finding(drain: &HostDrain) -> Finding {
    let (host, since) = (&drain.host, when::people(drain.from));
    let until = drain.to.map(|to| format!(" until {}", when::people(to))).unwrap_or_default();
    Finding::new("drained", format!("Host {host} was not available from {since}{until}: it was {}.", drain.in_words()))
        .with("host", host.as_str())
        .with("drained_by", drain.by.clone())
        .with("drained_reason", drain.reason.clone())
        .with("from", when::json(drain.from))
        .with("to", drain.to.map(when::json))
}
