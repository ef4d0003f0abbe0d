//! Notices that a daemon with other definitions has overwritten this one's registration.
//!
//! The database has the definitions that were registered last. A host that starts with outdated files in the middle of a
//! deployment therefore brings back former alert limits and dependencies, and its former `run_on` retires the others'
//! watermarks. If it then leaves, nothing else would undo that. Its own reload would not restore the other hosts' copies.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Registrar;
use crate::clock::Backoff;
use crate::fleet::{HostRow, InstanceId};
use crate::store::StoreError;

/// The job sets of the other live daemons, as of the last heartbeat.
#[derive(Debug, Default)]
pub(crate) struct OtherJobSets {
    digests: Mutex<BTreeSet<String>>,
    one_is_gone: Notify,
}

impl OtherJobSets {
    pub(crate) fn on_heartbeat(&self, own: InstanceId, live: &[HostRow]) {
        let others = live.iter().filter(|host| host.instance != own);
        let present = BTreeSet::from_iter(others.map(|host| host.schedule_digest.clone()));
        let mut digests = self.digests.lock();
        let is_gone = |digest: &String| live.iter().all(|host| host.schedule_digest != *digest);
        if digests.iter().any(is_gone) {
            self.one_is_gone.notify_one();
        }
        *digests = present;
    }
}

impl Registrar {
    /// Waits until the jobs have to be registered again. It sends statements only after a job set has left the cluster.
    pub(super) async fn until_overwritten(&self) {
        loop {
            self.jobs.others.one_is_gone.notified().await;
            let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
            loop {
                match self.db.health.on_error(self.is_overwritten().await) {
                    Some(true) => return,
                    Some(false) => break,
                    None => tokio::time::sleep(backoff.next_jittered()).await,
                }
            }
        }
    }

    async fn is_overwritten(&self) -> Result<bool, StoreError> {
        let jobs = self.jobs.current();
        if jobs.is_empty() || self.ctx.is_stopping() {
            return Ok(false);
        }
        // While a job has two definitions, this daemon may be the outdated one. One of them has yet to leave.
        if self.db.store.disagreements().await?.iter().any(|job| job.versions.len() > 1) {
            return Ok(false);
        }
        let registrations = jobs.registrations(&self.ctx.host, &jobs);
        Ok(!self.db.extensions().policies().are_registered(&self.ctx.host.name, &registrations).await?)
    }
}
