//! Finds the problems that no outcome shows: overdue and late jobs, long runs, and an `on_stop` that has failed.
//!
//! The outbox normally ends an overdue alert sooner. This ends it if the job has no destinations.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use super::outcome::{queue_check, queue_end};
use crate::alert::Sender;
use crate::alert::deliver::orphans::find_orphans;
use crate::alert::message::Alert;
use crate::events;
use crate::job::Job;
use crate::lock::Resource;
use crate::operator::lateness::{self, hung_runs};
use crate::store::cleanups::OwedCleanup;
use crate::store::watches::Subject;
use crate::store::{RunFilter, RunRow, SilenceAlert, StoreError};
use crate::trigger::host::Peer;
use crate::trigger::{RunId, RunState};

/// A daemon first checks its overdue jobs within this time after its start.
const FIRST_CHECK_WITHIN: Duration = Duration::from_secs(60);

/// Every check is cancel safe.
pub(crate) struct JobCheck<'a> {
    pub sender: Sender<'a>,
}

impl JobCheck<'_> {
    pub(crate) async fn overdue_jobs(&self) -> Result<(), StoreError> {
        let Sender { ref peers, is_leader, .. } = self.sender;
        for silence in self.sender.store.silences().await? {
            let Some(due) = silence.due().filter(|_| !silence.is_being_told) else { continue };
            // A live host reports its own copy of a job itself.
            let is_host_gone = peers.iter().all(|peer| peer.host.name.as_str() != silence.target.as_str());
            if is_host_gone && due == SilenceAlert::Alert && self.is_ephemeral(silence.target.as_str()).await? {
                continue;
            }
            let is_unattended = is_host_gone || self.is_in_crash_loop(silence.target.as_str());
            let may_be_in_invalid_file = !self.sender.jobs.is_complete()
                && ["", self.sender.host.name.as_str()].contains(&silence.target.as_str());
            let is_watched_here = |job: &&Arc<Job>| {
                job.alert_if_no_success.is_some() && (self.sender.host.target(job) == silence.target || is_unattended)
            };
            match self.sender.jobs.job(&silence.job) {
                Some(job) if job.enabled && is_watched_here(&job) => {
                    if due == SilenceAlert::End && job.has_alerts() {
                        queue_end(self.sender.store, &Subject::new(&silence.job, &silence.target)).await?;
                    } else {
                        let sink = self.sender.sink(job);
                        self.sender.notifier.reporter().report_silence(job, &silence, due, &sink).await?;
                    }
                }
                None if (is_leader && is_unattended || may_be_in_invalid_file) && due == SilenceAlert::Alert => {
                    queue_check(self.sender.store, &Subject::new(&silence.job, &silence.target)).await?;
                }
                _ => continue,
            }
            self.sender.notifier.wake_outbox();
        }
        Ok(())
    }

    /// Such a host is always listed as live, but none of its daemons may last until its first check. A killed daemon
    /// stays in `peers` for a few heartbeats. One start is no loop, and leaves time for catch-up.
    fn is_in_crash_loop(&self, host: &str) -> bool {
        let now = self.sender.clock.now();
        let has_just_started = |peer: &&Peer| (now - peer.started_at).to_std().unwrap_or_default() < FIRST_CHECK_WITHIN;
        let daemons = self.sender.peers.iter().filter(|peer| peer.host.name.as_str() == host);
        daemons.filter(has_just_started).count() > 1
    }

    /// The copies of a host that is about to be forgotten are not expected to run.
    async fn is_ephemeral(&self, target: &str) -> Result<bool, StoreError> {
        let store = self.sender.store;
        Ok(!target.is_empty() && store.ephemeral_hosts().await?.iter().any(|host| host.name.as_str() == target))
    }

    /// `reported` only saves writes. The outbox ignores a notification that it already has.
    pub(crate) async fn long_runs(&self, reported: &mut HashSet<RunId>) -> Result<(), StoreError> {
        let filter = RunFilter {
            job: None,
            state: Some(RunState::Running),
            since: None,
            before: None,
            id_end: None,
            limit: u32::MAX,
        };
        let mut running = self.sender.store.history(&filter).await?;
        *reported = running.iter().map(|run| run.run).filter(|run| reported.contains(run)).collect();
        for run in &running {
            if !reported.contains(&run.run)
                && let Some(job) = self.sender.jobs.job(&run.job)
                && let Some(expected) = job.expect_duration
                && let Some(alert) = Alert::unexpected_duration(run, expected, self.sender.clock.now())
                && self.holds_its_lock(run).await?
            {
                reported.extend(self.sender.sink(job).accept(&alert).await?.then_some(run.run));
                self.sender.notifier.wake_outbox();
            }
        }
        running
            .retain(|run| !reported.contains(&run.run) && run.host.as_deref() == Some(self.sender.host.name.as_str()));
        for hung in hung_runs(self.sender.store, &running, self.sender.clock.now()).await? {
            let name = &hung.run.job;
            if let Some(job) = self.sender.jobs.job(name).cloned().or_else(|| self.sender.stand_in(name))
                && self.holds_its_lock(&hung.run).await?
            {
                reported.extend(self.sender.sink(&job).accept(&Alert::hung(&hung)).await?.then_some(hung.run.run));
                self.sender.notifier.wake_outbox();
            }
        }
        Ok(())
    }

    /// A run whose lease has expired stays `running` until it is recorded as lost, which an outage delays.
    async fn holds_its_lock(&self, run: &RunRow) -> Result<bool, StoreError> {
        let Ok(resource) = Resource::new(&run.resource) else { return Ok(true) };
        Ok(self.sender.store.lock(&resource).await?.is_some_and(|lock| Some(lock.holder.token) == run.token))
    }

    /// Checks one batch of watches, and returns its size.
    pub(crate) async fn late_jobs(&self) -> Result<usize, StoreError> {
        let sender = &self.sender;
        let has_host_alerts = !sender.settings().alerts.notify.is_empty();
        let checked = lateness::check(sender.store, sender.clock.now(), has_host_alerts).await?;
        for late in &checked.newly_late {
            events::job_late(&late.subject.job, &late.subject.target, late.due_at, &late.sentence());
        }
        for (subject, _) in sender.store.unreported(&checked.to_alert).await? {
            queue_check(sender.store, &subject).await?;
            sender.notifier.wake_outbox();
        }
        Ok(checked.count)
    }

    /// Reports an `on_stop` that has failed. Returns false if the call has to be repeated later.
    pub(crate) async fn failed_cleanup(&self, owed: &OwedCleanup) -> Result<bool, StoreError> {
        let name = owed.cleanup.job.as_str();
        let is_orphan = !find_orphans(self.sender.store, &*self.sender.jobs, vec![name]).await?.is_empty();
        let job = match is_orphan {
            true => self.sender.stand_in(name).or_else(|| self.sender.definition(name)),
            false => self.sender.jobs.job(name).cloned(),
        };
        let Some(job) = &job else { return Ok(false) };
        let is_accepted = self.sender.sink(job).accept(&Alert::on_stop_failed(owed)).await?;
        self.sender.notifier.wake_outbox();
        Ok(is_accepted)
    }
}
