//! Decides which hosts of a large fleet scan a job, so that the scans of all jobs do not grow with the number of hosts.
//!
//! A host leaves a job only to hosts that have the same jobs and may run it. Scans that follow an abandoned trigger, an
//! edit or a restore are never left to others. Pure.

use std::collections::BTreeMap;

use chrono::DateTime;

use crate::daemon::membership::Peer;
use crate::fleet::InstanceId;
use crate::job::{Job, RunOn};
use crate::trigger::rank;

/// How many hosts scan each job. One would do, but a host can die or fail its scans and still look alive.
const SCANNERS: usize = 3;

/// The other hosts that may scan in place of this one.
pub(super) struct Colleagues<'a> {
    me: &'a Peer,
    others: Vec<&'a Peer>,
}

impl<'a> Colleagues<'a> {
    /// `peers` are the live daemons on hosts that are not drained. Returns `None` if this daemon is not among them.
    pub(super) fn of(instance: InstanceId, digest: &str, peers: &'a [Peer]) -> Option<Self> {
        let me = peers.iter().find(|peer| peer.instance == instance)?;
        // The daemons that crashed on a host look alive for a while, so only its newest counts.
        let mut others = Vec::from_iter(peers.iter().filter(|peer| peer.host.name != me.host.name));
        others.sort_by_key(|peer| peer.started_at);
        let newest = BTreeMap::from_iter(others.into_iter().map(|peer| (&peer.host.name, peer)));
        Some(Self { me, others: newest.into_values().filter(|peer| peer.schedule_digest == digest).collect() })
    }

    /// Whether enough daemons have started since this one. Their first scans come later, and so cover all that its would.
    pub(super) fn scan_at_startup(&self, job: &Job) -> bool {
        self.started_later(job) >= SCANNERS
    }

    /// Whether a daemon that started later is still alive, some time after [`Self::scan_at_startup`]. The last of them has
    /// scanned the job, or makes this check itself.
    pub(super) fn have_scanned_at_startup(&self, job: &Job) -> bool {
        self.started_later(job) > 0
    }

    /// Whether enough hosts come before this one in the job's own, fixed order.
    pub(super) fn scan_periodically(&self, job: &Job) -> bool {
        let others = Vec::from_iter(self.able_to_scan(job).map(|peer| peer.instance));
        rank(&self.me.host.trigger(job, DateTime::UNIX_EPOCH), self.me.instance, &others) >= SCANNERS
    }

    fn started_later(&self, job: &Job) -> usize {
        self.able_to_scan(job).filter(|peer| peer.started_at > self.me.started_at).count()
    }

    fn able_to_scan(&self, job: &Job) -> impl Iterator<Item = &'a Peer> {
        self.others.iter().copied().filter(|peer| job.placement.run_on == RunOn::One && peer.host.may_run(job))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::daemon::test_support::{at_ms, named_job};
    use crate::fleet::HostName;
    use crate::trigger::host::Host;

    /// Returns daemons that started in this order.
    fn fleet(hosts: impl IntoIterator<Item = impl ToString>) -> Vec<Peer> {
        let peer = |(started, name): (i64, String)| Peer {
            instance: InstanceId::generate(),
            host: Host { name: HostName::new(name).unwrap(), labels: Default::default() },
            started_at: at_ms(started),
            schedule_digest: "same".to_owned(),
        };
        (0..).zip(hosts.into_iter().map(|name| name.to_string())).map(peer).collect()
    }

    fn scanners<'a>(peers: &'a [Peer], job: &Job, others_do: fn(&Colleagues<'a>, &Job) -> bool) -> Vec<&'a str> {
        let scans =
            |peer: &&Peer| !others_do(&Colleagues::of(peer.instance, &peer.schedule_digest, peers).unwrap(), job);
        peers.iter().filter(scans).map(|peer| peer.host.name.as_str()).collect()
    }

    #[test]
    fn of_daemons_that_start_together_only_the_last_three_scan() {
        let job = named_job("job", "* * * * *");
        assert_eq!(scanners(&fleet(0..50), &job, Colleagues::scan_at_startup), ["47", "48", "49"]);
        assert_eq!(scanners(&fleet(0..3), &job, Colleagues::scan_at_startup), ["0", "1", "2"]);
    }

    #[test]
    fn the_last_survivor_scans_if_the_daemons_after_it_have_died() {
        let job = named_job("job", "* * * * *");
        assert_eq!(scanners(&fleet(0..50)[..47], &job, Colleagues::have_scanned_at_startup), ["46"]);
    }

    #[test]
    fn three_hosts_scan_each_job_periodically_and_all_hosts_take_part() {
        let (peers, mut all) = (fleet(0..10), std::collections::BTreeSet::new());
        for number in 0..200 {
            let of_job =
                scanners(&peers, &named_job(&format!("job-{number}"), "* * * * *"), Colleagues::scan_periodically);
            assert_eq!(of_job.len(), 3);
            all.extend(of_job);
        }
        assert_eq!(all.len(), 10);
    }

    #[test]
    fn a_job_is_not_left_to_hosts_that_would_not_scan_it() {
        let (job, mut on_every_host) = (named_job("job", "* * * * *"), named_job("job", "* * * * *"));
        on_every_host.placement.run_on = RunOn::Every;
        let mut with_other_jobs = fleet(0..9);
        with_other_jobs[1..].iter_mut().for_each(|peer| peer.schedule_digest = "other".to_owned());
        let with_crash_loop = fleet(["0", "1", "1", "1", "1", "1", "1", "1", "1"]);
        for others_do in [Colleagues::scan_at_startup, Colleagues::scan_periodically] {
            assert!(scanners(&with_other_jobs, &job, others_do).contains(&"0"));
            assert!(scanners(&with_crash_loop, &job, others_do).contains(&"0"));
            assert_eq!(scanners(&with_other_jobs, &on_every_host, others_do).len(), 9);
        }
    }
}
