//! Checks the cluster's hosts, job definitions, fencing tokens and connection count.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};

use super::finding::{Finding, sentence};
use crate::cli::timestamp;
use crate::clock::counted;
use crate::config::Settings;
use crate::fleet::HostRow;
use crate::operator::{HostRoster, restored};
use crate::store::{DatabaseFacts, Disagreement, HostDrain, Store, StoreError, TokenCounter};

pub(super) async fn findings(
    store: &Store,
    settings: &Settings,
    examined: &DatabaseFacts,
) -> Result<Vec<Finding>, StoreError> {
    let HostRoster { live: hosts, gone } = HostRoster::read(store).await?;
    let mut findings = match store.full_disk().filter(|_| hosts.is_empty()) {
        Some(cause) => {
            vec![Finding::warn("hosts", format!("No heartbeat can be written: {cause}."), "Free some space.")]
        }
        None => vec![check_live_hosts(&hosts), check_dead_hosts(&gone, Utc::now())],
    };
    findings.extend([
        check_host_names(&hosts),
        check_definitions(&store.disagreements().await?),
        check_tokens(&store.counter().await?),
        check_drains(&store.drains().await?, &hosts),
    ]);
    if let DatabaseFacts::Postgres(facts) = examined {
        findings.push(check_connections(hosts.len(), settings.connections(), facts.max_connections));
    }
    Ok(findings)
}

fn check_live_hosts(hosts: &[HostRow]) -> Finding {
    if hosts.is_empty() {
        return Finding::warn("hosts", "No daemon is running.", "Start one with `systemctl start cronlatch`.");
    }
    let name =
        |host: &HostRow| format!("{}{}", host.name, if host.is_lock_service() { " (only a lock service)" } else { "" });
    let names: Vec<_> = hosts.iter().map(name).collect();
    let versions: std::collections::BTreeSet<_> = hosts.iter().map(|host| host.version.as_str()).collect();
    let found = format!("Found {}: {}.", counted(hosts.len(), "live host"), names.join(", "));
    if versions.len() > 1 {
        let versions: Vec<_> = versions.into_iter().collect();
        return Finding::warn(
            "hosts",
            format!("{found} They run different versions: {}.", versions.join(", ")),
            "Upgrade all hosts to the same version.",
        );
    }
    Finding::ok("hosts", found)
}

/// Reports daemons that exited without deregistering. Other hosts recover their runs.
fn check_dead_hosts(gone: &[HostRow], now: DateTime<Utc>) -> Finding {
    if gone.is_empty() {
        return Finding::ok("dead hosts", "No host has stopped unexpectedly.");
    }
    let listed = gone
        .iter()
        .map(|host| format!("{} (last seen {})", host.name, timestamp::relative(host.seen_at.min(now), now)));
    let found = format!("These hosts stopped unexpectedly: {}.", listed.collect::<Vec<_>>().join(", "));
    let remedy = "Restart their daemons, or check their database connections. \
                  If a host is gone for good, run `cronlatch hosts forget HOST`.";
    Finding::warn("dead hosts", found, remedy)
}

/// A crashed daemon stays listed for three heartbeats, so a duplicate name is only a warning.
fn check_host_names(hosts: &[HostRow]) -> Finding {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    hosts.iter().for_each(|host| *counts.entry(host.name.as_str()).or_default() += 1);
    match counts.iter().find(|(_, count)| **count > 1) {
        None => Finding::ok("host names", "No two daemons use the same host name."),
        Some((name, count)) => {
            let found = format!("Host name {name} is used by {count} daemons.");
            let remedy = "Unless one of them has just crashed, set a unique `host` under [daemon] for each.";
            Finding::warn("host names", found, remedy)
        }
    }
}

/// A database that was restored from a backup would issue fencing tokens a second time.
fn check_tokens(counter: &TokenCounter) -> Finding {
    match (restored::behind(counter), restored::describe_repair_wait(counter, Utc::now())) {
        (Some(behind), _) => Finding::fail("tokens", sentence(behind), sentence(restored::REMEDY)),
        (None, Some(held_back)) => Finding::warn("tokens", sentence(held_back), "Wait until then."),
        (None, None) => {
            let found = format!("The latest fencing token is {}, and no daemon has seen a higher one.", counter.last);
            Finding::ok("tokens", found)
        }
    }
}

fn check_definitions(found: &[Disagreement]) -> Finding {
    if found.is_empty() {
        return Finding::ok("schedules", "Job definitions are the same on all hosts.");
    }
    let jobs: Vec<_> = found.iter().map(|found| found.job.as_str()).collect();
    let found = format!("Hosts have different definitions of these jobs: {}.", jobs.join(", "));
    let remedy = "Copy the same configuration to all hosts and reload. `cronlatch status` shows which hosts differ.";
    Finding::warn("schedules", found, remedy)
}

/// Fails if every live host is drained.
fn check_drains(drains: &[HostDrain], hosts: &[HostRow]) -> Finding {
    let is_drained = |host: &HostRow| drains.iter().any(|drain| drain.host == host.name);
    let found: Vec<_> = drains.iter().map(|drain| format!("Host {} was {}.", drain.host, drain.describe())).collect();
    let found = found.join(" ");
    let remedy = "Run `cronlatch hosts undrain HOST` to let a host run jobs again.";
    match drains {
        [] => Finding::ok("drains", "No host is drained."),
        _ if !hosts.is_empty() && hosts.iter().all(is_drained) => {
            Finding::fail("drains", format!("Every live host is drained, so no jobs can run. {found}"), remedy)
        }
        _ => Finding::warn("drains", found, remedy),
    }
}

fn check_connections(hosts: usize, per_host: u32, limit: i64) -> Finding {
    let hosts = hosts.max(1);
    let total = i64::try_from(hosts).unwrap_or(i64::MAX).saturating_mul(i64::from(per_host));
    let hosts = counted(hosts, "host");
    let found =
        format!("Daemons use up to {total} of the server's {limit} connections ({hosts}, {per_host} per host).");
    if total > limit {
        let remedy = "Raise the server's `max_connections`, or use a connection pooler.";
        return Finding::fail("connections", found, remedy);
    }
    if total > limit / 2 {
        return Finding::warn("connections", found, "Check that enough connections remain for other clients.");
    }
    Finding::ok("connections", found)
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn connections_of_all_hosts_count_together() {
        assert_eq!(check_connections(0, 3, 97).status, Status::Ok);
        assert_eq!(check_connections(20, 3, 97).status, Status::Warn);
        assert_eq!(check_connections(40, 3, 97).status, Status::Fail);
    }
}
