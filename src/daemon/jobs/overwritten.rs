//! Notices that a daemon with other definitions has overwritten this one's registration.
//!
//! The database has the definitions that were registered last. A host that starts with outdated files in the middle of a
//! deployment therefore brings back former alert limits and dependencies, and its former `run_on` retires the others'
//! watermarks. If it then leaves, nothing else would undo that. Its own reload would not restore the other hosts' copies.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{ChangeRecorder, Registrar};
use crate::clock::Backoff;
use crate::fleet::{HostRow, InstanceId, NO_JOBS_DIGEST};
use crate::job::{Job, RunOn};
use crate::operator::HostRoster;
use crate::store::{JobRegistration, StoreError};

/// Watches the job sets of the other live daemons.
#[derive(Debug, Default)]
pub(crate) struct OtherJobSets {
    at_last_heartbeat: Mutex<BTreeSet<String>>,
    one_is_gone: Notify,
}

impl OtherJobSets {
    pub(crate) fn on_heartbeat(&self, own: InstanceId, live: &[HostRow]) {
        let others = live.iter().filter(|host| host.instance != own && host.schedule_digest != NO_JOBS_DIGEST);
        let present = others.map(|host| host.schedule_digest.clone()).collect();
        let last = std::mem::replace(&mut *self.at_last_heartbeat.lock(), present);
        if last.iter().any(|digest| live.iter().all(|host| host.schedule_digest != *digest)) {
            self.one_is_gone.notify_one();
        }
    }
}

enum Registration {
    Intact,
    Overwritten,
    /// Another host has newer definitions. It may be cut off or restarting, so a short absence proves nothing.
    Outdated,
}

impl Registrar {
    /// Waits until the jobs have to be registered again.
    pub(super) async fn until_overwritten(&self) {
        loop {
            tokio::select! {
                biased;
                () = self.jobs.others.one_is_gone.notified() => {}
                () = self.until_own_copy_is_retired() => {}
            }
            let mut backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));
            loop {
                self.db.health.until_reachable().await;
                self.db.restore.until_behind_is(false).await;
                match self.db.health.on_error(self.check_registration().await) {
                    Some(Registration::Overwritten) if !self.ctx.is_stopping() => return,
                    Some(Registration::Intact | Registration::Overwritten) => break,
                    Some(Registration::Outdated) | None => tokio::time::sleep(backoff.next_jittered()).await,
                }
            }
        }
    }

    /// Waits until this host's watermark of a job is retired although its definition is the registered one. A host that has
    /// its own copy of any job checks that once per heartbeat. Cancel safe.
    ///
    /// Another daemon can register `run_on = "one"` and then `"every"` too quickly for any heartbeat to show the first, as
    /// it does with the reloads of an outage. Only a registration on this host restores the watermark, so it stays retired
    /// while the host is down or has an outdated definition of any job. The times until then get no record unless they run.
    async fn until_own_copy_is_retired(&self) {
        let host = &self.ctx.host;
        let store = &self.db.store;
        let is_own_copy = |(job, _): &(&Job, &str)| job.placement.run_on == RunOn::Every && host.may_run(job);
        loop {
            tokio::time::sleep(self.ctx.options.heartbeat).await;
            self.db.health.until_reachable().await;
            let jobs = self.jobs.registered();
            let copies = Vec::from_iter(jobs.all_definitions().filter(is_own_copy));
            if !copies.is_empty()
                && self.db.health.on_error(store.has_retired_copy(&host.name, &copies).await) == Some(true)
            {
                return;
            }
        }
    }

    /// The [activity log](super::changes) knows the latest edit, because it ignores a restart with outdated files.
    /// Once the hosts with that edit have left, the log returns to this daemon's definitions.
    async fn check_registration(&self) -> Result<Registration, StoreError> {
        let jobs = self.jobs.current();
        let store = &self.db.store;
        let host = &self.ctx.host;
        let registrations = jobs.registrations(host, &jobs);
        if jobs.is_empty() || store.are_registered(&host.name, &registrations).await? {
            return Ok(Registration::Intact);
        }
        if self.have_absent_hosts_left(jobs.settings.alerts.after).await? {
            ChangeRecorder::record_departures(&self.db.store, &host.name, &self.jobs).await?;
        }
        let latest = store.definition_versions().await?;
        let is_outdated =
            |job: &JobRegistration| latest.get(job.job.as_str()).is_some_and(|it| it.digest() != job.digest);
        Ok(if registrations.iter().any(is_outdated) { Registration::Outdated } else { Registration::Overwritten })
    }

    /// Whether every absent daemon has stopped or been forgotten, longer ago than a restart takes. Such a daemon registers
    /// its jobs if it returns. One that seems dead may only be cut off, and would not.
    async fn have_absent_hosts_left(&self, restart_time: Duration) -> Result<bool, StoreError> {
        if !HostRoster::read(&self.db.store).await?.gone.is_empty() {
            return Ok(false);
        }
        let records = self.db.store.daemon_records().await?;
        Ok(records.daemons.iter().filter_map(|daemon| daemon.removed_at).all(|at| at + restart_time <= records.now))
    }
}
