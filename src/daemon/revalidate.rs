//! Applies reloads to triggers that waited: for their rank, for a run slot, for the database or for their lock.
//!
//! Pauses, drained hosts and cancellations need no check here, because the claim itself tests them in the database.

use std::sync::Arc;

use chrono::TimeDelta;

use super::Shared;
use super::queue::Due;
use crate::job::{Job, OnCrash};
use crate::store::{Cancel, StoreError, WaitingRun};
use crate::trigger::{Origin, TriggerKind};

/// Allows for the error in this host's estimate of the database clock.
const CLOCK_ERROR: TimeDelta = TimeDelta::seconds(1);

impl Shared {
    /// Returns a scheduled trigger with its job's current definition, or `None` if this host must not run it any more:
    /// the job was removed, disabled or moved, or its schedule no longer includes this time.
    pub(super) fn revalidate(&self, due: &Due) -> Option<Due> {
        let job = self.plan().get(&due.job.name).cloned()?;
        let still_applies = || {
            self.site.may_run(&job)
                && job.placement.run_on == due.job.placement.run_on
                && job.schedule.has_trigger_at(due.at)
        };
        (Arc::ptr_eq(&job, &due.job) || still_applies()).then_some(Due { job, at: due.at })
    }

    /// Whether a job is still enabled and would be executed exactly as this definition says.
    pub(super) fn is_current(&self, job: &Arc<Job>) -> bool {
        // The serialized form is what a running job needs: everything except the schedule.
        let execution = |job: &Job| serde_json::to_value(job).ok();
        self.plan().get(&job.name).is_some_and(|now| Arc::ptr_eq(now, job) || execution(now) == execution(job))
    }

    /// Returns why a run that waits in the database must not start under its job's current definition.
    pub(super) fn why_obsolete(&self, waiting: &WaitingRun) -> Option<&'static str> {
        let plan = self.plan();
        let (job, trigger) = (plan.get(&waiting.trigger.job).filter(|job| self.site.may_run(job))?, &waiting.trigger);
        match waiting.kind {
            TriggerKind::Rerun if job.on_crash == OnCrash::Record => Some("the job no longer has on_crash = \"rerun\""),
            TriggerKind::Schedule | TriggerKind::CatchUp
                if trigger.origin == Origin::schedule()
                    && !(job.schedule.has_trigger_at(trigger.scheduled_at)
                        && trigger.target == self.site.target(job)) =>
            {
                Some("the job's schedule no longer includes this time")
            }
            _ => None,
        }
    }

    /// Cancels obsolete runs, which would otherwise block newer triggers from waiting. While hosts disagree about a job,
    /// its runs are left to the hosts whose definition still wants them.
    pub(super) async fn cancel_obsolete(&self, waiting: &[WaitingRun]) -> Result<(), StoreError> {
        for run in waiting.iter().filter(|run| self.why_obsolete(run).is_some()) {
            let (plan, name) = (self.plan(), &run.trigger.job);
            let (Some(job), Some(digest)) = (plan.get(name), plan.digest_of(name)) else { continue };
            // A run scheduled since this host loaded the job comes from another definition, even if the database does not
            // show one: its host may not have registered it yet, or may look dead after an outage.
            if run.trigger.scheduled_at > self.in_force().of(name).since + CLOCK_ERROR {
                continue;
            }
            // Another host may have scheduled the run by time zone rules that this one has not read yet.
            if self.has_final_triggers(job, run.trigger.scheduled_at).await
                && self.store.all_hosts_have(name, digest).await?
                && Arc::ptr_eq(&plan, &self.plan())
                && let Some(why) = self.why_obsolete(run)
            {
                let cancel = Cancel { by: self.site.host.to_string(), reason: Some(why.to_owned()) };
                self.store.request_cancel(run.run, &cancel).await?;
            }
        }
        Ok(())
    }
}
