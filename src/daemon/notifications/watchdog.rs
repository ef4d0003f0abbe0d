//! Finds jobs that exceed `alert_if_no_success` and runs that take too long. Every host checks; one notifies.
//!
//! The outbox normally ends an overdue alert sooner. This ends it if the job has no destinations, or if a daemon of an
//! earlier release has dropped the row.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::outcome::{queue_check, queue_end};
use super::sink::OutboxSink;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::{JobRegistry, JobSet};
use crate::daemon::membership::Membership;
use crate::daemon::slots::RunSlots;
use crate::job::lateness::HangLimit;
use crate::job::{JobName, TypedJob};
use crate::operator::lateness::hung_runs;
use crate::run::{Alert, AlertSink, Notifier};
use crate::store::watches::Subject;
use crate::store::{RunFilter, SilenceAlert, StoreError};
use crate::trigger::{RunId, RunState};

/// The interval is a quarter of the shortest limit, within these bounds.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_INTERVAL: Duration = Duration::from_secs(30);

/// How often a host that has been busy for long looks for hung runs, if no job has a limit of its own.
const HANG_INTERVAL: Duration = Duration::from_secs(45);

/// How often the leader looks for overdue jobs if it has none to watch itself. A stopped host may have some.
const FOREIGN_INTERVAL: Duration = Duration::from_secs(300);

pub(crate) struct Watchdog<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub membership: &'a Membership,
    pub slots: &'a RunSlots,
    pub notifier: &'a Notifier,
}

impl Watchdog<'_> {
    /// Checks until dropped. The first check comes one interval after startup, to let catch-up run first. Cancel safe.
    pub(crate) async fn run(&self) {
        let Self { ctx, db, jobs, membership, slots, notifier } = *self;
        let (mut reloads, mut reported, mut foreign_checked_at) = (jobs.watch(), HashSet::new(), Instant::now());
        let mut idle_at = None;
        loop {
            let shortest = |limit: fn(&TypedJob) -> Option<Duration>| {
                jobs.current().typed_jobs().filter_map(|job| limit(job)).min()
            };
            let (silence, duration) =
                (shortest(|job| job.alert_if_no_success), shortest(|job| job.keys().expect_duration?.max));
            let shortest = silence.into_iter().chain(duration).min();
            let interval = shortest.map_or(HANG_INTERVAL, |limit| (limit / 4).clamp(MIN_INTERVAL, MAX_INTERVAL));
            tokio::select! {
                () = sleep(interval.mul_f64(0.75 + fastrand::f64() / 2.0)) => {}
                Ok(()) = reloads.changed(), if shortest.is_none() => {}
            }
            let _work = ctx.handover.begin_work().await;
            if ctx.clock.is_untrusted() {
                continue;
            }
            let check = Check { ctx, db, jobs: &jobs.current(), membership, notifier };
            let watches_others = membership.is_leader()
                && !check.jobs.settings.alerts.notify.is_empty()
                && foreign_checked_at.elapsed() > FOREIGN_INTERVAL;
            let may_lack_jobs = check.jobs.complete_digest().is_none();
            if (silence.is_some() || watches_others || may_lack_jobs) && !ctx.is_stopping() {
                foreign_checked_at = Instant::now();
                db.health.observe(check.overdue_jobs().await);
            }
            if slots.in_use() == 0 {
                idle_at = Some(BootInstant::now());
            }
            let may_have_hung_run = idle_at.is_none_or(|at| BootInstant::now().since(at) > HangLimit::MIN_USUAL);
            // A database that has lost commits can show finished runs as active.
            if (duration.is_some() || may_have_hung_run) && !db.restore.is_behind() {
                db.health.observe(check.long_runs(&mut reported).await);
            }
        }
    }
}

struct Check<'a> {
    ctx: &'a Context,
    db: &'a Database,
    jobs: &'a JobSet,
    membership: &'a Membership,
    notifier: &'a Notifier,
}

impl Check<'_> {
    async fn overdue_jobs(&self) -> Result<(), StoreError> {
        let (peers, is_leader) = (self.membership.live(), self.membership.is_leader());
        for silence in self.db.store.silences().await? {
            let Some(due) = silence.due().filter(|_| !silence.is_being_told) else { continue };
            // A live host reports its own copy of a job itself.
            let is_unattended = peers.iter().all(|peer| peer.host.name.as_str() != silence.target.as_str());
            let may_be_in_invalid_file = self.jobs.complete_digest().is_none()
                && ["", self.ctx.host.name.as_str()].contains(&silence.target.as_str());
            let is_watched_here = |job: &&Arc<TypedJob>| {
                job.alert_if_no_success.is_some() && (self.ctx.host.target(job) == silence.target || is_unattended)
            };
            match JobName::new(&silence.job).ok().and_then(|name| self.jobs.find_typed(&name)) {
                Some(job) if job.enabled && is_watched_here(&job) => match self.sink(job) {
                    Some(sink) if due == SilenceAlert::End && job.has_alerts() => {
                        queue_end(sink.outbox, &Subject::new(&silence.job, &silence.target)).await?;
                    }
                    Some(sink) => self.notifier.reporter().report_silence(job, &silence, due, &sink).await?,
                    None => self.notifier.notify_overdue_typed(job, silence, due),
                },
                None if (is_leader && is_unattended || may_be_in_invalid_file) && due == SilenceAlert::Alert => {
                    queue_check(self.db.extensions().outbox(), &Subject::new(&silence.job, &silence.target)).await?;
                }
                _ => continue,
            }
            self.wake_worker();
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
        let mut running = self.db.store.history(&filter).await?;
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
        running.retain(|run| !reported.contains(&run.run) && run.host.as_deref() == Some(self.ctx.host.name.as_str()));
        for hung in hung_runs(&self.db.store, &running, self.ctx.clock.now()).await? {
            if let Ok(name) = JobName::new(&hung.run.job)
                && let Some(job) = self.jobs.find_typed(&name).cloned().or_else(|| self.jobs.stand_in(&name))
                && let Some(sink) = self.sink(&job)
            {
                sink.accept(&Alert::hung(&hung)).await?;
                reported.insert(hung.run.run);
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
