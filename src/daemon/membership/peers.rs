//! The cached lists of live daemons and drained hosts. They can be stale; the claim checks drains in the database.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::fleet::{HostName, HostRow};
use crate::job::Job;
use crate::store::HostDrain;
use crate::trigger::host::{Host, Peer};

#[derive(Debug)]
pub(crate) struct Membership {
    ctx: Arc<Context>,
    view: Mutex<View>,
    stranger_seen: Notify,
}

#[derive(Debug, Default)]
struct View {
    live: Vec<Peer>,
    drains: BTreeMap<HostName, HostDrain>,
}

impl Membership {
    pub(crate) fn new(ctx: Arc<Context>) -> Self {
        Self { ctx, view: Mutex::default(), stranger_seen: Notify::new() }
    }

    pub(crate) fn set_live(&self, hosts: &[HostRow]) {
        let peer = |row: &HostRow| {
            let host = Host { name: row.name.clone(), labels: row.labels.clone() };
            Peer {
                instance: row.instance,
                host,
                started_at: row.started_at,
                schedule_digest: row.schedule_digest.clone(),
            }
        };
        let mut view = self.view.lock();
        view.live = hosts.iter().filter(|row| !row.draining).map(peer).collect();
    }

    /// Reads the live daemons. After an error, the list stays as it is. Cancel safe.
    pub(crate) async fn refresh(&self, db: &Database) {
        if let Some(hosts) = db.health.on_error(db.store.hosts().await) {
            self.set_live(&hosts);
        }
    }

    /// Notes that a host has claimed a trigger.
    pub(crate) fn note_claimant(&self, host: &str) {
        if self.view.lock().live.iter().all(|peer| peer.host.name.as_str() != host) {
            self.stranger_seen.notify_one();
        }
    }

    /// Waits until a host that is not in the list has claimed a trigger. Cancel safe.
    pub(crate) async fn until_stranger_is_seen(&self) {
        self.stranger_seen.notified().await;
    }

    /// Replaces the drained hosts, and returns this host's previous drain.
    pub(crate) fn set_drains(&self, drains: Vec<HostDrain>) -> Option<HostDrain> {
        let drains = drains.into_iter().map(|drain| (drain.host.clone(), drain)).collect();
        std::mem::replace(&mut self.view.lock().drains, drains).remove(&self.ctx.host.name)
    }

    /// Returns the daemons that are not shutting down, including those on drained hosts, and always this one.
    pub(crate) fn live(&self) -> Vec<Peer> {
        let Context { instance, host, clock, .. } = &*self.ctx;
        let mut live = self.view.lock().live.clone();
        if !live.iter().any(|peer| peer.instance == *instance) {
            live.push(Peer {
                instance: *instance,
                host: host.clone(),
                started_at: clock.now(),
                schedule_digest: String::new(),
            });
        }
        live
    }

    /// Returns the live daemons on hosts that are not drained, except other daemons that have no jobs. This one may
    /// have loaded its first job since its last heartbeat.
    pub(crate) fn eligible_peers(&self) -> Vec<Peer> {
        let (mut peers, view) = (self.live(), self.view.lock());
        peers.retain(|peer| !view.drains.contains_key(&peer.host.name));
        peers.retain(|peer| !peer.is_lock_service() || peer.instance == self.ctx.instance);
        peers
    }

    /// Whether this is the oldest live daemon, which does the work that only one needs to do. The oldest is chosen because
    /// one that keeps restarting would never get to it. Two daemons can lead for a moment, so that must be harmless.
    ///
    /// Some of that work uses the leader's jobs, so a daemon without any comes last.
    pub(crate) fn is_leader(&self) -> bool {
        let leader = self.live().into_iter().min_by_key(|peer| (peer.is_lock_service(), peer.instance));
        leader.is_some_and(|leader| leader.instance == self.ctx.instance)
    }

    /// Whether this daemon does the recurring work for all that have the jobs with this digest. That is the oldest of
    /// them.
    pub(crate) fn acts_for(&self, digest: &str) -> bool {
        let is_older = |peer: &Peer| peer.schedule_digest == digest && peer.instance < self.ctx.instance;
        !self.live().iter().any(is_older)
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.view.lock().drains.contains_key(&self.ctx.host.name)
    }

    pub(super) fn drained_hosts(&self) -> String {
        self.view.lock().drains.keys().map(HostName::as_str).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn may_take(&self, job: &Job) -> bool {
        self.ctx.host.may_run(job) && !self.is_drained()
    }
}
