//! Records this daemon's jobs in the database: at startup, after a reload, and when the database has lost them.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;

use super::changes::describe_reload;
use super::job_set::JobSet;
use super::registry::JobRegistry;
use super::time_zones::ZoneRules;
use crate::alert::{ReturningJob, record_passed_times};
use crate::clock::{Backoff, BootInstant};
use crate::daemon::alerts::subscribe;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::job::JobName;
use crate::store::StoreError;
use crate::{events, shim};

#[derive(Clone, Debug)]
pub(crate) struct Registrar {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub zones: Arc<ZoneRules>,
}

/// Why jobs are registered.
#[derive(Clone, Copy)]
pub(crate) enum Occasion<'a> {
    /// The database usually has the jobs already, from another host or from before the restart.
    Start,
    /// The jobs replace these.
    Reload(&'a JobSet),
    /// The database was restored or has forgotten this daemon.
    Restore,
}

impl Registrar {
    /// Registers the waiting policies. A job whose lock the database's encoding cannot represent never runs, so its policy
    /// is left out and does not keep the other jobs from being registered.
    async fn register_policies(&self, jobs: &JobSet) -> Result<(), StoreError> {
        let store = &self.db.store;
        let definitions = Vec::from_iter(jobs.all_definitions());
        match store.register_policies(&definitions).await {
            Err(error) if error.is_untranslatable() => {}
            result => return result,
        }
        let (ascii, others): (Vec<_>, Vec<_>) =
            definitions.into_iter().partition(|(job, _)| job.resource.as_str().is_ascii());
        for definition in others {
            match store.register_policies(&[definition]).await {
                Err(error) if error.is_untranslatable() => {}
                result => result?,
            }
        }
        store.register_policies(&ascii).await
    }

    /// Registers `new`. The triggers of new jobs are accounted for from `since` on.
    pub(crate) async fn register(
        &self,
        new: &JobSet,
        occasion: Occasion<'_>,
        since: BootInstant,
    ) -> Result<(), StoreError> {
        let old = if let Occasion::Reload(old) = occasion { old } else { new };
        let Context { host, instance, .. } = &*self.ctx;
        self.zones.synchronize().await?;
        let store = &self.db.store;
        if new.settings.alerts.is_ephemeral {
            // After a restart the host catches up, but a new machine with a former one's name has missed nothing.
            store.retire_if_forgotten(&host.name, new.settings.alerts.after * 5).await?;
            store.retire_watches().await?;
        }
        // This is done on both sides of the registration: a second try would not find the jobs, and until the first has
        // ended, further times can be missed.
        let returning = ReturningJob::find(store, new, host).await?;
        self.record_missed_times(new, &returning).await?;
        // These come first, so that a definition is never in force without its policy.
        self.register_policies(new).await?;
        let registrations = new.registrations(host, old);
        if matches!(occasion, Occasion::Start) && new.complete_digest().is_none() {
            // An upgrade keeps the instance, so the jobs of a file that broke after `check-handover` would look removed.
            store.forget_other_jobs(*instance, &registrations).await?;
        }
        let is_registered = matches!(occasion, Occasion::Start)
            && store.adopt_registered(*instance, &host.name, &registrations).await?;
        if !is_registered {
            let known_for = BootInstant::now().since(since);
            store.keep_schedules(&new.definitions(), &new.newly_per_host(old), known_for).await?;
            self.db.store.register(*instance, &registrations, BootInstant::now().since(since)).await?;
        }
        drop(registrations);
        let added = new.enabled_names().filter(|name| old.enabled(name).is_none());
        store.join_ended_windows(&Vec::from_iter(added.map(JobName::as_str))).await?;
        let known_for = BootInstant::now().since(since);
        store.register_host_delays(&host.name, &new.definitions()).await?;
        store.register_upstreams(&new.upstreams()).await?;
        store.set_lock_limits(*instance, &new.settings.lock_slots).await?;
        subscribe(store, new).await?;
        record_passed_times(store, new, host, self.ctx.clock.now(), known_for).await?;
        self.record_missed_times(new, &returning).await?;
        self.record_jobs(old, new, since).await?;
        // The arguments above take megabytes for thousands of jobs.
        shim::trim_heap();
        Ok(())
    }

    async fn record_missed_times(&self, jobs: &JobSet, returning: &[ReturningJob<'_>]) -> Result<(), StoreError> {
        if !returning.is_empty() {
            subscribe(&self.db.store, jobs).await?;
        }
        for job in returning {
            job.record_missed_times(&self.db.store).await?;
        }
        Ok(())
    }

    /// Registers all jobs again, because the database was restored or has forgotten this daemon.
    pub(crate) async fn register_after_restore(&self) -> Result<(), StoreError> {
        let jobs = self.jobs.current();
        self.register(&jobs, Occasion::Restore, BootInstant::now()).await?;
        // A reload may have been applied and registered meanwhile.
        if self.jobs.current().digest == jobs.digest {
            self.jobs.set_registered(jobs.clone());
        }
        self.ctx.wakeups.catch_up.request_all(jobs.enabled_names());
        Ok(())
    }

    /// Applies a reload while the start waits for the database, as if the daemon had started with these jobs. Returns
    /// whether it has changed them.
    pub(crate) fn reload_before_start(&self, mut new: Arc<JobSet>) -> bool {
        let old = self.make_current(&mut new);
        self.jobs.set_registered(new.clone());
        new.digest != old.digest
    }

    /// Returns the previous jobs.
    fn make_current(&self, new: &mut Arc<JobSet>) -> Arc<JobSet> {
        JobSet::follow_cluster_rules(new);
        events::set_metric_jobs(new.names());
        let old = self.jobs.replace(new);
        events::daemon_reloaded(new.len(), &new.digest, &describe_reload(&old, new));
        old
    }

    /// Applies reloads and calls `on_done` after each. A reload takes effect at once, even if the database is
    /// unreachable and earlier ones are still waiting to be registered.
    pub(crate) async fn apply_reloads(&self, reloads: &mut mpsc::Receiver<Arc<JobSet>>, on_done: impl Fn()) {
        let (applied, mut unregistered) = mpsc::unbounded_channel();
        let apply = async {
            while let Some(mut new) = reloads.recv().await {
                // An upgrade waits for this guard, so it cannot start before the reload is registered.
                let work = self.ctx.handover.begin_work().await;
                let old = self.make_current(&mut new);
                on_done();
                // The receiver lives as long as this future.
                applied.send((new, old, BootInstant::now(), work)).ok();
            }
        };
        // This shares the queue of the reloads, so that it cannot overwrite a later one.
        let repeat = async {
            loop {
                self.until_overwritten().await;
                let work = self.ctx.handover.begin_work().await;
                let jobs = self.jobs.current();
                applied.send((jobs.clone(), jobs, BootInstant::now(), work)).ok();
            }
        };
        let register = async {
            while let Some((new, old, applied_at, _work)) = unregistered.recv().await {
                self.register_reload(new, &old, applied_at).await;
            }
        };
        tokio::join!(apply, repeat, register);
    }

    async fn register_reload(&self, new: Arc<JobSet>, old: &JobSet, applied_at: BootInstant) {
        self.db.restore.until_behind_is(false).await;
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        while self.db.health.on_error(self.register(&new, Occasion::Reload(old), applied_at).await).is_none() {
            tokio::time::sleep(backoff.next_jittered()).await;
        }
        self.jobs.set_registered(new.clone());
        // Catch-up accounts for triggers that were about to be claimed when their job was edited.
        self.ctx.wakeups.catch_up.request_all(new.edited_since(old));
        if std::ptr::eq(&*new, old) {
            // The registration was repeated, and may have brought back any job's watermark.
            self.ctx.wakeups.catch_up.request_all(new.enabled_names());
        }
    }
}
