//! Serves the notification [outbox](crate::store::outbox).
//!
//! Each daemon lists the first row of every queue. `turn.rs` decides when this host may take a row, and `delivery.rs`
//! handles it under a lease. A row leaves its queue only after it was handled, so a crash repeats it but cannot lose it.
//! `watchdog.rs` and `late_watch.rs` queue the alerts that no outcome causes: overdue and late jobs, and long runs.
//! `cluster_watch.rs` queues those about the cluster, except for the ones that `local.rs` sends without the database.
//! `review/` follows up on the incidents that are open.

mod cluster_watch;
mod delivery;
mod incident;
mod lasting;
mod late_watch;
mod local;
mod orphans;
mod outcome;
mod passed;
mod review;
mod sink;
mod turn;
mod watchdog;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::task::{Id, JoinSet};
use tokio::time::{Instant, sleep};

use super::jobs::JobSet;
use crate::job::{AlertEvent, TypedJob};
use crate::store::StoreError;
use crate::store::outbox::Outbox;
pub(crate) use cluster_watch::ClusterWatch;
pub(crate) use delivery::Deliveries;
pub(crate) use late_watch::{LateWatch, register_watches};
pub(crate) use local::LocalAlerts;
pub(crate) use passed::record_passed_times;
pub(super) use sink::OutboxSink;
pub(crate) use watchdog::Watchdog;

/// How often to look for rows that other hosts have queued or left behind.
const POLL_INTERVAL: Duration = Duration::from_secs(4);
/// The same, if no job here has notifications.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(600);
/// The shortest time between two listings, so that a burst of events causes only a few.
const MIN_PAUSE: Duration = Duration::from_millis(20);
const PRUNE_INTERVAL: Duration = Duration::from_secs(600);

/// Has the database queue the outcomes of the jobs that have notifications.
pub(crate) async fn subscribe(outbox: &dyn Outbox, jobs: &JobSet) -> Result<(), StoreError> {
    let needs_successes = |job: &TypedJob| {
        let (keys, webhooks) = (job.keys(), &jobs.settings.webhooks);
        let wants_success = |name| webhooks.get(name).is_some_and(|webhook| webhook.wants(AlertEvent::Success));
        keys.expect_duration.is_some() || keys.alert_on_output || keys.notify.iter().any(wants_success)
    };
    let with_alerts = jobs.typed_jobs().filter(|job| job.has_alerts());
    let entries: Vec<_> = with_alerts
        .filter_map(|job| Some((job.name.as_str(), jobs.digest_of(&job.name)?.as_str(), needs_successes(job))))
        .collect();
    if entries.is_empty() { Ok(()) } else { outbox.subscribe(&entries).await }
}

pub(crate) struct OutboxWorker {
    deliveries: Arc<Deliveries>,
    /// Kept here so that tries in progress continue from [`Self::run`] to [`Self::flush`].
    active: Mutex<ActiveRows>,
    incident_seen: Notify,
}

/// One task for each row that this host is handling or waiting to handle.
#[derive(Default)]
struct ActiveRows {
    tasks: JoinSet<()>,
    by_seq: HashMap<i64, Id>,
    reloaded_at: Option<Instant>,
}

impl ActiveRows {
    /// Waits until a task has ended. Cancel safe.
    async fn next_end(&mut self) -> Option<()> {
        let mut ended = Some(self.tasks.join_next_with_id().await?);
        while let Some(result) = ended {
            // The panic hook has already logged any panic.
            let id = result.map_or_else(|error| error.id(), |(id, ())| id);
            self.by_seq.retain(|_, task| *task != id);
            ended = self.tasks.try_join_next_with_id();
        }
        Some(())
    }
}

impl OutboxWorker {
    pub(crate) fn new(deliveries: Deliveries) -> Self {
        Self { deliveries: Arc::new(deliveries), active: Mutex::default(), incident_seen: Notify::new() }
    }

    pub(crate) fn is_running_commands(&self) -> bool {
        self.deliveries.is_running_commands()
    }

    /// Serves the outbox until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        let review = review::Review { deliveries: &self.deliveries, incident_seen: &self.incident_seen };
        tokio::join!(self.serve(), review.run());
    }

    async fn serve(&self) {
        let Deliveries { db, jobs, notifier, .. } = &*self.deliveries;
        let (outbox, Some(signal)) = (db.extensions().outbox(), notifier.outbox_signal()) else { return };
        let (mut active, mut reloads, mut pruned_at) = (self.active.lock().await, jobs.watch(), Instant::now());
        let mut registered = None;
        loop {
            db.health.until_reachable().await;
            let digest = jobs.registered_digest();
            if registered.replace(digest.clone()) != Some(digest) {
                let registered = jobs.registered();
                *signal.subscribed.lock() =
                    registered.typed_jobs().filter(|job| job.has_alerts()).map(|job| job.name.clone()).collect();
            }
            let started_at = Instant::now();
            let next_turn = self.start_due(outbox, &mut active).await;
            // A long listing is repeated less often.
            let pause = (started_at.elapsed() * 2).clamp(MIN_PAUSE, Duration::from_secs(1));
            if pruned_at.elapsed() > PRUNE_INTERVAL && self.deliveries.membership.is_leader() {
                pruned_at = Instant::now();
                if let Err(error) = outbox.prune_outbox().await {
                    crate::events::pruning_failed(&error.to_string());
                }
            }
            let interval = if jobs.current().has_alerts() { POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
            // The random part lets each host have its share of the retries.
            let delay =
                next_turn.map_or(interval, |turn| turn.min(interval)) + MIN_PAUSE.mul_f64(10.0 * fastrand::f64());
            tokio::select! {
                () = sleep(delay) => {}
                () = signal.wakeup.notified() => {}
                Some(()) = active.next_end() => {}
                Ok(()) = reloads.changed() => {
                    active.reloaded_at = Some(Instant::now());
                    self.deliveries.open_gates();
                }
            }
            sleep(pause.saturating_sub(started_at.elapsed())).await;
        }
    }

    /// Handles rows until none is due, for shutdown. What is left stays in the outbox. Cancel safe.
    pub(crate) async fn flush(&self) {
        let Deliveries { db, jobs, notifier, .. } = &*self.deliveries;
        let (outbox, Some(signal)) = (db.extensions().outbox(), notifier.outbox_signal()) else { return };
        if !jobs.current().has_alerts() && signal.last_definitions.lock().is_empty() {
            return;
        }
        let mut active = self.active.lock().await;
        loop {
            if db.health.is_reachable() {
                self.start_due(outbox, &mut active).await;
            }
            if active.next_end().await.is_none() {
                return;
            }
        }
    }

    /// Starts a task for each row whose turn has come, and returns the time until the next turn.
    async fn start_due(&self, outbox: &dyn Outbox, active: &mut ActiveRows) -> Option<Duration> {
        let Deliveries { db, jobs, notifier, .. } = &*self.deliveries;
        db.health.on_error(outcome::queue_unqueued(outbox, notifier.outbox_signal()?).await)?;
        let (mut heads, has_incidents) = db.health.on_error(outbox.poll_outbox().await)?;
        if has_incidents {
            self.incident_seen.notify_one();
        }
        heads.retain(|head| !active.by_seq.contains_key(&head.seq));
        let names = heads.iter().map(|head| head.job.as_str()).collect();
        let orphans = db.health.on_error(orphans::find_orphans(outbox, &jobs.current(), names).await)?;
        // Hosts that work through the same backlog then rarely compete for a row.
        fastrand::shuffle(&mut heads);
        let (peers, mut next_turn) = (self.deliveries.membership.live(), None::<Duration>);
        for mut head in heads {
            // A reload may have repaired the destination, so it ends the backoff as soon as no try can be in progress.
            if active.reloaded_at.is_some_and(|at| at.elapsed() < head.since_try) {
                head.due_in = head.due_in.min(delivery::lease_for(&head.destination).saturating_sub(head.since_try));
            }
            let (action, wait) = self.deliveries.plan(&head, &peers, orphans.contains(&head.job));
            if wait.is_zero() {
                let seq = head.seq;
                active.by_seq.insert(seq, active.tasks.spawn(self.deliveries.clone().handle(head, action)).id());
            } else {
                next_turn = Some(next_turn.map_or(wait, |next| next.min(wait)));
            }
        }
        next_turn
    }
}
