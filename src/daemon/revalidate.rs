//! Applies reloads to triggers that waited: for their rank, for a run slot or for the database.
//!
//! Pauses, drained hosts and cancellations need no check here, because the claim itself tests them in the database.

use std::sync::Arc;

use chrono::TimeDelta;

use super::Shared;
use super::queue::Due;
use crate::job::Job;

impl Shared {
    /// Returns a scheduled trigger with its job's current definition, or `None` if this host must not run it any more:
    /// the job was removed, disabled or moved, or its schedule no longer includes this time.
    pub(super) fn revalidate(&self, due: &Due) -> Option<Due> {
        let job = self.plan().get(&due.job.name).cloned()?;
        let still_applies = || {
            self.site.may_run(&job)
                && job.placement.run_on == due.job.placement.run_on
                && job.schedule.next_after(due.at - TimeDelta::seconds(1)) == Some(due.at)
        };
        (Arc::ptr_eq(&job, &due.job) || still_applies()).then_some(Due { job, at: due.at })
    }

    /// Whether a job is still enabled and would be executed exactly as this definition says.
    pub(super) fn is_current(&self, job: &Arc<Job>) -> bool {
        // The serialized form is what a running job needs: everything except the schedule.
        let execution = |job: &Job| serde_json::to_value(job).ok();
        self.plan().get(&job.name).is_some_and(|now| Arc::ptr_eq(now, job) || execution(now) == execution(job))
    }
}
