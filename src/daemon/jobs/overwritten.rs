//! Notices that a daemon with other definitions has overwritten this one's registration.
//!
//! The database has the definitions that were registered last. A host that starts with outdated files in the middle of a
//! deployment therefore brings back former alert limits and dependencies, and its former `run_on` retires the others'
//! watermarks. If it then leaves, nothing else would undo that. Its own reload would not restore the other hosts' copies.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{ChangeRecorder, Registrar};
use crate::clock::Backoff;
use crate::fleet::{HostRow, InstanceId, NO_JOBS_DIGEST};
use crate::operator::HostRoster;
use crate::store::{JobRegistration, StoreError};

/// Watches the job sets of the other live daemons.
#[derive(Debug, Default)]
pub(crate) struct OtherJobSets {
    last_heartbeat: Mutex<Sighting>,
    one_is_gone: Notify,
}

/// The other live daemons at one heartbeat.
#[derive(Debug, Default)]
struct Sighting {
    at: Option<DateTime<Utc>>,
    instances: BTreeSet<InstanceId>,
    digests: BTreeSet<String>,
}

impl OtherJobSets {
    pub(crate) fn on_heartbeat(&self, own: InstanceId, live: &[HostRow]) {
        let others = || live.iter().filter(|host| host.instance != own && host.schedule_digest != NO_JOBS_DIGEST);
        let own_row = live.iter().find(|host| host.instance == own);
        let present = Sighting {
            at: own_row.map(|host| host.seen_at),
            instances: others().map(|host| host.instance).collect(),
            digests: others().map(|host| host.schedule_digest.clone()).collect(),
        };
        let last = std::mem::replace(&mut *self.last_heartbeat.lock(), present);
        let is_gone = |digest: &String| live.iter().all(|host| host.schedule_digest != *digest);
        // A daemon that was cut off registers each of its reloads in turn, and no heartbeat need show the earlier ones.
        // While job sets still differ, one of them has yet to go. An edit and its revert within a short outage go unnoticed.
        let has_returned = |host: &HostRow| !last.instances.contains(&host.instance) && Some(host.started_at) < last.at;
        let agrees = |host: &HostRow| own_row.is_some_and(|own| own.schedule_digest == host.schedule_digest);
        if last.digests.iter().any(is_gone) || others().any(has_returned) && others().all(agrees) {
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
    /// Waits until the jobs have to be registered again. It sends statements only after a job set may have left.
    pub(super) async fn until_overwritten(&self) {
        loop {
            self.jobs.others.one_is_gone.notified().await;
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

    /// The [activity log](super::changes) knows the latest edit, because it ignores a restart with outdated files.
    /// Once the hosts with that edit have left, the log returns to this daemon's definitions.
    async fn check_registration(&self) -> Result<Registration, StoreError> {
        let (jobs, extensions, host) = (self.jobs.current(), self.db.extensions(), &self.ctx.host);
        let registrations = jobs.registrations(host, &jobs);
        if jobs.is_empty() || extensions.policies().are_registered(&host.name, &registrations).await? {
            return Ok(Registration::Intact);
        }
        if self.have_absent_hosts_left(jobs.settings.alerts.after).await? {
            ChangeRecorder::record_departures(&self.db.store, &host.name, &self.jobs).await?;
        }
        let latest = extensions.activity().versions().await?;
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
        let records = self.db.extensions().health().daemon_records().await?;
        Ok(records.daemons.iter().filter_map(|daemon| daemon.removed_at).all(|at| at + restart_time <= records.now))
    }
}
