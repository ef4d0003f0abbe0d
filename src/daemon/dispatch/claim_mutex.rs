//! A per-job mutex for claims, and each job's newest trigger.
//!
//! A job has one claim in progress at a time. During a database outage only its newest trigger is retried, so the end of
//! the outage causes no burst.

use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};

use crate::daemon::scheduler::{DueTrigger, MAX_DISPATCH_DELAY};
use crate::job::JobName;

#[derive(Debug, Default)]
pub(crate) struct ClaimMutexes(Mutex<HashMap<JobName, JobMutex>>);

#[derive(Clone, Debug, Default)]
struct JobMutex {
    mutex: Arc<AsyncMutex<()>>,
    newest: watch::Sender<DateTime<Utc>>,
}

impl ClaimMutexes {
    fn of(&self, job: &JobName) -> JobMutex {
        self.0.lock().entry(job.clone()).or_default().clone()
    }

    /// Records a dispatched trigger. One that is much older than the newest means that the clock was set back.
    pub(super) fn note_trigger(&self, due: &DueTrigger) {
        self.of(&due.job.name).newest.send_if_modified(|newest| {
            let is_newest = due.scheduled_at > *newest || *newest - due.scheduled_at > MAX_DISPATCH_DELAY;
            if is_newest {
                *newest = due.scheduled_at;
            }
            is_newest
        });
    }

    /// Whether a trigger of the job is waiting for a slot or being claimed on this host.
    pub(crate) fn is_taken(&self, job: &JobName) -> bool {
        self.of(job).mutex.try_lock().is_err()
    }

    pub(super) fn is_superseded(&self, due: &DueTrigger) -> bool {
        *self.of(&due.job.name).newest.borrow() > due.scheduled_at
    }

    /// Locks the job's mutex; `None` once `displaceable` has completed and a newer trigger exists. Cancel safe.
    pub(super) async fn acquire(
        &self,
        due: &DueTrigger,
        displaceable: impl Future<Output = ()>,
    ) -> Option<OwnedMutexGuard<()>> {
        let JobMutex { mutex, newest } = self.of(&due.job.name);
        let superseded = async {
            displaceable.await;
            newest.subscribe().wait_for(|newest| *newest > due.scheduled_at).await.map(drop).ok();
        };
        tokio::select! {
            biased;
            guard = mutex.lock_owned() => Some(guard),
            () = superseded => None,
        }
    }
}
