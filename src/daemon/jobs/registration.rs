//! Records this daemon's jobs in the database: at startup, after a reload and after a database restore.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::absent_hosts::Deployment;
use super::job_set::JobSet;
use super::registry::JobRegistry;
use super::time_zones::ZoneRules;
use crate::clock::{Backoff, BootInstant};
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::notifications::{record_passed_times, register_watches, subscribe};
use crate::job::JobName;
use crate::job::outline::{JobOutline, JobOutlines, amended_digest};
use crate::store::StoreError;
use crate::{events, shim};

#[derive(Clone, Debug)]
pub(crate) struct Registrar {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub zones: Arc<ZoneRules>,
}

impl Registrar {
    /// Registers the waiting policies. A job whose lock the database's encoding cannot represent never runs, so its policy
    /// is left out and does not keep the other jobs from being registered.
    async fn register_policies(&self, jobs: &JobSet) -> Result<(), StoreError> {
        let (extensions, definitions) = (self.db.extensions(), jobs.definitions());
        match extensions.policies().register_policies(&definitions).await {
            Err(error) if error.is_untranslatable() => {}
            result => return result,
        }
        let (ascii, others): (Vec<_>, Vec<_>) =
            definitions.into_iter().partition(|(job, _)| job.resource.as_str().is_ascii());
        for definition in others {
            match extensions.policies().register_policies(&[definition]).await {
                Err(error) if error.is_untranslatable() => {}
                result => result?,
            }
        }
        extensions.policies().register_policies(&ascii).await
    }

    /// Registers `new` in place of `old`. The triggers of new jobs are accounted for from `since` on.
    pub(crate) async fn register(&self, new: &JobSet, old: &JobSet, since: BootInstant) -> Result<(), StoreError> {
        let Context { host, instance, .. } = &*self.ctx;
        self.zones.synchronize().await?;
        let extensions = self.db.extensions();
        if new.settings.alerts.is_ephemeral {
            // After a restart the host catches up, but a new machine with a former one's name has missed nothing.
            extensions.members().retire_if_forgotten(&host.name, new.settings.alerts.after * 5).await?;
            extensions.watches().retire_watches().await?;
        }
        // These come first, so that a definition is never in force without its policy.
        self.register_policies(new).await?;
        let known_for = BootInstant::now().since(since);
        self.db.store.register(*instance, &new.registrations(host, old), known_for).await?;
        extensions.policies().register_host_delays(&host.name, &new.definitions()).await?;
        extensions.chains().register_upstreams(&new.upstreams()).await?;
        extensions.queues().set_limits(*instance, &new.settings.lock_slots).await?;
        subscribe(extensions.outbox(), new).await?;
        record_passed_times(extensions.alerts(), new, host, self.ctx.clock.now(), known_for).await?;
        let _recording = self.jobs.recording.lock().await;
        self.record_for_alerts(new, since).await
    }

    /// Undoes the edits that other hosts made to this one's record while it seemed dead. Returns `false` if that has to
    /// wait for a reload.
    pub(crate) async fn restore_record(&self) -> Result<bool, StoreError> {
        let Ok(_recording) = self.jobs.recording.try_lock() else { return Ok(false) };
        let jobs = self.jobs.current();
        if jobs.digest != self.jobs.registered_digest() {
            return Ok(false);
        }
        self.record_for_alerts(&jobs, BootInstant::now()).await?;
        Ok(true)
    }

    /// Records what health and alerts need to know about the jobs. It does not affect what runs.
    async fn record_for_alerts(&self, jobs: &JobSet, since: BootInstant) -> Result<(), StoreError> {
        let (watches, host) = (self.db.extensions().watches(), &self.ctx.host);
        self.record_outlines(jobs).await?;
        self.db.store.watch(&jobs.watched(host)).await?;
        watches.retire_watches().await?;
        register_watches(watches, jobs, host, since, |_| true).await?;
        // The arguments of a registration take megabytes for thousands of jobs.
        shim::trim_heap();
        Ok(())
    }

    /// Returns the digest and the outlines to record. A job that is missing beside an invalid file was not removed, so it
    /// keeps its former outline.
    async fn outlines(&self, jobs: &JobSet) -> Result<(String, JobOutlines), StoreError> {
        let outline = |name: &JobName| Some((name.to_string(), JobOutline::of(jobs.find_typed(name)?)));
        let mut outlines: JobOutlines = jobs.names().filter_map(outline).collect();
        if jobs.complete_digest().is_none() {
            let (records, _) = self.db.extensions().health().host_jobs().await?;
            let own = records.iter().filter(|record| record.host == self.ctx.host.name);
            for (name, former) in own.flat_map(|record| record.jobs.iter()) {
                outlines.entry(name.clone()).or_insert_with(|| JobOutline { not_loaded: true, ..former.clone() });
            }
        }
        let digest = if outlines.len() > jobs.len() { amended_digest(&outlines) } else { jobs.digest.clone() };
        Ok((digest, outlines))
    }

    async fn record_outlines(&self, jobs: &JobSet) -> Result<(), StoreError> {
        let (extensions, host) = (self.db.extensions(), &self.ctx.host.name);
        let (digest, outlines) = self.outlines(jobs).await?;
        let deployment = Deployment::read(&self.db.store, host, &outlines).await?;
        // It is applied first, because a repeated registration no longer finds the former jobs.
        if let Some(deployment) = &deployment {
            deployment.apply().await?;
        }
        extensions.health().set_host_jobs(host, &digest, &outlines).await?;
        // Of several hosts that register at once, only the last one now sees that all agree.
        if let Some(deployment) = &deployment {
            deployment.apply().await?;
        }
        extensions.outbox().set_complete_digest(host, jobs.complete_digest()).await
    }

    /// Registers all jobs again, because the database was restored or has forgotten this daemon.
    pub(crate) async fn register_after_restore(&self) -> Result<(), StoreError> {
        let jobs = self.jobs.current();
        self.register(&jobs, &jobs, BootInstant::now()).await?;
        self.jobs.set_registered(jobs.clone());
        self.ctx.wakeups.catch_up.request_all(jobs.enabled_names());
        Ok(())
    }

    /// Applies or refuses reloads and calls `on_done` after each. A reload takes effect at once, even if the database is
    /// unreachable and earlier ones are still waiting to be registered.
    pub(crate) async fn apply_reloads(&self, reloads: &mut mpsc::Receiver<Arc<JobSet>>, on_done: impl Fn()) {
        let (applied, mut unregistered) = mpsc::unbounded_channel();
        let apply = async {
            while let Some(mut new) = reloads.recv().await {
                let problems = new.report_undecodable();
                if problems > 0 {
                    events::daemon_reload_refused(problems);
                    on_done();
                    continue;
                }
                // An upgrade waits for this guard, so it cannot start before the reload is registered.
                let work = self.ctx.handover.begin_work().await;
                JobSet::follow_cluster_rules(&mut new);
                events::set_metric_jobs(new.names());
                let old = self.jobs.replace(&new);
                events::daemon_reloaded(new.len(), &new.digest);
                on_done();
                // The receiver lives as long as this future.
                applied.send((new, old, BootInstant::now(), work)).ok();
            }
        };
        let register = async {
            while let Some((new, old, applied_at, _work)) = unregistered.recv().await {
                self.register_reload(new, &old, applied_at).await;
            }
        };
        tokio::join!(apply, register);
    }

    async fn register_reload(&self, new: Arc<JobSet>, old: &JobSet, applied_at: BootInstant) {
        self.db.restore.until_behind_is(false).await;
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        while self.db.health.on_error(self.register(&new, old, applied_at).await).is_none() {
            tokio::time::sleep(backoff.next_jittered()).await;
        }
        self.jobs.set_registered(new.clone());
        // Catch-up accounts for triggers that were about to be claimed when their job was edited.
        self.ctx.wakeups.catch_up.request_all(new.edited_since(old));
    }
}
