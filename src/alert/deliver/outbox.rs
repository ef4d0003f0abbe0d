//! Handles one row of the outbox: turns an outcome into notifications, or tries to deliver a notification.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::orphans::forward;
use super::route::Action;
use super::turn::retry_delay;
use super::webhook::{DeliveryError, WEBHOOK_TIMEOUT, post_webhook};
use super::{COMMAND_TIMEOUT, Gates};
use crate::alert::Sender;
use crate::alert::detect::outcome::{CHECK, ENDS_OVERDUE, parse_outcome};
use crate::alert::detect::report::Reported;
use crate::alert::incident::sink::without_output;
use crate::alert::message::payload_to_send;
use crate::events;
use crate::job::AlertEvent;
use crate::store::StoreError;
use crate::store::outbox::{Destination, QueueHead};

/// A lease exceeds the time limit of its try by this much, to cover the database calls around it.
const LEASE_MARGIN: Duration = Duration::from_secs(10);

/// The delay before a database call is repeated, and how often the result of a try is written.
pub(crate) const DATABASE_RETRY: Duration = Duration::from_secs(1);
const WRITE_TRIES: u32 = 5;

const MAX_ERROR_CHARS: usize = 300;

pub(crate) struct Delivery<'a> {
    pub sender: Sender<'a>,
    pub gates: &'a Gates,
}

enum Tried {
    Done,
    Blocked,
    Failed(DeliveryError),
}

impl Delivery<'_> {
    /// Makes one try, unless another host is faster. If the future is dropped, the row is due again after its lease.
    pub(crate) async fn try_once(&self, head: &QueueHead, action: &Action) -> Result<(), StoreError> {
        let outbox = self.sender.store;
        let Some(leased) = outbox.lease_notification(head, lease_for(&head.destination)).await? else { return Ok(()) };
        let started_at = Instant::now();
        let error = match self.perform(head, action, &leased.payload).await? {
            // The row keeps these alerts from being queued again while their cause lasts.
            Tried::Done
                if matches!(AlertEvent::parse(&head.event), Some(AlertEvent::TooLong | AlertEvent::OnStopFailed)) =>
            {
                return write(|| outbox.close_notification(head, None)).await;
            }
            Tried::Done => return write(|| outbox.delete_notification(head)).await,
            Tried::Blocked => return outbox.postpone_notification(head, DATABASE_RETRY, None).await,
            Tried::Failed(error) => error,
        };
        let reason: String = error.message.replace(char::is_control, " ").chars().take(MAX_ERROR_CHARS).collect();
        self.gates.close(&head.destination, error.retry_after.unwrap_or_default());
        match retry_delay(head.age, head.tries, leased.blocks_others, &error, fastrand::f64()) {
            Some(delay) => {
                // A destination that keeps hanging then occupies a slot for at most half of the time.
                let delay = if head.tries > 0 { delay.max(started_at.elapsed()) } else { delay };
                write(|| outbox.postpone_notification(head, delay, Some(&reason))).await
            }
            // A closed row would keep the next check from being queued.
            None if [CHECK, ENDS_OVERDUE].contains(&leased.payload.as_str()) => {
                write(|| outbox.delete_notification(head)).await
            }
            None => {
                events::notice_abandoned(&head.job, &head.destination.to_column(), head.tries + 1, &reason);
                write(|| outbox.close_notification(head, Some(&reason))).await
            }
        }
    }

    async fn perform(&self, head: &QueueHead, action: &Action, stored: &str) -> Result<Tried, StoreError> {
        let sender = &self.sender;
        let payload = || {
            let job = match action {
                Action::Run(job, _) => Some(job),
                _ => sender.jobs.job(&head.job),
            };
            let payload = payload_to_send(stored, &sender.host.name, sender.settings(), job.map(Arc::as_ref));
            // The alert may have been queued with the output, under an older definition.
            let is_withheld = matches!(action, Action::Post(_)) && job.is_some_and(|job| job.withholds_output());
            if is_withheld { without_output(payload) } else { payload }
        };
        let failed = |error: DeliveryError| {
            events::delivery_failed(&head.job, &error.message);
            Tried::Failed(error)
        };
        Ok(match action {
            Action::Decide(job) => {
                let reporter = sender.notifier.reporter();
                let sink = sender.sink(job);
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
                match sender.notifier.commands.run_command(job, command, &payload()).await {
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
                forward(&sender.sink(job), head, *event, stored).await?;
                Tried::Done
            }
            Action::Drop => Tried::Done,
            Action::Abandon => Tried::Failed("no running daemon has this job and destination".to_owned().into()),
        })
    }
}

pub(crate) fn lease_for(destination: &Destination) -> Duration {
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
