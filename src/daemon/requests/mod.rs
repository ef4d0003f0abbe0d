//! Polls the database for cancellations, manual triggers and drains, and for whether any run is waiting or stuck.
//!
//! One query returns all of these, so an idle daemon sends no other. `poll_timing` decides when to send it. The poller only
//! passes the results on, because it must stay punctual while other tasks are busy or the daemon is shutting down.

mod poll_timing;

use chrono::SecondsFormat;
use tokio::sync::watch;

use super::context::Context;
use super::database::Database;
use super::jobs::JobRegistry;
use super::membership::Membership;
use super::slots::RunSlots;
use crate::events;
use crate::run::Cancellations;
use crate::store::{HostDrain, OpenCancel, OpenStart};
use crate::trigger::RequestOutcome;
use poll_timing::{RequestListener, needs_attention};

pub(crate) struct RequestPoller<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub membership: &'a Membership,
    pub slots: &'a RunSlots,
    pub cancellations: &'a Cancellations,
}

impl RequestPoller<'_> {
    /// Polls until dropped, and sends the open manual triggers to `manual`. Cancel safe: an unanswered cancellation is
    /// delivered again, which is harmless.
    pub(crate) async fn run(&self, manual: watch::Sender<Vec<OpenStart>>) {
        let Self { ctx, db, membership, .. } = *self;
        let mut listener = RequestListener::new(ctx, db, membership);
        let (mut runs_were_waiting, mut is_idle) = (false, false);
        loop {
            listener.wait(|| is_idle && self.slots.is_idle()).await;
            // An upgrade must not detach a run between a cancellation and its delivery.
            let _work = ctx.handover.begin_work().await;
            let Some(pending) = db.health.observe(listener.poll().await) else {
                is_idle = false;
                continue;
            };
            is_idle = !needs_attention(&pending, ctx.clock.now());
            self.apply_drains(pending.drains);
            manual.send_replace(pending.starts);
            // Once more after the last run has stopped waiting, so that the end of its wait is logged.
            if std::mem::replace(&mut runs_were_waiting, pending.runs_wait) || pending.runs_wait {
                ctx.wakeups.waiting_runs.notify_one();
            }
            if pending.runs_are_stuck {
                ctx.wakeups.stuck_runs.notify_one();
                ctx.wakeups.cleanups.notify_one();
            }
            listener.notify_other_hosts(pending.runs_wait);
            self.cancel_runs(pending.cancels).await;
            // This loop polls each second during an outage, so it is the first to see the end.
            db.health.on_error(db.record_outages().await);
        }
    }

    /// Updates the drained hosts, and logs it if this host has been drained or undrained.
    pub(crate) fn apply_drains(&self, drains: Vec<HostDrain>) {
        let own = drains.iter().find(|drain| drain.host == self.ctx.host.name).cloned();
        match (self.membership.set_drains(drains), own) {
            (None, Some(drain)) => {
                let since = drain.from.to_rfc3339_opts(SecondsFormat::Millis, true);
                events::host_drained(&drain.by, drain.reason.as_deref(), &since, self.slots.in_use());
            }
            (Some(drain), None) => {
                events::host_undrained((self.ctx.clock.now() - drain.from).to_std().unwrap_or_default());
                // Pick up what no other host could run meanwhile.
                self.ctx.wakeups.catch_up.request_all(self.jobs.current().enabled_names());
                self.ctx.wakeups.waiting_runs.notify_one();
            }
            _ => {}
        }
    }

    /// Signals all runs before answering any request, so that a slow answer delays no cancellation.
    async fn cancel_runs(&self, mut requests: Vec<OpenCancel>) {
        // A run that is not registered here is left to the next poll.
        requests.retain(|request| self.cancellations.cancel(request.run, request.asked.clone()));
        requests.iter().for_each(|request| events::run_stop_requested(request.run, &request.asked.describe()));
        for OpenCancel { request, .. } in requests {
            if let Err(error) = self.db.store.answer_request(request, self.ctx.instance, RequestOutcome::Told).await {
                return self.db.health.record_failure(&error);
            }
        }
    }
}
