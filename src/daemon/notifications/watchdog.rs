//! Finds jobs that exceed `alert_if_no_success` and runs that exceed `expect_duration`. Every host checks; one notifies.
//!
//! The outbox normally ends an overdue alert sooner. This ends it if the job has no destinations, or if a daemon of an
//! earlier release has dropped the row.

use std::collections::HashSet;
use std::time::Duration;

use super::sink::OutboxSink;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, JobSet};
use crate::job::{JobName, TypedJob};
use crate::run::{Alert, AlertSink, Notifier};
use crate::store::{RunFilter, StoreError};
use crate::trigger::{RunId, RunState};

/// The interval is a quarter of the shortest limit, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

/// Checks until dropped. The first check comes one interval after startup, to let catch-up run first. Cancel safe.
pub(crate) async fn watch_jobs(ctx: &Context, db: &Database, jobs: &JobRegistry, notifier: &Notifier) {
    let (mut reloads, mut reported) = (jobs.watch(), HashSet::new());
    loop {
        let shortest =
            |limit: fn(&TypedJob) -> Option<Duration>| jobs.current().typed_jobs().filter_map(|job| limit(job)).min();
        let (silence, duration) =
            (shortest(|job| job.alert_if_no_success), shortest(|job| job.keys().expect_duration?.max));
        let Some(shortest) = silence.into_iter().chain(duration).min() else {
            reloads.changed().await.ok();
            continue;
        };
        let interval = (shortest / 4).clamp(MIN_INTERVAL, MAX_INTERVAL);
        tokio::time::sleep(interval.mul_f64(0.75 + fastrand::f64() / 2.0)).await;
        let _work = ctx.handover.begin_work().await;
        if ctx.clock.is_untrusted() || ctx.is_stopping() {
            continue;
        }
        let check = Check { ctx, db, jobs: &jobs.current(), notifier };
        if silence.is_some() {
            db.health.observe(check.overdue_jobs().await);
        }
        // A database that has lost commits can show finished runs as active.
        if duration.is_some() && !db.restore.is_behind() {
            db.health.observe(check.long_runs(&mut reported).await);
        }
    }
}

struct Check<'a> {
    ctx: &'a Context,
    db: &'a Database,
    jobs: &'a JobSet,
    notifier: &'a Notifier,
}

impl Check<'_> {
    async fn overdue_jobs(&self) -> Result<(), StoreError> {
        for silence in self.db.store.silences().await? {
            // A host notifies only for jobs in its own configuration, and for a per-host job only about itself.
            if let Some(due) = silence.due().filter(|_| !silence.is_being_told)
                && let Some(job) = JobName::new(&silence.job).ok().and_then(|name| self.jobs.enabled(&name))
                && job.alert_if_no_success.is_some()
                && self.ctx.host.target(job) == silence.target
            {
                match self.sink(job) {
                    Some(sink) => self.notifier.reporter().report_silence(job, &silence, due, &sink).await?,
                    None => self.notifier.notify_overdue_typed(job, silence, due),
                }
                self.wake_worker();
            }
        }
        Ok(())
    }

    /// `reported` only saves writes. The outbox ignores a notification that it already has.
    async fn long_runs(&self, reported: &mut HashSet<RunId>) -> Result<(), StoreError> {
        let filter = RunFilter {
            job: None,
            state: Some(RunState::Running),
            since: None,
            before: None,
            id_end: None,
            limit: u32::MAX,
        };
        let running = self.db.store.history(&filter).await?;
        *reported = running.iter().map(|run| run.run).filter(|run| reported.contains(run)).collect();
        for run in &running {
            if !reported.contains(&run.run)
                && let Some(job) = JobName::new(&run.job).ok().and_then(|name| self.jobs.find_typed(&name))
                && let Some(expected) = job.keys().expect_duration
                && let Some(alert) = Alert::unexpected_duration(run, expected, self.ctx.clock.now())
                && let Some(sink) = self.sink(job)
            {
                sink.accept(&alert).await?;
                reported.insert(run.run);
                self.wake_worker();
            }
        }
        Ok(())
    }

    fn sink<'a>(&'a self, job: &'a TypedJob) -> Option<OutboxSink<'a>> {
        let (outbox, webhooks) = (self.db.extensions().outbox(), &self.jobs.settings.webhooks);
        self.notifier.outbox_signal().map(|_| OutboxSink { outbox, job, webhooks })
    }

    fn wake_worker(&self) {
        self.notifier.outbox_signal().inspect(|signal| signal.wakeup.notify_one());
    }
}
