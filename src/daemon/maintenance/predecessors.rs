//! Ends the runs of earlier daemons on this host without waiting for their locks to expire, once their processes are
//! proven to be gone. [`Predecessor`] has the proofs.

use std::time::Duration;

use crate::clock::BootInstant;
use crate::clock::with_disk_timeout;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::jobs::JobRegistry;
use crate::events::{self, AfterLoss, RunLabel};
use crate::fleet::HostRow;
use crate::run::{Runner, result_without_process};
use crate::shim::{Predecessor, Proof};
use crate::store::cleanups::{LeftRun, RunNotes};
use crate::store::{Recorded, StoreError};
use crate::trigger::{ReasonCode, RunState};

/// How often to look for a proof while an earlier daemon has locks.
const INTERVAL: Duration = Duration::from_millis(500);
const REASON: &str = ReasonCode::DaemonRestarted.as_str();

pub(crate) struct Predecessors<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub runner: &'a Runner,
}

impl Predecessors<'_> {
    /// Returns once no earlier daemon has an active run. Cancel safe.
    pub(crate) async fn run(&self) {
        let (Some(state_dir), own) = (&self.ctx.options.state_dir, self.ctx.instance) else { return };
        let started = BootInstant::now();
        loop {
            self.db.health.until_reachable().await;
            self.db.restore.until_may_claim().await;
            let (work, state_dir) = (self.ctx.handover.begin_work().await, state_dir.clone());
            if let Ok(records) = with_disk_timeout(move || Ok(Predecessor::read_all(&state_dir, own))).await
                && (records.is_empty() || self.db.health.on_error(self.check(records, started).await) == Some(true))
            {
                return;
            }
            drop(work);
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns whether nothing is left to wait for.
    async fn check(&self, records: Vec<Predecessor>, started: BootInstant) -> Result<bool, StoreError> {
        let (hosts, mut is_done) = (self.db.store.known_hosts().await?, true);
        let silence = |row: &HostRow| (self.ctx.clock.now() - row.seen_at).to_std().unwrap_or_default();
        for record in records {
            let row = hosts.iter().find(|row| row.instance == record.instance);
            let is_silent_for = |time: Duration| row.is_none_or(|row| silence(row) > time);
            let stale_after = row.map_or_default(|row| row.stale_after);
            let is_gone = match record.proof {
                Proof::Gone => true,
                // The original of an exact clone would have sent a heartbeat.
                Proof::Rebooted => is_silent_for(BootInstant::now().since_boot().max(stale_after / 2)),
                Proof::None => false,
            };
            let mut has_runs = false;
            for run in self.db.store.runs_of_daemon(record.instance).await? {
                let stop = record.stopped.get(&run.key.run.to_string());
                // The file of an offline run may have its result.
                if !is_gone && stop.is_none() || self.runner.offline_runs.has_run(&run.trigger) {
                    has_runs = true;
                    continue;
                }
                let store = &self.db.store;
                if let Some(stop) = stop.filter(|stop| !stop.output.is_empty()) {
                    let cleanup_output = Some(stop.output.replace('\0', " "));
                    store.add_run_notes(run.key.run, &RunNotes { cleanup_output, host_choice: None }).await.ok();
                }
                if stop.is_some_and(|stop| stop.is_cleaned_up) {
                    store.settle_cleanup(run.key.run, run.key.token).await?;
                }
                self.end(&run).await?;
            }
            // A daemon that has sent a heartbeat since is alive, and shares the state directory or its original.
            is_done &= !has_runs || !is_silent_for(BootInstant::now().since(started));
            if !has_runs && (is_gone || is_silent_for(stale_after)) {
                with_disk_timeout(move || std::fs::remove_file(record.path)).await.ok();
            }
        }
        Ok(is_done)
    }

    /// Records a run as lost, and releases its lock by owner and token. An owed cleanup still blocks the lock.
    async fn end(&self, LeftRun { key, trigger, attempt, host }: &LeftRun) -> Result<(), StoreError> {
        let result = result_without_process(RunState::Lost, REASON.to_owned(), self.ctx.clock.now());
        if self.db.store.finish(key, &result, &[]).await?.recorded == Recorded::Yes {
            let label =
                RunLabel { trigger, run: key.run, attempt: *attempt, lock: &key.resource, token: Some(key.token) };
            events::run_lost(label, host, None, REASON, AfterLoss::Undecided);
            if let Some(job) = self.jobs.current().find(&trigger.job) {
                self.runner.notices.ping_result(job, trigger, &result);
                self.runner.notices.notify_result(job, trigger, &result);
            }
        }
        self.ctx.wakeups.cleanups.notify_one();
        self.ctx.wakeups.waiting_runs.notify_one();
        Ok(())
    }
}
