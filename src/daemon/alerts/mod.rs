//! The tasks that drive [`crate::alert`]. They decide only when each of its steps runs.

mod cluster_watch;
mod late_watch;
mod local;
mod outbox;
mod review;
mod watchdog;

use std::sync::Arc;

use super::context::Context;
use super::database::Database;
use super::jobs::JobRegistry;
use super::membership::Membership;
use super::slots::RunSlots;
use crate::alert::{Notifier, Sender};
pub(crate) use late_watch::register_watches;
pub(crate) use local::report_own_health;
pub(crate) use outbox::{OutboxWorker, subscribe};

pub(crate) struct AlertTasks {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub notifier: Notifier,
}

impl AlertTasks {
    /// Looks for the problems that no outcome shows, until dropped. Cancel safe.
    pub(crate) async fn watch(&self, slots: &RunSlots) {
        tokio::join!(self.watch_limits(slots), self.watch_starts(), self.watch_cluster());
    }

    pub(crate) fn sender(&self) -> Sender<'_> {
        let jobs = self.jobs.current();
        Sender {
            store: &self.db.store,
            notifier: &self.notifier,
            clock: &self.ctx.clock,
            host: &self.ctx.host,
            instance: self.ctx.instance,
            peers: self.membership.live(),
            is_leader: self.membership.is_leader(),
            is_responsible: self.membership.acts_for(&jobs.digest),
            has_unrecorded_outage: self.db.health.has_unrecorded_outage(),
            jobs,
        }
    }
}
