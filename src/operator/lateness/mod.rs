//! Finds jobs that have stopped running, by comparing the times at which they were due with what has started.
//!
//! The decision uses due times, starts, active runs and excuses. It does not use the state or reason of a run that did
//! not start, so it works even if the code that records those is wrong, or records nothing.
//!
//! One daemon calls [`check`] for the [watches](crate::store::watches) that are due. `due.rs` finds each one's earliest
//! due time without a start, `verdict.rs` counts the time since then, and `cause.rs` explains the result. `holds.rs`
//! knows when a lock was held and which runs are hung. `status` and the alert both read the stored result through
//! [`late_jobs`], so they agree.
//!
//! Any start answers all earlier due times. A single lost time of a frequent job is therefore not noticed here.

mod cause;
mod due;
mod holds;
mod joins;
mod placement;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::HashSet;

use chrono::{DateTime, TimeDelta, Utc};

use self::holds::Holds;
pub(crate) use self::holds::{HungRun, hung_runs};
use self::joins::BlockedJoins;
use self::verdict::{Circumstances, Verdict};
use super::timestamp;
use crate::clock::Periods;
use crate::store::watches::{Availability, ExcusesByJob, Subject, Watch};
use crate::store::{Store, StoreError};

/// A run's start is recorded after a second, so a job that has just reached its limit may have started in time.
const START_RECORDED_WITHIN: TimeDelta = TimeDelta::seconds(2);

/// A job that has started no run since it was due.
#[derive(Clone, Debug)]
pub(crate) struct LateJob {
    pub subject: Subject,
    pub due_at: DateTime<Utc>,
    /// When the count last restarted while the job was late, as when a brief removal has closed its incident.
    pub recounted_at: Option<DateTime<Utc>>,
    pub(super) cause: String,
}

impl LateJob {
    fn of(watch: &Watch) -> Option<Self> {
        let (late_since, due) = watch.late_since.zip(watch.due)?;
        let recounted_at = watch.counted_from.filter(|at| *at > late_since);
        Some(Self { subject: watch.subject.clone(), due_at: due.at, recounted_at, cause: watch.cause.clone() })
    }

    /// States the problem and its cause, without a final period.
    pub(crate) fn reason(&self) -> String {
        format!("no run has started since it was due at {}. {}", timestamp::display(self.due_at), self.cause)
    }

    pub(crate) fn sentence(&self) -> String {
        format!("{}{}.", self.opening(), self.reason())
    }

    pub(super) fn opening(&self) -> String {
        let Subject { job, target } = &self.subject;
        let host = if target.as_str().is_empty() { String::new() } else { format!(" on {}", target.as_str()) };
        format!("Job {job} is late{host}: ")
    }
}

/// Returns the jobs that were late at their last check and have not started since. Cancel safe.
pub(crate) async fn late_jobs(store: &Store, only: Option<&Subject>) -> Result<Vec<LateJob>, StoreError> {
    Ok(still_late(store, only).await?.iter().filter_map(LateJob::of).collect())
}

async fn still_late(store: &Store, only: Option<&Subject>) -> Result<Vec<Watch>, StoreError> {
    let mut watches = store.late_watches(only).await?;
    watches.retain(|watch| watch.rule.late_after.is_some());
    due::settle_started(store, &mut watches, None).await?;
    watches.retain(|watch| watch.late_since.is_some());
    Ok(watches)
}

/// Returns the job if it is among the [`late_jobs`], with the cause as it is now. Cancel safe.
pub(crate) async fn late_job_now(
    store: &Store,
    subject: &Subject,
    now: DateTime<Utc>,
) -> Result<Option<LateJob>, StoreError> {
    let Some(mut watch) = still_late(store, Some(subject)).await?.pop() else { return Ok(None) };
    watch.cause = cause::explain(store, &watch, &store.availability(now).await?, now).await?;
    Ok(LateJob::of(&watch))
}

#[derive(Debug, Default)]
pub(crate) struct Checked {
    /// How many watches were updated or deleted.
    pub count: usize,
    pub newly_late: Vec<LateJob>,
    /// The late jobs that have alerts and no excuse now. An alert may be open already.
    pub to_alert: Vec<Subject>,
}

/// Checks one batch of watches, which takes a single statement if none is due. `has_host_alerts` says whether
/// `host_down` reaches anyone, and so can replace the alerts for the own copies of an absent host. Cancel safe.
pub(crate) async fn check(store: &Store, now: DateTime<Utc>, has_host_alerts: bool) -> Result<Checked, StoreError> {
    let mut watches = store.watches_to_check().await?;
    let joins = BlockedJoins::read(store, &watches, now).await?;
    for watch in watches.iter_mut().filter(|watch| watch.due.is_none() && watch.repeat.is_none()) {
        watch.repeat = joins.due_time(store, watch).await?;
    }
    let excuses = due::update(store, &mut watches, now).await?;
    let (suspects, mut watches): (Vec<_>, Vec<_>) =
        watches.into_iter().partition(|watch| verdict::may_be_late(watch, now));
    let mut checked = Checked::default();
    if let Some(since) = suspects.iter().filter_map(|watch| Some(watch.due?.at)).min() {
        let hosts = store.availability(since).await?;
        let (removed, mut suspects): (Vec<_>, Vec<_>) =
            suspects.into_iter().partition(|watch| hosts.is_removed(&watch.subject));
        store.delete_watches(&removed).await?;
        let judge = Judge { store, hosts, excuses, now, has_host_alerts };
        checked = Checked { count: removed.len(), ..judge.judge_all(&mut suspects).await? };
        watches.append(&mut suspects);
    }
    let saved: HashSet<_> = store.save_watches(&watches).await?.into_iter().collect();
    checked.count += saved.len();
    checked.newly_late.retain(|late| saved.contains(&late.subject));
    Ok(checked)
}

struct Judge<'a> {
    store: &'a Store,
    hosts: Availability,
    excuses: ExcusesByJob,
    now: DateTime<Utc>,
    has_host_alerts: bool,
}

impl Judge<'_> {
    async fn judge_all(&self, watches: &mut [Watch]) -> Result<Checked, StoreError> {
        let now = self.now;
        let mut circumstances = Vec::from_iter(watches.iter().map(|watch| self.circumstances(watch)));
        // The history of a lock is read only if it can change the verdict.
        let over_limit = watches.iter().zip(&circumstances);
        let over_limit = over_limit.filter(|(watch, it)| verdict::judge(watch, it, now) == Verdict::BecomesLate);
        let over_limit: Vec<_> = over_limit.map(|(watch, _)| watch).collect();
        let holds = Holds::read(self.store, &over_limit, now).await?;
        let undecided = if over_limit.is_empty() { HashSet::new() } else { self.with_undecided_miss().await? };
        let mut checked = Checked::default();
        for (watch, circumstances) in watches.iter_mut().zip(&mut circumstances) {
            if undecided.contains(&watch.subject) && watch.late_since.is_none() {
                watch.check_at = now + TimeDelta::seconds(5);
                continue;
            }
            circumstances.lock_held = holds.of(watch);
            if verdict::judge(watch, circumstances, now) == Verdict::BecomesLate
                && let Some(start) = placement::consider(self.store, &self.hosts, watch, circumstances).await?
                && start <= now
            {
                due::settle(watch, start);
                watch.check_at = now;
                continue;
            }
            let verdict = verdict::judge(watch, circumstances, now);
            if verdict == Verdict::BecomesLate
                && verdict::judge(watch, circumstances, now - START_RECORDED_WITHIN) != verdict
            {
                watch.check_at = now + START_RECORDED_WITHIN;
                continue;
            }
            verdict::apply(watch, verdict, now);
            if verdict == Verdict::BecomesLate || cause::is_outdated(watch, &self.hosts, now) {
                watch.cause = cause::explain(self.store, watch, &self.hosts, now).await?;
            }
            if verdict == Verdict::BecomesLate {
                checked.newly_late.extend(LateJob::of(watch));
            }
            if matches!(verdict, Verdict::BecomesLate | Verdict::StaysLate) && watch.rule.has_alerts {
                checked.to_alert.push(watch.subject.clone());
            }
        }
        Ok(checked)
    }

    /// If an outage has caused the miss, the job gets more time to resume.
    async fn with_undecided_miss(&self) -> Result<HashSet<Subject>, StoreError> {
        let heads = self.store.poll_outbox().await?.0;
        Ok(heads
            .iter()
            .filter(|head| head.is_recent_miss())
            .map(|head| Subject::new(&head.job, &head.target))
            .collect())
    }

    fn circumstances(&self, watch: &Watch) -> Circumstances {
        let (Self { hosts, now, .. }, subject) = (self, &watch.subject);
        let bounds = watch.due.map_or(*now, |due| due.at)..*now + TimeDelta::seconds(1);
        Circumstances {
            excused: self.excuses.of(subject).periods(&bounds).union(&hosts.drains_across_edits(watch)),
            lock_held: Periods::default(),
            without_host_since: hosts.without_host_across_edits(watch, *now),
            is_left_to_host_down: self.has_host_alerts && hosts.is_on_absent_host(subject),
        }
    }
}
