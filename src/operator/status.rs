//! Reads the state of the cluster for `cronlatch status` and the web overview.

pub(crate) mod json;
pub(crate) mod report;

use chrono::TimeDelta;

use super::history::open_runs;
use crate::clock::{counted, human};
use crate::fleet::HostRow;
use crate::store::{Disagreement, HostDrain, OpenStart, PausedJob, RunRow, Silence, Store, StoreError, TokenCounter};

/// The current state of the cluster. Reading it takes a few queries, however many jobs and past runs there are.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    /// The live and dead daemons.
    pub hosts: HostRoster,
    /// Running, then claimed, then waiting runs, each group oldest first.
    pub open: Vec<RunRow>,
    /// Manual triggers that no host has claimed.
    pub asked: Vec<OpenStart>,
    /// Paused jobs.
    pub paused: Vec<PausedJob>,
    /// Drained hosts.
    pub drains: Vec<HostDrain>,
    /// Jobs whose definitions differ between hosts.
    pub disagreements: Vec<Disagreement>,
    /// The state of the fencing token counter.
    pub counter: TokenCounter,
    /// Jobs with `alert_if_no_success`, overdue or not.
    pub silences: Vec<Silence>,
}

impl ClusterStatus {
    /// Reads the status from the database. Cancel safe.
    pub async fn read(store: &Store) -> Result<Self, StoreError> {
        Ok(Self {
            hosts: HostRoster::read(store).await?,
            open: open_runs(store, None).await?,
            asked: store.open_starts().await?,
            paused: store.paused_jobs().await?,
            drains: store.drains().await?,
            disagreements: store.disagreements().await?,
            counter: store.counter().await?,
            silences: store.silences().await?,
        })
    }

    /// Returns the jobs that have not succeeded within `alert_if_no_success`.
    pub fn overdue(&self) -> impl Iterator<Item = &Silence> {
        self.silences.iter().filter(|silence| silence.is_overdue())
    }
}

/// The live and dead daemons.
///
/// A daemon counts as dead if it crashed, hangs or cannot reach the database. A clean shutdown deletes its row. The row
/// of a dead daemon is kept for a day, or for as long as no other daemon is alive.
#[derive(Clone, Debug)]
pub struct HostRoster {
    /// Daemons with a recent heartbeat.
    pub live: Vec<HostRow>,
    /// Dead daemons that have not been replaced by a restart on the same host, sorted by name.
    pub gone: Vec<HostRow>,
}

impl HostRoster {
    /// Reads the roster from the database. Cancel safe.
    pub async fn read(store: &Store) -> Result<Self, StoreError> {
        // Read in this order, so that a daemon that starts in between counts as live.
        let known = store.known_hosts().await?;
        let live = store.hosts().await?;
        Ok(Self { gone: dead_hosts(known, &live), live })
    }

    /// Returns the live daemons other than lock services.
    pub(crate) fn with_jobs(&self) -> impl Iterator<Item = &HostRow> {
        self.live.iter().filter(|host| !host.is_lock_service())
    }

    /// Counts the live daemons, for example `2 hosts, 1 lock service`.
    pub(crate) fn describe_live(&self) -> String {
        let with_jobs = self.with_jobs().count();
        match self.live.len() - with_jobs {
            0 => counted(with_jobs, "host"),
            services => format!("{}, {}", counted(with_jobs, "host"), counted(services, "lock service")),
        }
    }
}

/// Describes a host's clock offset: `ok` below one second, otherwise for example `3s ahead`.
pub fn describe_clock_offset(offset_ms: Option<i64>) -> String {
    match offset_ms {
        None => "unknown".to_owned(),
        Some(ms) if ms.abs() < 1_000 => "ok".to_owned(),
        Some(ms) => {
            let off = human(TimeDelta::milliseconds(ms).abs().to_std().unwrap_or_default());
            format!("{off} {}", if ms > 0 { "ahead" } else { "behind" })
        }
    }
}

fn dead_hosts(known: Vec<HostRow>, live: &[HostRow]) -> Vec<HostRow> {
    let is_live = |row: &HostRow| live.iter().any(|other| other.instance == row.instance);
    let replaces = |other: &HostRow, row: &HostRow| {
        other.name == row.name && other.instance != row.instance && other.started_at >= row.seen_at
    };
    let is_replaced = |row: &HostRow| known.iter().chain(live).any(|other| replaces(other, row));
    let mut dead: Vec<_> = known.iter().filter(|row| !is_live(row) && !is_replaced(row)).cloned().collect();
    dead.sort_by(|a, b| (&a.name, a.seen_at).cmp(&(&b.name, b.seen_at)));
    dead
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use chrono::DateTime;

    use super::*;
    use crate::fleet::{HostName, InstanceId};

    fn row(name: &str, started: i64, seen: i64) -> HostRow {
        let at = |seconds| DateTime::from_timestamp(1_800_000_000 + seconds, 0).expect("in range");
        HostRow {
            instance: InstanceId::generate(),
            name: HostName::new(name).expect("a name"),
            version: "1".to_owned(),
            labels: BTreeSet::new(),
            schedule_digest: String::new(),
            clock_offset_ms: None,
            draining: false,
            started_at: at(started),
            seen_at: at(seen),
            stale_after: std::time::Duration::from_secs(90),
        }
    }

    #[test]
    fn clock_offset_is_ok_skewed_or_unknown() {
        assert_eq!(describe_clock_offset(None), "unknown");
        assert_eq!(describe_clock_offset(Some(-999)), "ok");
        assert_eq!(describe_clock_offset(Some(3_000)), "3s ahead");
        assert_eq!(describe_clock_offset(Some(-90_000)), "1m 30s behind");
    }

    #[test]
    fn a_daemon_that_sent_only_its_first_heartbeat_is_dead() {
        let known = vec![row("a", 5, 5)];
        assert_eq!(dead_hosts(known.clone(), &[]), known);
    }

    #[test]
    fn stale_daemon_is_dead_unless_its_host_restarted() {
        let (healthy, crashed, restarted) = (row("a", 0, 100), row("b", 0, 20), row("b", 30, 100));
        let dead = row("c", 0, 50);
        let twice = [row("d", 0, 10), row("d", 15, 40)];
        // Two concurrent daemons with one name: the live one must not hide the dead one.
        let (duplicate, other) = (row("e", 0, 60), row("e", 5, 100));
        let live = [healthy.clone(), restarted.clone(), other.clone()];
        let known =
            [vec![duplicate.clone(), dead.clone(), crashed, healthy, restarted, other], twice.to_vec()].concat();
        assert_eq!(dead_hosts(known, &live), [dead, twice[1].clone(), duplicate]);
    }
}
