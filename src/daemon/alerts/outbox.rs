//! Serves the notification [outbox](crate::store::outbox): lists the first row of every queue, and starts a task for each
//! whose turn has come.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::task::{Id, JoinSet};
use tokio::time::{Instant, sleep};

use super::AlertTasks;
use crate::alert::{Action, DATABASE_RETRY, Delivery, Gates, Router, lease_for, queue_unqueued};
use crate::daemon::jobs::JobSet;
use crate::job::{AlertEvent, Job};
use crate::store::outbox::QueueHead;
use crate::store::{Store, StoreError};

/// How long an upgrade waits for a try that it may interrupt.
const UPGRADE_GRACE: Duration = Duration::from_secs(2);

/// How often to look for rows that other hosts have queued or left behind.
const POLL_INTERVAL: Duration = Duration::from_secs(4);
/// The same, if no job here has notifications.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(600);
/// The shortest time between two listings, so that a burst of events causes only a few.
const MIN_PAUSE: Duration = Duration::from_millis(20);
const PRUNE_INTERVAL: Duration = Duration::from_secs(600);

/// Has the database queue the outcomes of the jobs that have notifications.
/// A crash can lose an alert between the reload that gives a job its first destination and this call.
pub(crate) async fn subscribe(outbox: &Store, jobs: &JobSet) -> Result<(), StoreError> {
    let needs_successes = |job: &Job| {
        let webhooks = &jobs.settings.webhooks;
        let wants_success = |name| webhooks.get(name).is_some_and(|webhook| webhook.wants(AlertEvent::Success));
        job.expect_duration.is_some() || job.alert_on_output || job.notify.iter().any(wants_success)
    };
    let with_alerts = jobs.jobs().filter(|job| job.has_alerts());
    let entries: Vec<_> = with_alerts
        .filter_map(|job| Some((job.name.as_str(), jobs.digest_of(&job.name)?.as_str(), needs_successes(job))))
        .collect();
    if entries.is_empty() { Ok(()) } else { outbox.subscribe(&entries).await }
}

pub(crate) struct OutboxWorker {
    alerts: Arc<AlertTasks>,
    gates: Arc<Gates>,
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
    pub(crate) fn new(alerts: Arc<AlertTasks>) -> Self {
        Self { alerts, gates: Arc::default(), active: Mutex::default(), incident_seen: Notify::new() }
    }

    pub(crate) fn is_running_commands(&self) -> bool {
        self.gates.is_running_commands()
    }

    /// Serves the outbox until dropped. Cancel safe.
    pub(crate) async fn run(&self) {
        tokio::join!(self.serve(), self.alerts.review_incidents(&self.incident_seen));
    }

    async fn serve(&self) {
        let AlertTasks { db, jobs, notifier, .. } = &*self.alerts;
        let signal = notifier.outbox_signal();
        let (mut active, mut reloads, mut pruned_at) = (self.active.lock().await, jobs.watch(), Instant::now());
        let mut registered = None;
        loop {
            db.health.until_reachable().await;
            let digest = jobs.registered_digest();
            if registered.replace(digest.clone()) != Some(digest) {
                let registered = jobs.registered();
                *signal.subscribed.lock() =
                    registered.jobs().filter(|job| job.has_alerts()).map(|job| job.name.clone()).collect();
            }
            let started_at = Instant::now();
            let next_turn = self.start_due(&mut active).await;
            // A long listing is repeated less often.
            let pause = (started_at.elapsed() * 2).clamp(MIN_PAUSE, Duration::from_secs(1));
            if pruned_at.elapsed() > PRUNE_INTERVAL && self.alerts.membership.is_leader() {
                pruned_at = Instant::now();
                if let Err(error) = db.store.prune_outbox().await {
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
                    self.gates.open_all();
                }
            }
            sleep(pause.saturating_sub(started_at.elapsed())).await;
        }
    }

    /// Handles rows until none is due, for shutdown. What is left stays in the outbox. Cancel safe.
    pub(crate) async fn flush(&self) {
        let AlertTasks { db, jobs, notifier, .. } = &*self.alerts;
        let signal = notifier.outbox_signal();
        if !jobs.current().has_alerts() && signal.last_definitions.lock().is_empty() {
            return;
        }
        let mut active = self.active.lock().await;
        loop {
            if db.health.is_reachable() {
                self.start_due(&mut active).await;
            }
            if active.next_end().await.is_none() {
                return;
            }
        }
    }

    /// Starts a task for each row whose turn has come, and returns the time until the next turn.
    async fn start_due(&self, active: &mut ActiveRows) -> Option<Duration> {
        let AlertTasks { db, notifier, .. } = &*self.alerts;
        db.health.on_error(queue_unqueued(&db.store, notifier.outbox_signal()).await)?;
        let (mut heads, has_incidents) = db.health.on_error(db.store.poll_outbox().await)?;
        if has_incidents {
            self.incident_seen.notify_one();
        }
        heads.retain(|head| !active.by_seq.contains_key(&head.seq));
        let router = db.health.on_error(Router::new(self.alerts.sender(), &self.gates, &heads).await)?;
        // Hosts that work through the same backlog then rarely compete for a row.
        fastrand::shuffle(&mut heads);
        let mut next_turn = None::<Duration>;
        for mut head in heads {
            // A reload may have repaired the destination, so it ends the backoff as soon as no try can be in progress.
            if active.reloaded_at.is_some_and(|at| at.elapsed() < head.since_try) {
                head.due_in = head.due_in.min(lease_for(&head.destination).saturating_sub(head.since_try));
            }
            let (action, wait) = router.plan(&head);
            if wait.is_zero() {
                let seq = head.seq;
                let task = active.tasks.spawn(handle(self.alerts.clone(), self.gates.clone(), head, action));
                active.by_seq.insert(seq, task.id());
            } else {
                next_turn = Some(next_turn.map_or(wait, |next| next.min(wait)));
            }
        }
        next_turn
    }
}

async fn handle(alerts: Arc<AlertTasks>, gates: Arc<Gates>, head: QueueHead, action: Action) {
    let AlertTasks { ctx, db, .. } = &*alerts;
    let Some(_slot) = gates.enter(&head.destination).await else { return };
    let _work = ctx.handover.begin_work().await;
    // A destination that hangs must not prevent upgrades. The next version repeats the try.
    let may_interrupt = matches!(action, Action::Post(..)) || head.tries > 0;
    let upgrade = async {
        ctx.handover.quiescing().await;
        sleep(UPGRADE_GRACE).await;
    };
    let delivery = Delivery { sender: alerts.sender(), gates: &gates };
    tokio::select! {
        result = delivery.try_once(&head, &action) => {
            if db.health.on_error(result).is_none() {
                sleep(DATABASE_RETRY).await;
            }
        }
        () = upgrade, if may_interrupt => {}
    }
}
