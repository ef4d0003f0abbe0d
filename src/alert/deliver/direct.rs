//! Runs notification commands without the outbox, once each.
//!
//! This serves programs that use a [`Notifier`](crate::alert::Notifier) without a daemon, or a store of their own.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::job_queues::QueueWorker;
use super::{CommandRunner, MAX_CONCURRENT_DELIVERIES};
use crate::alert::NotificationEvent;
use crate::alert::detect::report::{AlertSink, Reported, Reporter};
use crate::alert::message::{Alert, payload_to_send};
use crate::config::ReloadableSettings;
use crate::events;
use crate::fleet::HostName;
use crate::job::TypedJob;
use crate::store::{Silence, SilenceAlert, StoreError};
use crate::trigger::Target;

/// How long to wait for the database and for the notifications of other hosts, and how often to try meanwhile.
const WAIT_TIMEOUT: Duration = Duration::from_secs(180);
const RETRY_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) enum Subject {
    Event { target: Target, event: NotificationEvent },
    Overdue { silence: Box<Silence>, due: SilenceAlert },
}

#[derive(Clone, Debug)]
pub(crate) struct DirectWorker {
    host: HostName,
    reporter: Reporter,
    commands: Arc<dyn CommandRunner>,
    slots: Arc<Semaphore>,
}

impl DirectWorker {
    pub(crate) fn new(host: HostName, reporter: Reporter, commands: Arc<dyn CommandRunner>) -> Self {
        Self { host, reporter, commands, slots: Arc::new(Semaphore::new(MAX_CONCURRENT_DELIVERIES)) }
    }
}

impl QueueWorker for DirectWorker {
    type Item = (Arc<TypedJob>, Subject);

    async fn process(&self, (job, subject): Self::Item) {
        let (sink, give_up_at) = (CommandSink { worker: self, job: &job }, Instant::now() + WAIT_TIMEOUT);
        loop {
            let slot = self.slots.acquire().await;
            let result = match &subject {
                Subject::Event { target, event } => self.reporter.report_outcome(&job, target, event, &sink).await,
                Subject::Overdue { silence, due } => {
                    self.reporter.report_silence(&job, silence, *due, &sink).await.map(|()| Reported::Done)
                }
            };
            drop(slot);
            let (reason, may_pass) = match result {
                Ok(Reported::Done) => return,
                Ok(Reported::NotYet) => ("timed out waiting for the notifications of other hosts".to_owned(), true),
                Err(error) => (error.to_string(), error.is_transient()),
            };
            if !may_pass || Instant::now() >= give_up_at {
                return events::notice_failed(&job.name, &reason);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

struct CommandSink<'a> {
    worker: &'a DirectWorker,
    job: &'a TypedJob,
}

impl AlertSink for CommandSink<'_> {
    const LEASE: Duration = Duration::from_secs(120);

    async fn accept(&self, alert: &Alert) -> Result<bool, StoreError> {
        let Self { worker, job } = *self;
        let Some((key, command)) = job.command_for(alert.event) else { return Ok(true) };
        let payload =
            payload_to_send(&alert.payload.to_string(), &worker.host, &ReloadableSettings::default(), Some(job));
        let result = worker.commands.run_command(job, command, &payload).await;
        match &result {
            Ok(()) => events::notice_sent(&job.name, key),
            Err(error) => events::notice_failed(&job.name, &format!("`{key}` command: {error}")),
        }
        Ok(result.is_ok())
    }
}
