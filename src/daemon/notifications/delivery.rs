//! Handles one row of the outbox: turns an outcome into notifications, or tries to deliver a notification.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::orphans::forward;
use super::outcome::{CHECK, ENDS_OVERDUE, parse_outcome};
use super::sink::OutboxSink;
use super::sink::without_output;
use super::turn::{RETRY_PERIOD, Rank, retry_delay, wait_for_turn};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::membership::{Membership, Peer};
use crate::events;
use crate::job::webhook::Webhook;
use crate::job::{AlertEvent, CLUSTER, JobName, TypedJob};
use crate::run::webhook::{DeliveryError, WEBHOOK_TIMEOUT, post_webhook};
use crate::run::{COMMAND_TIMEOUT, MAX_CONCURRENT_DELIVERIES, Notifier, Reported, payload_to_send};
use crate::store::StoreError;
use crate::store::outbox::{Destination, Outbox, QueueHead};

/// A lease exceeds the time limit of its try by this much, to cover the database calls around it.
const LEASE_MARGIN: Duration = Duration::from_secs(10);

/// The delay before a database call is repeated, and how often the result of a try is written.
const DATABASE_RETRY: Duration = Duration::from_secs(1);
const WRITE_TRIES: u32 = 5;

/// Outcomes only need the database, whose connections are shared with claims.
const MAX_CONCURRENT_OUTCOMES: usize = 2;

/// How long an upgrade waits for a try that it may interrupt.
const UPGRADE_GRACE: Duration = Duration::from_secs(2);

/// How long a host that is restarting keeps the notifications that only it can deliver, unless `alert_after` is shorter.
const RESTART_GRACE: Duration = Duration::from_secs(60);

const MAX_ERROR_CHARS: usize = 300;

pub(crate) struct Deliveries {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub notifier: Notifier,
    pub gates: Mutex<HashMap<Destination, Gate>>,
}

/// Limits the load on one destination, so that one that hangs delays only its own notifications.
#[derive(Clone, Debug)]
pub(crate) struct Gate {
    slots: Arc<Semaphore>,
    /// Set by `Retry-After`, which applies to the notifications of all jobs.
    closed_until: Instant,
}

/// What this host does with a row, according to its own configuration files.
pub(super) enum Action {
    Decide(Arc<TypedJob>),
    Log(Arc<TypedJob>),
    Run(Arc<TypedJob>, AlertEvent),
    Post(Arc<Webhook>),
    /// Pass the notification to this stand-in, because no live daemon has its job.
    Forward(Arc<TypedJob>, AlertEvent),
    /// The outcome of a job that no longer has notifications.
    Drop,
    /// The job or the destination is unknown here.
    Abandon,
}

enum Tried {
    Done,
    Blocked,
    Failed(DeliveryError),
}

impl Deliveries {
    /// Returns what to do with a row, and how long to wait first.
    pub(super) fn plan(&self, head: &QueueHead, peers: &[Peer], is_orphan: bool) -> (Action, Duration) {
        let (action, own, target) = (self.action(head), &self.ctx.host, head.target.as_str());
        let ran_on = |name: &str| head.host.as_deref() == Some(name);
        let rank = match &action {
            Action::Abandon => return self.plan_fallback(head, is_orphan),
            Action::Drop => Rank::LastResort,
            _ if ran_on(own.name.as_str()) || target == own.name.as_str() => Rank::First,
            // The command of a per-host job may act on the host that runs it.
            Action::Run(..) if peers.iter().any(|peer| peer.host.name.as_str() == target) => Rank::Never,
            Action::Run(..) if !target.is_empty() && head.host.is_some() => Rank::LastResort,
            // The command and its user may exist only where the job can run.
            Action::Run(job, _) if !own.may_run(job) && peers.iter().any(|peer| peer.host.may_run(job)) => {
                Rank::LastResort
            }
            _ if peers.iter().any(|peer| ran_on(peer.host.name.as_str())) => Rank::AfterItsHost,
            _ => Rank::First,
        };
        (action, self.wait(head, rank))
    }

    fn wait(&self, head: &QueueHead, rank: Rank) -> Duration {
        let closed_for = self.gate(&head.destination).closed_until.saturating_duration_since(Instant::now());
        wait_for_turn(head, rank).max(closed_for)
    }

    /// Plans a row whose job is unknown here, or does not list the destination. A host that has both goes first.
    fn plan_fallback(&self, head: &QueueHead, is_orphan: bool) -> (Action, Duration) {
        let action = self.fallback(head, is_orphan).unwrap_or(Action::Abandon);
        let (min_age, rank) = match action {
            Action::Abandon => (RETRY_PERIOD, Rank::LastResort),
            Action::Forward(..) => (self.jobs.current().settings.alerts.after.min(RESTART_GRACE), Rank::AfterItsHost),
            _ => (Duration::ZERO, Rank::AfterItsHost),
        };
        (action, self.wait(head, rank).max(min_age.saturating_sub(head.age)))
    }

    fn fallback(&self, head: &QueueHead, is_orphan: bool) -> Option<Action> {
        let (jobs, event) = (self.jobs.current(), AlertEvent::parse(&head.event));
        if let Destination::Webhook(name) = &head.destination
            && let Some(webhook) = jobs.settings.webhooks.get(name)
            && (is_orphan || event == Some(AlertEvent::Recovery) || jobs.settings.alerts.notify.contains(name))
        {
            return Some(Action::Post(webhook.clone()));
        }
        let stand_in = jobs.stand_in(&JobName::new(&head.job).ok().filter(|_| is_orphan)?)?;
        match head.destination {
            Destination::Undecided => Some(Action::Decide(stand_in)),
            Destination::Log => Some(Action::Log(stand_in)),
            Destination::Command | Destination::Webhook(_) => Some(Action::Forward(stand_in, event?)),
            Destination::Unknown(_) => None,
        }
    }

    /// Returns the job, or its last definition if it ran here before a reload removed it.
    pub(super) fn definition(&self, name: &JobName) -> Option<Arc<TypedJob>> {
        let removed = || self.notifier.outbox_signal()?.last_definitions.lock().get(name).cloned();
        self.jobs.current().find_typed(name).cloned().or_else(removed)
    }

    fn action(&self, head: &QueueHead) -> Action {
        let jobs = self.jobs.current();
        let post = |name| jobs.settings.webhooks.get(name).cloned().map_or(Action::Abandon, Action::Post);
        if let (CLUSTER, Destination::Webhook(webhook)) = (head.job.as_str(), &head.destination) {
            return post(webhook);
        }
        let Ok(name) = JobName::new(&head.job) else { return Action::Abandon };
        let Some(job) = self.definition(&name) else { return Action::Abandon };
        match (&head.destination, AlertEvent::parse(&head.event)) {
            (Destination::Undecided, _) if job.has_alerts() => Action::Decide(job),
            (Destination::Undecided, _) => Action::Drop,
            (Destination::Log, _) => Action::Log(job),
            (Destination::Command, Some(event)) if job.command_for(event).is_some() => Action::Run(job, event),
            (Destination::Webhook(webhook), _) if job.keys().notify.contains(webhook) => post(webhook),
            _ => Action::Abandon,
        }
    }

    fn gate(&self, destination: &Destination) -> Gate {
        let slots =
            if *destination == Destination::Undecided { MAX_CONCURRENT_OUTCOMES } else { MAX_CONCURRENT_DELIVERIES };
        let new = || Gate { slots: Arc::new(Semaphore::new(slots)), closed_until: Instant::now() };
        self.gates.lock().entry(destination.clone()).or_insert_with(new).clone()
    }

    /// Forgets what receivers asked for with `Retry-After`, because a webhook may now have another URL.
    pub(super) fn open_gates(&self) {
        self.gates.lock().values_mut().for_each(|gate| gate.closed_until = Instant::now());
    }

    pub(super) fn is_running_commands(&self) -> bool {
        self.gate(&Destination::Command).slots.available_permits() < MAX_CONCURRENT_DELIVERIES
    }

    /// Makes one try, unless another host is faster. If the future is dropped, the row is due again after its lease.
    pub(super) async fn handle(self: Arc<Self>, head: QueueHead, action: Action) {
        let outbox = self.db.extensions().outbox();
        let slots = self.gate(&head.destination).slots;
        let _slot = slots.acquire().await;
        if self.gate(&head.destination).closed_until > Instant::now() {
            return;
        }
        let _work = self.ctx.handover.begin_work().await;
        // A destination that hangs must not prevent upgrades. The next version repeats the try.
        let may_interrupt = matches!(action, Action::Post(..)) || head.tries > 0;
        let upgrade = async {
            self.ctx.handover.quiescing().await;
            sleep(UPGRADE_GRACE).await;
        };
        tokio::select! {
            result = self.try_once(outbox, &head, &action) => {
                if self.db.health.on_error(result).is_none() {
                    sleep(DATABASE_RETRY).await;
                }
            }
            () = upgrade, if may_interrupt => {}
        }
    }

    async fn try_once(&self, outbox: &dyn Outbox, head: &QueueHead, action: &Action) -> Result<(), StoreError> {
        let Some(leased) = outbox.lease(head, lease_for(&head.destination)).await? else { return Ok(()) };
        let started_at = Instant::now();
        let error = match self.perform(outbox, head, action, &leased.payload).await? {
            // The row keeps these alerts from being queued again while their cause lasts.
            Tried::Done
                if matches!(AlertEvent::parse(&head.event), Some(AlertEvent::TooLong | AlertEvent::OnStopFailed)) =>
            {
                return write(|| outbox.close(head, None)).await;
            }
            Tried::Done => return write(|| outbox.delete(head)).await,
            Tried::Blocked => return outbox.postpone(head, DATABASE_RETRY, None).await,
            Tried::Failed(error) => error,
        };
        let reason: String = error.message.replace(char::is_control, " ").chars().take(MAX_ERROR_CHARS).collect();
        if let Some(gate) = self.gates.lock().get_mut(&head.destination) {
            gate.closed_until = gate.closed_until.max(Instant::now() + error.retry_after.unwrap_or_default());
        }
        match retry_delay(head.age, head.tries, leased.blocks_others, &error, fastrand::f64()) {
            Some(delay) => {
                // A destination that keeps hanging then occupies a slot for at most half of the time.
                let delay = if head.tries > 0 { delay.max(started_at.elapsed()) } else { delay };
                write(|| outbox.postpone(head, delay, Some(&reason))).await
            }
            // A closed row would keep the next check from being queued.
            None if [CHECK, ENDS_OVERDUE].contains(&leased.payload.as_str()) => write(|| outbox.delete(head)).await,
            None => {
                events::notice_abandoned(&head.job, &head.destination.to_column(), head.tries + 1, &reason);
                write(|| outbox.close(head, Some(&reason))).await
            }
        }
    }

    async fn perform(
        &self,
        outbox: &dyn Outbox,
        head: &QueueHead,
        action: &Action,
        stored: &str,
    ) -> Result<Tried, StoreError> {
        let payload = || {
            let jobs = self.jobs.current();
            let job = match action {
                Action::Run(job, _) => Some(job),
                _ => JobName::new(&head.job).ok().and_then(|name| jobs.find_typed(&name)),
            };
            let payload = payload_to_send(stored, &self.ctx.host.name, &jobs.settings, job.map(Arc::as_ref));
            // An older daemon, or an older definition, may have queued the alert with the output.
            let is_withheld = matches!(action, Action::Post(_)) && job.is_some_and(|job| job.withholds_output());
            if is_withheld { without_output(payload) } else { payload }
        };
        let failed = |error: DeliveryError| {
            events::delivery_failed(&head.job, &error.message);
            Tried::Failed(error)
        };
        Ok(match action {
            Action::Decide(job) => {
                let (jobs, reporter) = (self.jobs.current(), self.notifier.reporter());
                let sink = OutboxSink { outbox, job, webhooks: &jobs.settings.webhooks };
                let reported = match parse_outcome(&job.name, head, stored) {
                    Some(event) => reporter.report_outcome(job, &head.target, &event, &sink).await?,
                    None if stored == ENDS_OVERDUE => reporter.report_end_of_silence(job, &head.target, &sink).await?,
                    None if stored == CHECK => reporter.report_inactivity(job, &head.target, &sink).await?,
                    None => Reported::Done,
                };
                match reported {
                    Reported::Done => Tried::Done,
                    Reported::NotYet => Tried::Blocked,
                }
            }
            Action::Log(job) => {
                let payload = payload();
                let field = |name: &str| payload[name].as_str().unwrap_or_default();
                events::unexpected_duration(&job.name, field("id"), &head.event, field("text"));
                Tried::Done
            }
            Action::Run(job, event) => {
                let Some((key, command)) = job.command_for(*event) else { return Ok(Tried::Blocked) };
                match self.notifier.run_command(job, command, &payload()).await {
                    Ok(()) => {
                        events::notice_sent(&job.name, key);
                        Tried::Done
                    }
                    // A broken `on_recovery` must not hold up `on_failure` for days.
                    Err(error) => failed(DeliveryError {
                        message: format!("`{key}` command: {error}"),
                        retry_after: None,
                        is_refusal: !event.is_problem(),
                    }),
                }
            }
            Action::Post(webhook) => match post_webhook(webhook, &payload()).await {
                Ok(_) => {
                    events::webhook_sent(&head.job, &webhook.name, &head.event);
                    Tried::Done
                }
                Err(error) => {
                    failed(DeliveryError { message: format!("webhook {}: {}", webhook.name, error.message), ..error })
                }
            },
            Action::Forward(job, event) => {
                let jobs = self.jobs.current();
                forward(&OutboxSink { outbox, job, webhooks: &jobs.settings.webhooks }, head, *event, stored).await?;
                Tried::Done
            }
            Action::Drop => Tried::Done,
            Action::Abandon => Tried::Failed("no running daemon has this job and destination".to_owned().into()),
        })
    }
}

pub(super) fn lease_for(destination: &Destination) -> Duration {
    match destination {
        Destination::Undecided | Destination::Log => LEASE_MARGIN,
        Destination::Webhook(_) => WEBHOOK_TIMEOUT + LEASE_MARGIN,
        Destination::Command | Destination::Unknown(_) => COMMAND_TIMEOUT + LEASE_MARGIN,
    }
}

/// Repeats a write through a short outage, because losing it would repeat the delivery.
async fn write<F: Future<Output = Result<(), StoreError>>>(call: impl Fn() -> F) -> Result<(), StoreError> {
    for _ in 1..WRITE_TRIES {
        match call().await {
            Err(error) if error.is_transient() => sleep(DATABASE_RETRY).await,
            result => return result,
        }
    }
    call().await
}
