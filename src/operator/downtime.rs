//! Finds the periods in which no daemon was running that could have run a trigger.
//!
//! A daemon that crashed counts as running until its last heartbeat. So does one that lost the database and never
//! reached it again. Nothing is concluded about the time before the records begin.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use chrono::{DateTime, TimeDelta, Utc};

use super::timestamp;
use crate::fleet::{HostName, InstanceId};
use crate::job::Job;
use crate::store::daemons::{DaemonRecord, DaemonRecords};
use crate::store::{Store, StoreError};

/// When each daemon ran. The default has no records.
#[derive(Clone, Debug, Default)]
pub(crate) struct Uptime {
    /// Ordered by start.
    lives: Vec<Life>,
    known_since: Option<DateTime<Utc>>,
}

#[derive(Clone, Debug)]
struct Life {
    daemon: DaemonRecord,
    /// `None` while the daemon is running.
    end: Option<(DateTime<Utc>, Beginning)>,
}

impl Life {
    fn includes(&self, at: DateTime<Utc>) -> bool {
        self.daemon.started_at <= at && self.end.as_ref().is_none_or(|end| at <= end.0)
    }
}

/// A period without a daemon. `Display` gives a phrase to follow "no daemon".
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Downtime {
    pub from: DateTime<Utc>,
    pub beginning: Beginning,
    /// The start and the host of the next daemon, unless the period continues.
    pub end: Option<(DateTime<Utc>, HostName)>,
    hosts: Hosts,
}

/// What happened at the start of a [`Downtime`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Beginning {
    Stop,
    LastHeartbeat(HostName),
    FirstRecord,
}

/// The hosts that had no daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Hosts {
    All,
    Eligible,
    Target(String),
}

/// The downtimes that concern the triggers of one job and target.
#[derive(Debug)]
pub(crate) struct Downtimes {
    of_cluster: Vec<Downtime>,
    of_own_hosts: Vec<Downtime>,
    splay: TimeDelta,
}

impl Uptime {
    /// Cancel safe.
    pub(crate) async fn read(store: &Store) -> Result<Self, StoreError> {
        store.daemon_records().await.map(Self::of)
    }

    fn of(DaemonRecords { mut daemons, complete_since, now }: DaemonRecords) -> Self {
        daemons.sort_by_key(|daemon| daemon.started_at);
        let mut first_starts: HashMap<InstanceId, DateTime<Utc>> = HashMap::new();
        let mut starts: BTreeMap<HostName, Vec<DateTime<Utc>>> = BTreeMap::new();
        for daemon in &mut daemons {
            // A daemon that returns after its row was deleted has been running all along.
            daemon.started_at = *first_starts.entry(daemon.instance).or_insert(daemon.started_at);
            starts.entry(daemon.host.clone()).or_default().push(daemon.started_at);
        }
        daemons.sort_by_key(|daemon| daemon.started_at);
        starts.values_mut().for_each(|starts| starts.sort_unstable());
        let life = |daemon: DaemonRecord| Life { end: end_of(&daemon, &starts[&daemon.host], now), daemon };
        Self { lives: daemons.into_iter().map(life).collect(), known_since: complete_since }
    }

    /// Whether the records show if a daemon was running at `at`.
    pub(crate) fn covers(&self, at: DateTime<Utc>) -> bool {
        self.known_since.is_some_and(|since| since <= at) || self.lives.iter().any(|life| life.includes(at))
    }

    /// Returns the hosts that had a daemon at `at` and may run the job's triggers for `target`. Returns `None` if that is
    /// not known, or no such host has ever had one.
    pub(crate) fn eligible_at(&self, job: &Job, target: &str, at: DateTime<Utc>) -> Option<Vec<&HostName>> {
        let eligible = self.lives.iter().filter(|Life { daemon, .. }| {
            ["", daemon.host.as_str()].contains(&target) && is_eligible(daemon, Some(job))
        });
        let is_known = self.covers(at) && eligible.clone().next().is_some();
        is_known.then(|| eligible.filter(|life| life.includes(at)).map(|life| &life.daemon.host).collect())
    }

    /// `target` is the host of a per-host trigger, or else empty. Without `job`, every host with jobs is eligible.
    pub(crate) fn downtimes(&self, job: Option<&Job>, target: &str) -> Downtimes {
        let of_own_hosts = match target {
            "" => self.gaps(&Hosts::Eligible, |daemon| is_eligible(daemon, job)),
            host => self.gaps(&Hosts::Target(host.to_owned()), |daemon| daemon.host.as_str() == host),
        };
        Downtimes { of_cluster: self.gaps(&Hosts::All, |_| true), of_own_hosts, splay: splay(job, target) }
    }

    /// Returns, in order, the periods in which no daemon that `counts` was running.
    fn gaps(&self, hosts: &Hosts, counts: impl Fn(&DaemonRecord) -> bool) -> Vec<Downtime> {
        let mut gaps = Vec::new();
        let Some(known_since) = self.known_since else { return gaps };
        let mut open =
            Downtime { from: known_since, beginning: Beginning::FirstRecord, end: None, hosts: hosts.clone() };
        for Life { daemon, end } in self.lives.iter().filter(|life| counts(&life.daemon)) {
            if daemon.started_at > open.from {
                gaps.push(Downtime { end: Some((daemon.started_at, daemon.host.clone())), ..open.clone() });
            }
            match end {
                None => return gaps,
                Some(end) if end.0 >= open.from => (open.from, open.beginning) = end.clone(),
                Some(_) => {}
            }
        }
        gaps.push(open);
        gaps
    }
}

fn is_eligible(daemon: &DaemonRecord, job: Option<&Job>) -> bool {
    !daemon.is_lock_service && job.is_none_or(|job| job.placement.admits(&daemon.host, &daemon.labels))
}

/// A daemon that stops deletes its own row. The row of one that crashed is deleted when it is stale, or earlier by its
/// successor. `starts` are the sorted start times of the daemons on its host.
fn end_of(daemon: &DaemonRecord, starts: &[DateTime<Utc>], now: DateTime<Utc>) -> Option<(DateTime<Utc>, Beginning)> {
    let listed_until = daemon.removed_at.unwrap_or(now);
    let is_stale = (listed_until - daemon.seen_at).to_std().is_ok_and(|silence| silence >= daemon.stale_after);
    let next_start = starts.get(starts.partition_point(|start| *start <= daemon.seen_at));
    if is_stale || next_start.is_some_and(|start| *start < listed_until) {
        return Some((daemon.seen_at, Beginning::LastHeartbeat(daemon.host.clone())));
    }
    daemon.removed_at.map(|at| (at, Beginning::Stop))
}

/// Returns how long after its scheduled time a trigger for `target` is due.
pub(super) fn splay(job: Option<&Job>, target: &str) -> TimeDelta {
    let delay = job.map(|job| HostName::new(target).map_or(job.start_delay, |host| job.start_delay_on(&host)));
    delay.and_then(|delay| TimeDelta::from_std(delay).ok()).unwrap_or_default()
}

impl Downtimes {
    /// Returns the downtime in which the trigger of `scheduled_at` was due. One that continues has no end, so the caller
    /// must rule out future triggers.
    pub(crate) fn at(&self, scheduled_at: DateTime<Utc>) -> Option<&Downtime> {
        let due = scheduled_at + self.splay;
        [&self.of_cluster, &self.of_own_hosts].into_iter().find_map(|gaps| {
            let latest = gaps[..gaps.partition_point(|gap| gap.from <= due)].last();
            latest.filter(|gap| gap.end.as_ref().is_none_or(|end| due < end.0))
        })
    }
}

impl fmt::Display for Downtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.hosts {
            Hosts::All => f.write_str("was running")?,
            Hosts::Eligible => f.write_str("was running on a host that may run the job")?,
            Hosts::Target(host) => write!(f, "was running on {host}")?,
        }
        let to = self.end.as_ref().map_or_else(|| "now".to_owned(), |end| timestamp::display(end.0));
        write!(f, " from {} to {to}", timestamp::display(self.from))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: i64) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    fn daemon(host: &str, started: i64, seen: i64, removed: Option<i64>) -> DaemonRecord {
        DaemonRecord {
            instance: InstanceId::generate(),
            host: HostName::new(host).unwrap(),
            is_lock_service: false,
            labels: [].into(),
            started_at: at(started),
            seen_at: at(seen),
            stale_after: Duration::from_secs(90),
            removed_at: removed.map(at),
        }
    }

    /// The records are complete from second 100, and it is now second 1,000.
    fn uptime(daemons: &[DaemonRecord]) -> Uptime {
        Uptime::of(DaemonRecords { daemons: daemons.to_vec(), complete_since: Some(at(100)), now: at(1_000) })
    }

    fn gaps(daemons: &[DaemonRecord]) -> Vec<(i64, Option<i64>)> {
        let seconds = |gap: &Downtime| (gap.from.timestamp(), gap.end.as_ref().map(|end| end.0.timestamp()));
        uptime(daemons).downtimes(None, "").of_cluster.iter().map(seconds).collect()
    }

    #[test]
    fn a_downtime_begins_with_the_last_stop_or_the_last_heartbeat() {
        let live = daemon("a", 500, 990, None);
        assert_eq!(gaps(&[daemon("a", 0, 190, Some(200)), live.clone()]), [(200, Some(500))]);
        assert_eq!(gaps(&[daemon("a", 0, 190, Some(400)), live.clone()]), [(190, Some(500))]);
        assert_eq!(gaps(&[daemon("a", 0, 190, None)]), [(190, None)]);
        assert_eq!(gaps(&[daemon("a", 0, 290, Some(300)), daemon("b", 50, 190, Some(200)), live]), [(300, Some(500))]);
    }

    #[test]
    fn a_row_that_a_successor_deletes_is_a_crash() {
        let daemons = [daemon("a", 0, 200, Some(230)), daemon("a", 220, 220, Some(230))];
        assert_eq!(gaps(&daemons), [(200, Some(220)), (230, None)]);
    }

    #[test]
    fn a_daemon_that_returns_after_its_row_was_deleted_was_running() {
        let first = daemon("a", 0, 200, Some(400));
        let second = DaemonRecord { instance: first.instance, ..daemon("a", 500, 990, None) };
        assert_eq!(gaps(&[first, second]), []);
    }

    #[test]
    fn nothing_is_concluded_before_the_records_begin() {
        let daemons = [daemon("a", 0, 20, None), daemon("b", 500, 990, None)];
        assert_eq!(gaps(&daemons), [(100, Some(500))]);
        assert_eq!([10, 50, 100].map(|second| uptime(&daemons).covers(at(second))), [true, false, true]);
        assert_eq!(Uptime::default().downtimes(None, "").at(at(50)), None);
    }

    #[test]
    fn a_per_host_trigger_depends_on_its_own_host() {
        let uptime = uptime(&[daemon("a", 0, 990, None), daemon("b", 0, 190, Some(200))]);
        let phrase = |target| uptime.downtimes(None, target).at(at(300)).map(ToString::to_string);
        assert_eq!((phrase(""), phrase("a")), (None, None));
        assert_eq!(phrase("b").unwrap(), "was running on b from 1970-01-01 00:03:20Z to now");
    }
}
