//! Runs the `on_stop` of runs that did not complete it, and alerts about failures.
//!
//! The run's own host does so if it has a daemon, because only it can reach a local container engine. Otherwise any
//! eligible host does, under the lock, and the run's host repeats it when it returns. With `on_stop_local`, no other
//! host does, and the lock stays blocked until then.
//!
//! A pause does not delay an `on_stop`. Only `locks clear` keeps it from running.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::alert::JobCheck;
use crate::clock::BootInstant;
use crate::daemon::alerts::AlertTasks;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::membership::Membership;
use crate::events;
use crate::job::{Job, OnLeaseLost};
use crate::lock::{Owner, Ttl};
use crate::run::{Runner, StopLevel, retry_delay_after, run_owed_cleanup};
use crate::store::cleanups::{Cleanup, OwedCleanup, RunNotes};
use crate::store::{Acquire, Acquired, CommandHolder, StoreError};
use crate::trigger::RunId;

const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// A cleanup counts as failed if no host has tried it for this long after one could have.
const UNTRIED_AFTER: Duration = Duration::from_secs(60);
/// How much longer than `on_stop_timeout` the lock is taken for. It is not renewed.
const LOCK_MARGIN: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(crate) struct OwedCleanups {
    pub ctx: Arc<Context>,
    pub db: Arc<Database>,
    pub jobs: Arc<JobRegistry>,
    pub membership: Arc<Membership>,
    pub runner: Arc<Runner>,
    pub alerts: Arc<AlertTasks>,
}

/// What this host knows about one owed cleanup.
struct Progress {
    task: Option<JoinHandle<()>>,
    first_seen: BootInstant,
    is_alerted: bool,
}

impl OwedCleanups {
    /// Looks at startup, when woken, and while any cleanup is owed. Cancel safe: each try has its own task.
    pub(crate) async fn run(&self) {
        let mut known = HashMap::new();
        loop {
            self.db.health.until_reachable().await;
            self.db.restore.until_may_claim().await;
            let work = self.ctx.handover.begin_work().await;
            let next = self.db.health.on_error(self.check(&mut known).await).unwrap_or(Some(MIN_INTERVAL));
            drop(work);
            tokio::select! {
                () = self.ctx.wakeups.cleanups.notified() => {}
                () = tokio::time::sleep(next.unwrap_or_default().max(MIN_INTERVAL)), if next.is_some() => {}
            }
        }
    }

    /// Returns when the next cleanup is due.
    async fn check(&self, known: &mut HashMap<RunId, Progress>) -> Result<Option<Duration>, StoreError> {
        // Before the read, so that it shows what these tasks have written.
        known.values_mut().for_each(|progress| drop(progress.task.take_if(|task| task.is_finished())));
        let mut all = self.db.store.owed_cleanups().await?;
        known.retain(|run, progress| progress.task.is_some() || all.iter().any(|owed| owed.cleanup.run == *run));
        let mut next = Vec::new();
        for owed in &mut all {
            let new = || Progress { task: None, first_seen: BootInstant::now(), is_alerted: false };
            let (progress, jobs) = (known.entry(owed.cleanup.run).or_insert_with(new), self.jobs.current());
            let job = jobs.find(&owed.cleanup.job);
            // `hosts forget` and the hosts that have not reloaded go by the record.
            if !owed.cleanup.details.is_local && job.is_some_and(|job| job.on_stop_local) {
                self.db.store.make_cleanup_local(&owed.cleanup).await?;
                owed.cleanup.details.is_local = true;
            }
            // The repetition on the run's own host starts without an error, and its failure is news.
            progress.is_alerted &= owed.error.is_some();
            if owed.error.is_some() && !progress.is_alerted {
                progress.is_alerted = JobCheck { sender: self.alerts.sender() }.failed_cleanup(owed).await?;
            }
            if owed.due_in.is_zero() && progress.task.is_none() && self.ctx.stop_level() < StopLevel::Terminate {
                self.start(owed, job, progress).await?;
            }
            // One that nothing happens to is looked at once per heartbeat, when the poll for requests finds it.
            let is_recent = !(progress.first_seen + UNTRIED_AFTER).has_passed();
            next.extend((is_recent || progress.task.is_some() || !owed.due_in.is_zero()).then_some(owed.due_in));
        }
        Ok(next.into_iter().min())
    }

    /// Starts a try if that is up to this host. Otherwise it records a failure if no host has tried for too long.
    async fn start(
        &self,
        owed: &OwedCleanup,
        job: Option<&Arc<Job>>,
        progress: &mut Progress,
    ) -> Result<(), StoreError> {
        let Cleanup { run, job: name, host, .. } = &owed.cleanup;
        let is_own = *host == self.ctx.host.name;
        // After an outage, the run's host may be about to report that nothing is owed.
        let are_results_in = self.db.health.results_due_at().is_some_and(|at| at.has_passed());
        // Nothing else waits for a lock that is per host, and a run that may outlive its lock may still be going.
        let is_left_to_host =
            |job: &Arc<Job>| job.has_host_lock() || owed.has_daemon && job.on_lease_lost == OnLeaseLost::Continue;
        if if is_own { self.runner.stops.is_active(*run) } else { !are_results_in || job.is_some_and(is_left_to_host) }
        {
            return Ok(());
        }
        let is_local = owed.cleanup.details.is_local;
        let may_stand_in =
            |job: &Job| !is_local && !owed.has_daemon && !self.ctx.is_stopping() && self.membership.may_take(job);
        // The lost daemon counts as live for three heartbeats.
        let patience =
            UNTRIED_AFTER + self.ctx.options.heartbeat * 3 + job.map_or_default(|job| job.timing.stop_timeout());
        let error = match job.filter(|job| job.has_on_stop() && (is_own || may_stand_in(job))) {
            Some(job) => {
                let (this, owed, job) = (self.clone(), owed.clone(), job.clone());
                progress.task = Some(self.ctx.tasks.spawn(async move {
                    this.db.health.on_error(this.try_once(&owed, &job, is_own).await);
                }));
                return Ok(());
            }
            None if is_own => format!("the job or its `on_stop` was removed on {host}; restore it and reload"),
            None if owed.error.is_none()
                && is_local
                && !owed.has_daemon
                && (progress.first_seen + UNTRIED_AFTER).has_passed() =>
            {
                format!("only {host} can run it, and that has no daemon")
            }
            None if owed.error.is_none() && (progress.first_seen + patience).has_passed() => {
                "no daemon has run it".to_owned()
            }
            None => return Ok(()),
        };
        events::on_stop_failed(name, *run, &error);
        self.db.store.fail_cleanup(&owed.cleanup, &owed.reason, &error, retry_delay_after(owed.tries)).await
    }

    async fn try_once(&self, owed: &OwedCleanup, job: &Job, is_own: bool) -> Result<(), StoreError> {
        let Context { host, instance, clock, .. } = &*self.ctx;
        let Cleanup { run, resource, token, .. } = &owed.cleanup;
        let store = &self.db.store;
        let needed = job.timing.stop_timeout() + LOCK_MARGIN;
        let (owner, ttl) = (Owner::generate(&host.name, *instance), Ttl::new(needed).unwrap_or(job.timing.ttl()));
        let acquire = Acquire { resource: resource.clone(), owner, ttl, expected_now: clock.expected() };
        let command = format!("on_stop of job {}", job.name);
        let holder = CommandHolder { host: host.name.clone(), user: "daemon".to_owned(), command, pid: None };
        let grant = match store.hold(&acquire, &holder).await? {
            Acquired::Granted(grant) => Some(grant),
            // The work may overlap with the holder's, so it must be ended all the sooner.
            Acquired::Held(_) if is_own => None,
            Acquired::Held(_) | Acquired::ClockStepped { .. } => return Ok(()),
        };
        let attempt = async {
            // Another host may have tried it before this one got the lock.
            let is_due = |it: &OwedCleanup| it.due_in.is_zero() && (is_own || !it.has_daemon);
            let Some(current) =
                store.owed_cleanups().await?.into_iter().find(|it| it.cleanup.run == *run && is_due(it))
            else {
                return Ok(());
            };
            let latest = grant.as_ref().map(|grant| grant.valid_until - (needed - LOCK_MARGIN / 2));
            let from = latest.unwrap_or(BootInstant::NEVER).min(BootInstant::now());
            let (output, result) = run_owed_cleanup(&self.runner.spawner, job, owed, &host.name, from).await;
            match result {
                Ok(()) if is_own => store.settle_cleanup(*run, *token).await?,
                Ok(()) => store.leave_cleanup_to_own_host(&current.cleanup).await?,
                Err(error) => {
                    store.fail_cleanup(&owed.cleanup, &owed.reason, &error, retry_delay_after(owed.tries)).await?
                }
            }
            store.add_run_notes(*run, &RunNotes { cleanup_output: Some(output), host_choice: None }).await
        };
        let result = attempt.await;
        if let Some(grant) = grant {
            store.release_hold(resource, &acquire.owner, Some(grant.token)).await?;
        }
        self.ctx.wakeups.waiting_runs.notify_one();
        result
    }
}
