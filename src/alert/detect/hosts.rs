//! Decides what follows when a daemon sends no heartbeats: an alert or, on an ephemeral host, that it is forgotten.
//!
//! A name that returns after it was forgotten is a new host, which has missed nothing and so catches up on nothing.

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::alert::incident::ClusterProblem;
use crate::alert::message::ClusterAlert;
use crate::clock::human;
use crate::fleet::HostRow;
use crate::operator::health::Kind;
use crate::store::members::{EphemeralHost, HostExcuse};
use crate::store::{Store, StoreError};

pub(super) enum Verdict {
    Wait,
    Down,
    Forget,
}

pub(super) struct DeadHosts {
    pub excuses: Vec<HostExcuse>,
    pub ephemeral: Vec<EphemeralHost>,
    pub alert_after: Duration,
    /// For how long this daemon has had the database. The others may have lacked it before.
    pub watched_for: Duration,
    pub now: DateTime<Utc>,
}

impl DeadHosts {
    pub(super) fn judge(&self, row: &HostRow) -> Verdict {
        let observed = row.seen_at.max(self.now - self.watched_for)..self.now;
        let unexcused = HostExcuse::periods(&self.excuses, &row.name).time_outside(&observed);
        // An ephemeral host has as long to return as a stopped one.
        let (kind, verdict) = match self.ephemeral.iter().find(|host| host.name == row.name) {
            None => (Kind::DeadHost, Verdict::Down),
            Some(host) if host.owes_cleanup => (Kind::StoppedHost, Verdict::Down),
            Some(_) => (Kind::StoppedHost, Verdict::Forget),
        };
        let limit = kind.alert_delay(self.alert_after).unwrap_or_default().max(row.stale_after);
        if unexcused >= limit { verdict } else { Verdict::Wait }
    }
}

pub(crate) fn host_down(row: &HostRow, now: DateTime<Utc>) -> ClusterAlert {
    let silent_for = human((now - row.seen_at).to_std().unwrap_or_default());
    ClusterProblem::Host(row.name.as_str()).begins(&format!("its daemon has sent no heartbeat for {silent_for}"))
}

/// Forgets the ephemeral hosts whose dead daemons were pruned first, as when an `on_stop` was owed for a day.
pub(super) async fn forget_pruned_hosts(store: &Store) -> Result<(), StoreError> {
    for host in store.ephemeral_hosts().await? {
        if host.is_pruned && !host.owes_cleanup {
            store.forget_host(&host.name, None).await?;
        }
    }
    Ok(())
}
