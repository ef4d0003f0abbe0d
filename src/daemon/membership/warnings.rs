//! Logs cluster problems once each: clock skew, duplicate host names, jobs without a host and differing definitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::peers::Membership;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::jobs::JobSet;
use crate::events;
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::job::{Job, JobName};
use crate::store::{Disagreement, Store};

/// The difference between the host's clock and the database's at which to warn.
const MAX_SKEW_MS: i64 = 1_000;

/// How often differing definitions are compared again while no host's jobs change.
const COMPARE_INTERVAL: Duration = Duration::from_secs(60);

/// Another daemon with this host's name counts as alive after more heartbeats than this.
const HEARTBEATS_TO_CONFIRM: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct FleetWarnings {
    is_skewed: bool,
    /// The other daemons with this host's name: their last heartbeat, and how many have been seen. The row of a crashed
    /// predecessor stays for a while but does not change.
    same_name: BTreeMap<InstanceId, (DateTime<Utc>, u32)>,
    duplicates: usize,
    stranded: BTreeSet<JobName>,
    compared_digests: BTreeMap<InstanceId, String>,
    compared_at: Option<BootInstant>,
    disagreements: BTreeMap<String, String>,
}

impl FleetWarnings {
    pub(super) fn check_clock_skew(&mut self, ctx: &Context) {
        let Some(offset_ms) = ctx.clock.offset().map(|offset| offset.num_milliseconds()) else { return };
        let was_skewed = std::mem::replace(&mut self.is_skewed, offset_ms.abs() >= MAX_SKEW_MS);
        if self.is_skewed && !was_skewed {
            events::clock_skewed(offset_ms);
        }
    }

    pub(super) fn check_duplicate_name(&mut self, ctx: &Context, live: &[HostRow]) {
        let others = live.iter().filter(|host| host.instance != ctx.instance && host.name == ctx.host.name);
        let observe = |host: &HostRow| {
            let (last, heartbeats) = self.same_name.get(&host.instance).copied().unwrap_or((host.seen_at, 0));
            (host.instance, (host.seen_at, heartbeats + u32::from(host.seen_at > last)))
        };
        self.same_name = others.map(observe).collect();
        let duplicates = self.same_name.values().filter(|(_, heartbeats)| *heartbeats > HEARTBEATS_TO_CONFIRM).count();
        if duplicates > std::mem::replace(&mut self.duplicates, duplicates) {
            events::host_duplicated(ctx.host.name.as_str(), 1 + duplicates);
        }
    }

    /// Logs each job that no live host may run, and again when one may.
    pub(super) fn check_placement(&mut self, membership: &Membership, jobs: &JobSet) {
        let (peers, drained) = (membership.eligible_peers(), membership.drained_hosts());
        let is_stranded = |job: &&Arc<Job>| !peers.iter().any(|peer| peer.host.may_run(job));
        let mut stranded = BTreeSet::new();
        for job in jobs.jobs().filter(is_stranded) {
            if !self.stranded.contains(&job.name) {
                events::job_stranded(&job.name, &job.placement.to_string(), &drained);
            }
            stranded.insert(job.name.clone());
        }
        self.stranded.difference(&stranded).filter(|name| jobs.enabled(name).is_some()).for_each(events::job_placed);
        self.stranded = stranded;
    }

    /// Logs each job whose definition differs between hosts, once for each way in which it differs.
    pub(super) async fn check_definitions(&mut self, store: &Store, live: &[HostRow]) {
        let digests: BTreeMap<_, _> = live.iter().map(|host| (host.instance, host.schedule_digest.clone())).collect();
        let differ = digests.values().any(|digest| Some(digest) != digests.values().next());
        let is_recent = self.compared_at.is_some_and(|at| BootInstant::now().since(at) < COMPARE_INTERVAL);
        if differ && is_recent && digests == self.compared_digests {
            return;
        }
        let found = match if differ { store.disagreements().await } else { Ok(Vec::new()) } {
            Ok(found) => found,
            Err(error) => return tracing::debug!("Cannot compare job definitions between hosts: {error}"),
        };
        (self.compared_at, self.compared_digests) = (Some(BootInstant::now()), digests);
        let found: BTreeMap<_, _> = found.iter().map(|found| (found.job.clone(), describe(found))).collect();
        for (job, hosts) in found.iter().filter(|(job, hosts)| self.disagreements.get(*job) != Some(hosts)) {
            events::schedule_disagreement(job, hosts);
        }
        self.disagreements = found;
    }
}

/// For example `web-1, web-2 (0a1b..); web-3 (2c3d..); not defined on web-4`.
fn describe(found: &Disagreement) -> String {
    let names = |hosts: &[HostName]| hosts.iter().map(HostName::as_str).collect::<Vec<_>>().join(", ");
    let versions = found.versions.iter().map(|(digest, hosts)| format!("{} ({digest})", names(hosts)));
    let missing = (!found.missing_on.is_empty()).then(|| format!("not defined on {}", names(&found.missing_on)));
    versions.chain(missing).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::daemon::test_support::{context, host_row};

    #[test]
    fn a_daemon_with_the_same_name_is_a_duplicate_only_while_it_sends_heartbeats() {
        let (ctx, mut warnings) = (context(), FleetWarnings::default());
        let other = host_row(ctx.host.name.as_str(), InstanceId::generate());
        let mut duplicates_after = |heartbeat: Option<i64>| {
            let other = heartbeat.map(|n| HostRow { seen_at: other.seen_at + TimeDelta::seconds(n), ..other.clone() });
            warnings.check_duplicate_name(&ctx, other.as_slice());
            warnings.duplicates
        };
        assert_eq!([Some(0); 9].map(&mut duplicates_after), [0; 9], "a crashed predecessor");
        assert_eq!([1, 2, 3, 4, 5].map(Some).map(&mut duplicates_after), [0, 0, 0, 1, 1]);
        assert_eq!(duplicates_after(None), 0);
    }
}
