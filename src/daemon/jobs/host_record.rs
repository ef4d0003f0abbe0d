//! Records what health and alerts need to know about this host's jobs. None of it affects what runs.
//!
//! The record says which jobs the host should have. It keeps those of an invalid file, and the other hosts apply their
//! [deployments](super::absent_hosts) to it while this one seems dead.

use std::sync::atomic::{AtomicBool, Ordering};

use chrono::{DateTime, Utc};
use tokio::sync::{Mutex, Notify};
use tokio::time::sleep;

use super::absent_hosts::Deployment;
use super::{ChangeRecorder, JobSet, Registrar};
use crate::clock::BootInstant;
use crate::daemon::alerts::register_watches;
use crate::fleet::HostRow;
use crate::job::outline::{HostJobs, JobOutline, JobOutlines, amended_digest};
use crate::job::{Job, JobName, RunOn};
use crate::store::StoreError;

/// What is left to do for [`Registrar::maintain_record`].
#[derive(Debug, Default)]
pub(crate) struct RecordUpkeep {
    /// The deployments that are not settled. It is locked while the record is written.
    deployments: Mutex<Vec<Deployment>>,
    last_heartbeat: parking_lot::Mutex<Option<DateTime<Utc>>>,
    has_seemed_dead: AtomicBool,
    wakeup: Notify,
}

impl RecordUpkeep {
    pub(crate) fn on_heartbeat(&self, own: &HostRow) {
        // The margin covers the time that a heartbeat takes to commit.
        let longest_gap = own.stale_after * 2 / 3;
        if self.last_heartbeat.lock().replace(own.seen_at).is_some_and(|last| own.seen_at > last + longest_gap) {
            self.has_seemed_dead.store(true, Ordering::Relaxed);
            self.wakeup.notify_one();
        }
    }
}

impl Registrar {
    /// Writes the record, and logs the [changes](super::changes) that it reveals. At startup, `old` is `jobs` itself.
    pub(super) async fn record_jobs(&self, old: &JobSet, jobs: &JobSet, since: BootInstant) -> Result<(), StoreError> {
        let store = &self.db.store;
        let host = &self.ctx.host;
        let mut deployments = self.jobs.upkeep.deployments.lock().await;
        let (former, now) = self.read_record().await?;
        let outlines = outlines(jobs, former.as_ref());
        let changes = ChangeRecorder::read(store, &host.name).await?;
        changes.record_edits((old, jobs), former.as_ref(), BootInstant::now().since(since)).await?;
        deployments.extend(former.and_then(|former| Deployment::new(&former, &outlines, now)));
        // A registration is repeated for as long as the database refuses writes.
        deployments.dedup_by(|later, earlier| later.before == earlier.before);
        self.write_record(jobs, &outlines).await?;
        // This follows the write, so that the last of several hosts that register at once sees that all agree.
        for deployment in deployments.iter() {
            self.jobs.upkeep.wakeup.notify_one();
            deployment.apply(store, &outlines).await?;
        }
        changes.record_additions(jobs, BootInstant::now().since(since)).await?;
        changes.record_removals(jobs).await?;
        store.watch(&jobs.watched(host)).await?;
        store.retire_watches().await?;
        register_watches(store, jobs, host, since, |_| true).await
    }

    /// Completes deployments and restores the record until dropped. It sends no statement otherwise. Cancel safe.
    pub(crate) async fn maintain_record(&self) {
        let (upkeep, mut must_restore) = (&self.jobs.upkeep, false);
        loop {
            upkeep.wakeup.notified().await;
            must_restore |= upkeep.has_seemed_dead.swap(false, Ordering::Relaxed);
            // Another host's edit may still be in flight.
            sleep(self.ctx.options.heartbeat / 2).await;
            self.db.health.until_reachable().await;
            self.db.restore.until_behind_is(false).await;
            let _work = self.ctx.handover.begin_work().await;
            let mut deployments = upkeep.deployments.lock().await;
            let jobs = self.jobs.current();
            if must_restore && jobs.digest == self.jobs.registered_digest() {
                must_restore = self.db.health.on_error(self.restore_record(&jobs).await).is_none();
            }
            self.db.health.on_error(self.settle(&mut deployments).await);
            if must_restore || !deployments.is_empty() {
                upkeep.wakeup.notify_one();
            }
        }
    }

    /// Applies each settled deployment for the last time, oldest first.
    async fn settle(&self, deployments: &mut Vec<Deployment>) -> Result<(), StoreError> {
        while let Some(oldest) = deployments.first()
            && oldest.is_settled(&self.db.store.hosts().await?)
        {
            if let (Some(record), _) = self.read_record().await? {
                oldest.apply(&self.db.store, &record.jobs).await?;
                let changes = ChangeRecorder::read(&self.db.store, &self.ctx.host.name).await?;
                changes.record_removals(&self.jobs.current()).await?;
            }
            deployments.remove(0);
        }
        Ok(())
    }

    /// A daemon that was only frozen or disconnected still runs its own definitions, which must be watched again. They may
    /// be outdated, so the alerts of a job that the other hosts still run are left alone.
    async fn restore_record(&self, jobs: &JobSet) -> Result<(), StoreError> {
        let Some(record) = self.read_record().await?.0.filter(HostJobs::is_amended) else { return Ok(()) };
        let is_own = |job: &Job| {
            let is_retired = record.jobs.get(job.name.as_str()).is_none_or(|outline| outline.disabled);
            job.enabled && (is_retired || job.placement.run_on == RunOn::Every)
        };
        let mut timers = jobs.watched(&self.ctx.host);
        timers.retain(|timer| jobs.find(&timer.job).is_some_and(|job| is_own(job)));
        self.db.store.watch(&timers).await?;
        register_watches(&self.db.store, jobs, &self.ctx.host, BootInstant::now(), is_own).await?;
        self.write_record(jobs, &outlines(jobs, Some(&record))).await
    }

    /// Also returns the database's time.
    async fn read_record(&self) -> Result<(Option<HostJobs>, DateTime<Utc>), StoreError> {
        let (records, now) = self.db.store.host_jobs().await?;
        Ok((records.into_iter().find(|record| record.host == self.ctx.host.name), now))
    }

    async fn write_record(&self, jobs: &JobSet, outlines: &JobOutlines) -> Result<(), StoreError> {
        let store = &self.db.store;
        let host = &self.ctx.host.name;
        let digest = if outlines.len() > jobs.len() { amended_digest(outlines) } else { jobs.digest.clone() };
        store.set_host_jobs(host, &digest, outlines).await?;
        store.set_host_settings(host, jobs.settings.alerts.is_ephemeral, self.ctx.options.max_running_jobs).await?;
        store.set_complete_digest(host, jobs.complete_digest()).await
    }
}

/// A job that is missing beside an invalid file was not removed, so it keeps its former outline.
fn outlines(jobs: &JobSet, former: Option<&HostJobs>) -> JobOutlines {
    let outline = |name: &JobName| Some((name.to_string(), JobOutline::of(jobs.find(name)?)));
    let mut outlines: JobOutlines = jobs.names().filter_map(outline).collect();
    if let (None, Some(former)) = (jobs.complete_digest(), former) {
        for (name, job) in former.jobs.iter() {
            outlines.entry(name.clone()).or_insert_with(|| JobOutline { not_loaded: true, ..job.clone() });
        }
    }
    outlines
}
