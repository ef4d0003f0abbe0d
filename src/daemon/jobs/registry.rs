//! Holds the current jobs, and checks work that has waited against them.
//!
//! A reload can arrive while a trigger waits for its rank, a run slot, the database or its lock. Pauses, drains and
//! cancellations need no such check, because the claim itself tests them in the database.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::definition_history::{DatedJobs, DefinitionHistory, Definitions, DefinitionsSnapshot};
use super::host_record::RecordUpkeep;
use super::job_set::JobSet;
use super::overwritten::OtherJobSets;
use crate::daemon::context::Context;
use crate::job::{Job, JobName};
use crate::operator::pause::planned_for;
use crate::store::PausedJob;
use crate::store::pause_windows::PauseWindow;
use crate::trigger::ManualDetails;
use crate::trigger::waiting::{Definition, WaitFacts};

#[derive(Debug)]
pub(crate) struct JobRegistry {
    ctx: Arc<Context>,
    current: watch::Sender<Arc<JobSet>>,
    /// The last set that was recorded in the database. Catch-up uses it, or it would mistake an edit for missed triggers.
    registered: Mutex<Arc<JobSet>>,
    definitions: Mutex<Definitions>,
    /// The pauses as of the last heartbeat, for offline runs.
    pauses: Mutex<Vec<PausedJob>>,
    pause_windows: Mutex<Vec<PauseWindow>>,
    pub(crate) upkeep: RecordUpkeep,
    pub(crate) others: OtherJobSets,
}

impl JobRegistry {
    pub(crate) fn new(ctx: Arc<Context>, jobs: Arc<JobSet>) -> Self {
        Self {
            ctx,
            current: watch::Sender::new(jobs.clone()),
            registered: Mutex::new(jobs),
            definitions: Mutex::new(Definitions::new(DateTime::UNIX_EPOCH)),
            pauses: Mutex::default(),
            pause_windows: Mutex::default(),
            upkeep: RecordUpkeep::default(),
            others: OtherJobSets::default(),
        }
    }

    pub(crate) fn current(&self) -> Arc<JobSet> {
        self.current.borrow().clone()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Arc<JobSet>> {
        self.current.subscribe()
    }

    /// Makes `jobs` current and returns the previous set.
    pub(crate) fn replace(&self, jobs: &Arc<JobSet>) -> Arc<JobSet> {
        let old = self.current.send_replace(jobs.clone());
        self.definitions.lock().record_reload(&old, jobs, self.ctx.clock.now());
        old
    }

    /// Moves the current jobs to the cluster's time zone rules, and returns the names of those that it changed.
    pub(super) fn follow_cluster_rules(&self) -> Vec<JobName> {
        let mut changed = Vec::new();
        self.current.send_if_modified(|jobs| {
            changed = JobSet::follow_cluster_rules(jobs);
            !changed.is_empty()
        });
        changed
    }

    /// Returns the registered jobs, moved to the time zone rules that were read last.
    pub(crate) fn registered(&self) -> Arc<JobSet> {
        let mut jobs = self.registered.lock();
        JobSet::follow_cluster_rules(&mut jobs);
        jobs.clone()
    }

    pub(crate) fn registered_digest(&self) -> String {
        self.registered.lock().digest.clone()
    }

    /// Whether a reload has given this host the job or changed its `run_on`, and the database does not know that yet.
    pub(crate) fn awaits_registration(&self, name: &JobName) -> bool {
        let run_on =
            |jobs: &JobSet| jobs.enabled(name).filter(|job| self.ctx.host.may_run(job)).map(|job| job.placement.run_on);
        run_on(&self.current()).is_some_and(|current| run_on(&self.registered.lock()) != Some(current))
    }

    pub(super) fn set_registered(&self, jobs: Arc<JobSet>) {
        *self.registered.lock() = jobs;
    }

    pub(crate) fn history(&self, job: &JobName) -> DefinitionHistory {
        self.definitions.lock().history(job)
    }

    /// The history begins at the first of the `reloads` that came before the start, or else at `started_at`.
    pub(crate) fn start_history(&self, started_at: DateTime<Utc>, reloads: &[DatedJobs]) {
        let begins_at = reloads.first().map_or(started_at, |(_, at)| *at);
        *self.definitions.lock() = Definitions::new(begins_at).followed_by(reloads);
    }

    pub(crate) fn history_snapshot(&self) -> DefinitionsSnapshot {
        self.definitions.lock().snapshot(&self.current())
    }

    /// The jobs that differ from the snapshot take effect at the first of the `reloads` before the start, or else now.
    pub(crate) fn restore_history(&self, snapshot: DefinitionsSnapshot, reloads: &[DatedJobs]) {
        let (jobs, edited_at) = reloads.first().cloned().unwrap_or_else(|| (self.current(), self.ctx.clock.now()));
        *self.definitions.lock() = Definitions::from_snapshot(snapshot, &jobs, edited_at).followed_by(reloads);
    }

    pub(crate) fn set_pauses(&self, pauses: Vec<PausedJob>) {
        *self.pauses.lock() = pauses;
    }

    pub(crate) fn set_pause_windows(&self, windows: Vec<PauseWindow>) {
        *self.pause_windows.lock() = windows;
    }

    /// Whether a pause that was in effect or planned at the last heartbeat applies at `at`.
    pub(crate) fn was_paused(&self, job: &JobName, at: DateTime<Utc>) -> bool {
        let applies = |pause: &PausedJob| pause.job == job.as_str() && pause.until.is_none_or(|until| until > at);
        self.pauses.lock().iter().any(applies)
            || planned_for(&self.pause_windows.lock(), job.as_str()).any(|it| it.contains(at))
    }

    /// Returns the current definition for a trigger of `job`, or `None` if this host must no longer run the trigger: the
    /// job was removed, disabled or moved, or its schedule no longer includes this time.
    pub(crate) fn revalidate(&self, job: &Arc<Job>, scheduled_at: DateTime<Utc>) -> Option<Arc<Job>> {
        let current = self.current().enabled(&job.name).cloned()?;
        let still_applies = || {
            self.ctx.host.may_run(&current)
                && current.placement.run_on == job.placement.run_on
                && current.schedule.has_trigger_at(scheduled_at)
        };
        (Arc::ptr_eq(&current, job) || still_applies()).then_some(current)
    }

    /// Whether a job is still enabled and would be executed exactly as this definition says.
    pub(crate) fn is_current(&self, job: &Arc<Job>) -> bool {
        // The serialized form is what a running job needs: everything except the schedule.
        let execution = |job: &Job| serde_json::to_value(job).ok();
        self.current().enabled(&job.name).is_some_and(|now| Arc::ptr_eq(now, job) || execution(now) == execution(job))
    }

    /// Returns what the decision on a waiting run needs of its job, if that is enabled among `jobs`. It assumes that all
    /// hosts have the same definition.
    pub(crate) fn definition<'a>(&self, jobs: &'a JobSet, run: &WaitFacts) -> Option<Definition<'a>> {
        let job = jobs.enabled(&run.trigger.job)?;
        let loaded_at = self.definitions.lock().loaded_at(&job.name);
        let upstream_backlog = run.on_time_runs_ahead.map_or(0, |_| jobs.upstream_backlog(job));
        Some(Definition { job, loaded_at, is_agreed: true, upstream_backlog })
    }
}

/// Whether this definition accepts the parameters of a manual trigger. Another host may have a newer one that does.
pub(crate) fn accepts_parameters(job: &Job, details: &ManualDetails) -> bool {
    job.validate_with_inherited(&details.parameters).is_ok()
}

/// Whether the configuration files were valid when they were last read. Clones share the flag.
#[derive(Clone, Debug)]
pub struct ConfigValidity(Arc<Mutex<Option<String>>>);

impl ConfigValidity {
    pub(crate) fn valid() -> Self {
        Self(Arc::default())
    }

    /// Records the result of reading the files, with the words for an alert.
    pub(crate) fn set_problem(&self, problem: Option<String>) {
        *self.0.lock() = problem;
    }

    pub(crate) fn problem(&self) -> Option<String> {
        self.0.lock().clone()
    }

    /// Returns whether the files were valid.
    pub fn get(&self) -> bool {
        self.0.lock().is_none()
    }
}
