//! Signals that wake background tasks. They are created first, so that senders need no handle to the tasks.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::job::JobName;

#[derive(Debug, Default)]
pub(crate) struct Wakeups {
    pub catch_up: CatchUpRequests,
    /// A run that waits in the database may be able to start.
    pub waiting_runs: Notify,
    pub decisions: DecisionRequests,
    /// The database has runs that need recovery. Every host sees this, so recovery runs after a random delay.
    pub stuck_runs: Notify,
    /// A cleanup may be owed.
    pub cleanups: Notify,
    /// The cluster may have events to log.
    pub cluster_log: Notify,
}

/// This host saw waiting runs that need a decision stored, so recovery should run at once.
#[derive(Debug, Default)]
pub(crate) struct DecisionRequests {
    jobs: Mutex<BTreeSet<JobName>>,
    added: Notify,
}

impl DecisionRequests {
    /// Requests a decision on all waiting runs of a job.
    pub(crate) fn request(&self, job: &JobName) {
        self.jobs.lock().insert(job.clone());
        self.added.notify_one();
    }

    /// Requests a decision on the runs whose deadline has passed, which every pass of recovery makes.
    pub(crate) fn request_expired(&self) {
        self.added.notify_one();
    }

    /// Cancel safe.
    pub(crate) async fn requested(&self) {
        self.added.notified().await;
    }

    pub(crate) fn take(&self) -> BTreeSet<JobName> {
        std::mem::take(&mut self.jobs.lock())
    }
}

/// The jobs that need a catch-up scan because one of their triggers may have no run.
#[derive(Debug, Default)]
pub(crate) struct CatchUpRequests {
    jobs: Mutex<Requested>,
    added: Notify,
}

#[derive(Debug, Default)]
struct Requested {
    pending: BTreeSet<JobName>,
    /// Kept until the scan ends, so that an upgrade can hand them over.
    scanning: BTreeSet<JobName>,
    /// The requested jobs that nothing but the start of this daemon has asked for.
    for_startup: BTreeSet<JobName>,
}

impl CatchUpRequests {
    pub(crate) fn request(&self, job: &JobName) {
        self.request_all([job]);
    }

    pub(crate) fn request_all<'a>(&self, jobs: impl IntoIterator<Item = &'a JobName>) {
        let mut requested = self.jobs.lock();
        for job in jobs {
            requested.for_startup.remove(job);
            requested.pending.insert(job.clone());
        }
        self.added.notify_one();
    }

    /// Requests the scan of a daemon that has just started, which it may leave to daemons that start after it.
    pub(crate) fn request_for_startup<'a>(&self, jobs: impl IntoIterator<Item = &'a JobName>) {
        let Requested { pending, for_startup, .. } = &mut *self.jobs.lock();
        for_startup.extend(jobs.into_iter().filter(|job| pending.insert((*job).clone())).cloned());
        self.added.notify_one();
    }

    pub(crate) fn take_startup_requests(&self) -> BTreeSet<JobName> {
        std::mem::take(&mut self.jobs.lock().for_startup)
    }

    /// Returns the jobs whose scan is pending or in progress.
    pub(crate) fn outstanding(&self) -> Vec<JobName> {
        let jobs = self.jobs.lock();
        jobs.pending.union(&jobs.scanning).cloned().collect()
    }

    /// Waits for requests and returns their jobs. Cancel safe.
    pub(crate) async fn begin_scan(&self) -> BTreeSet<JobName> {
        loop {
            {
                let mut jobs = self.jobs.lock();
                let pending = std::mem::take(&mut jobs.pending);
                if !pending.is_empty() {
                    jobs.scanning.extend(pending.iter().cloned());
                    return pending;
                }
            }
            self.added.notified().await;
        }
    }

    pub(crate) fn end_scan(&self, retry: &BTreeSet<JobName>) {
        self.jobs.lock().scanning.clear();
        self.request_all(retry);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_job_that_is_also_requested_for_another_reason_is_not_left_to_other_hosts() {
        let [before, only, after] = ["before", "only", "after"].map(|name| JobName::new(name).unwrap());
        let requests = CatchUpRequests::default();
        requests.request(&before);
        requests.request_for_startup([&before, &only, &after]);
        assert_eq!(requests.begin_scan().await.len(), 3);
        requests.request(&after);
        assert_eq!(requests.take_startup_requests(), BTreeSet::from([only]));
        assert!(requests.take_startup_requests().is_empty());
    }
}
