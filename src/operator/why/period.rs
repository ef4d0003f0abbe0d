//! Surveys all triggers of a job in a period, with a few queries for each thousand of them.
//!
//! A [`Period`] only classifies the triggers. The caller explains those that it chooses with
//! [`Evidence`](super::Evidence).

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use super::outcome::{Cause, ON_TIME_WITHIN, Outcome};
use super::unclaimed::pause_at;
use super::{ChainEvidence, Finding, JobContext, daemons};
use crate::job::schedule::ScheduleHistory;
use crate::job::{Job, JobName, RunOn};
use crate::operator::downtime::{Uptime, splay};
use crate::operator::full_hosts::SlotWait;
use crate::operator::history::chain::Graph;
use crate::operator::orphans::Orphans;
use crate::store::{Attempt, PauseDetails, PausedJob, Store, StoreError};
use crate::trigger::RunState;

/// The most attempts that [`Store::attempts`] returns.
const PAGE: usize = 1_000;

/// More than the triggers of a day.
const MAX_UPSTREAM_FAILURES: u32 = 100_000;

/// The search for the latest trigger that went wrong ends at this age, or after this many triggers.
const MAX_SEARCH_AGE: TimeDelta = TimeDelta::days(366);
const MAX_SEARCHED: usize = 20_000;

const MILLISECOND: TimeDelta = TimeDelta::milliseconds(1);

/// What is known about a job, apart from its triggers.
pub(crate) struct Subject<'a> {
    pub name: &'a JobName,
    /// The definition on this host.
    pub job: Option<&'a Job>,
    pub context: JobContext,
    pub graph: Graph,
    pub uptime: Uptime,
    /// Their triggers may not have been recorded yet.
    pub ended_pauses: Vec<PausedJob>,
    pub slot_waits: Vec<SlotWait>,
    /// The registered schedules, which say what was due before the last edit.
    pub schedules: ScheduleHistory,
}

/// The triggers of a period, by scheduled time. Each has at least one cause.
#[derive(Debug, Default)]
pub(crate) struct Period(BTreeMap<DateTime<Utc>, Vec<Cause>>);

/// The triggers that did not simply run on time and have the same causes.
#[derive(Debug)]
pub(crate) struct Exception {
    pub outcome: Outcome,
    /// Oldest first.
    pub streaks: Vec<Streak>,
    /// The last scheduled time.
    pub latest: DateTime<Utc>,
}

/// Consecutive triggers.
#[derive(Debug)]
pub(crate) struct Streak {
    pub from: DateTime<Utc>,
    pub to: DateTime<Utc>,
    pub count: usize,
}

/// Reads the schedules of a job. With `run_on = "every"`, those of the host that registered an edit last. Cancel safe.
pub(crate) async fn read_schedules(store: &Store, job: &JobName) -> Result<ScheduleHistory, StoreError> {
    let targets = store.schedules(&[job.as_str()]).await?;
    let latest = targets.into_iter().max_by_key(|row| (row.is_active, row.history.edited_at()));
    Ok(latest.map_or_default(|row| row.history))
}

impl Subject<'_> {
    /// Returns the job with the schedule that it had at a time before the last edit. Otherwise returns `None`.
    pub(crate) fn before_edit(&self, at: DateTime<Utc>) -> Option<Job> {
        let job = self.job.filter(|_| self.schedules.edited_at().is_some_and(|edited_at| at <= edited_at))?;
        Some(job.with_schedule(self.schedules.at(at)?.clone()))
    }

    fn ended_pause_at(&self, at: DateTime<Utc>) -> Option<&PausedJob> {
        self.ended_pauses.iter().find(|pause| pause.from <= at && Some(at) < pause.until)
    }

    /// Returns the context with the pause that contained `at`, which need not be the latest.
    pub(crate) fn context_at(&self, at: DateTime<Utc>) -> JobContext {
        let mut context = self.context.clone();
        if let (Some(standing), Some(pause)) = (&mut context.job, self.ended_pause_at(at)) {
            let PausedJob { by, reason, from, until, .. } = pause.clone();
            standing.pause = Some(PauseDetails { by, reason, from: Some(from), until });
            standing.is_paused = false;
        }
        context
    }

    /// Classifies the triggers of the schedule and those on record. Cancel safe.
    pub(crate) async fn survey(&self, store: &Store, within: &Range<DateTime<Utc>>) -> Result<Period, StoreError> {
        let mut period = Period::default();
        let schedule = self.job.filter(|job| job.enabled).map(|job| &job.schedule);
        let since_edit = self.schedules.edited_at().map_or(within.start, |at| within.start.max(at + MILLISECOND));
        let current = schedule.into_iter().flat_map(|it| it.times_within(since_edit..within.end));
        period.0.extend(self.schedules.former_times(within.clone()).chain(current).map(|at| (at, Vec::new())));
        self.add_runs(store, within, &mut period).await?;
        self.add_ranges(store, within, &mut period).await?;
        self.add_blocked(store, within, &mut period).await?;
        for wait in self.slot_waits.iter().filter(|wait| within.contains(&wait.scheduled_at)) {
            let cause = Cause::new(Outcome::Unclaimed, wait.target.as_str(), "full");
            period.0.entry(wait.scheduled_at).or_default().push(cause);
        }
        let mut downtimes = HashMap::new();
        for (at, causes) in &mut period.0 {
            if causes.is_empty() {
                causes.push(Cause::new(self.outcome_without_record(*at), "", ""));
            }
            for cause in causes.iter_mut().filter(|it| it.is_off_schedule || it.outcome == Outcome::Unrecorded) {
                let of_target = downtimes.entry(cause.target.clone());
                let of_target = of_target.or_insert_with(|| self.uptime.downtimes(self.job, &cause.target));
                cause.down_from = of_target.at(*at).map(|downtime| downtime.from);
            }
        }
        self.mark_made_up(store, &mut period).await?;
        Ok(period)
    }

    /// Surveys ever earlier periods until one has a trigger that did not run on time. Returns the start of the last one,
    /// and the triggers since then that are on record or should be. Cancel safe.
    pub(crate) async fn search(&self, store: &Store) -> Result<(DateTime<Utc>, Period), StoreError> {
        let now = self.context.now;
        let (mut since, mut length) = (now, TimeDelta::minutes(10));
        let (mut all, mut searched) = (Period::default(), 0);
        while all.was_on_schedule() && searched < MAX_SEARCHED && now - since < MAX_SEARCH_AGE {
            let within = (since - length).max(now - MAX_SEARCH_AGE)..since;
            let mut period = self.survey(store, &within).await?;
            searched += period.0.len();
            period.0.retain(|_, causes| ![Outcome::Pruned, Outcome::Unrecorded].contains(&outcome(causes)));
            all.0.append(&mut period.0);
            (since, length) = (within.start, length * 2);
        }
        Ok((since, all))
    }

    /// Returns the downtimes that keep the job from running on some or all of its hosts at the moment.
    pub(crate) fn current_downtimes(&self) -> Vec<Finding> {
        let runs_on_every_host = self.job.is_some_and(|job| job.placement.run_on == RunOn::Every);
        let watermarks = self.context.job.iter().filter(|_| runs_on_every_host).flat_map(|it| &it.caught_up_through);
        let targets = std::iter::once("").chain(watermarks.map(|(target, _)| target.as_str()));
        let downtime = |target| self.uptime.downtimes(self.job, target).at(self.context.now).cloned();
        let mut downtimes = Vec::from_iter(targets.filter_map(downtime));
        downtimes.dedup();
        downtimes.iter().map(daemons::downtime_finding).collect()
    }

    async fn add_runs(
        &self,
        store: &Store,
        within: &Range<DateTime<Utc>>,
        period: &mut Period,
    ) -> Result<(), StoreError> {
        let mut next = Some(within.start);
        while let Some(from) = next.take() {
            let mut page = store.attempts(self.name, &(from..within.end)).await?;
            // The last time of a full page may be incomplete, so the next page starts with it.
            if let Some(last) = page.get(PAGE - 1).map(|attempt| attempt.row.scheduled_at) {
                let end = last.max(from + MILLISECOND);
                page.retain(|attempt| attempt.row.scheduled_at < end);
                next = Some(end);
            }
            let is_same_trigger = |Attempt { row: a, .. }: &Attempt, Attempt { row: b, .. }: &Attempt| {
                (a.scheduled_at, &a.target, &a.origin) == (b.scheduled_at, &b.target, &b.origin)
            };
            let orphans = Orphans::read(store, &Vec::from_iter(page.iter().map(|attempt| &attempt.row))).await?;
            for attempts in page.chunk_by(is_same_trigger) {
                let first = &attempts[0];
                let splay = self.job.map(|job| splay(Some(job), first.row.target.as_str()));
                let mut cause = Cause::of_attempts(attempts, splay);
                cause.went_wrong |= attempts.iter().any(|attempt| orphans.includes(&attempt.row));
                period.0.entry(first.row.scheduled_at).or_default().push(cause);
            }
        }
        Ok(())
    }

    async fn add_ranges(
        &self,
        store: &Store,
        within: &Range<DateTime<Utc>>,
        period: &mut Period,
    ) -> Result<(), StoreError> {
        for (range, stored) in store.unrun_ranges(&[self.name.as_str()], within).await? {
            let overlap = range.from.max(within.start)..(range.to + MILLISECOND).min(within.end);
            let is_current = self.schedules.edited_at().is_none_or(|at| at < range.from);
            let schedule = self.job.filter(|_| is_current).map(|job| &job.schedule).or(stored.as_ref());
            // The ends are triggers even if the schedule has changed since.
            let ends = [range.from, range.to].into_iter().filter(|end| range.count > 0 && within.contains(end));
            let cause = Cause::of_range(&range);
            for at in schedule.into_iter().flat_map(|it| it.times_within(overlap.clone())).chain(ends) {
                let causes = period.0.entry(at).or_default();
                // A range can span triggers that have runs.
                if causes.iter().all(|other| other.target != cause.target) {
                    causes.push(cause.clone());
                }
            }
        }
        Ok(())
    }

    async fn add_blocked(
        &self,
        store: &Store,
        within: &Range<DateTime<Utc>>,
        period: &mut Period,
    ) -> Result<(), StoreError> {
        let mut chain = ChainEvidence::gather(store, &self.graph, self.name, within, MAX_UPSTREAM_FAILURES).await?;
        for times in std::mem::take(&mut chain.failure_times).chunks(PAGE) {
            chain.load(store, times).await?;
            for at in times {
                for (target, upstream) in chain.blockers(*at) {
                    period.0.entry(*at).or_default().push(Cause::new(Outcome::Blocked, target, upstream));
                }
            }
        }
        Ok(())
    }

    /// Follows the order of the findings for such a trigger.
    fn outcome_without_record(&self, at: DateTime<Utc>) -> Outcome {
        let JobContext { job: standing, now, .. } = &self.context;
        if at + splay(self.job, "") + ON_TIME_WITHIN > *now {
            return Outcome::NotDue;
        }
        let Some(standing) = standing else { return Outcome::Unrecorded };
        if standing.pruned_through.is_some_and(|through| through >= at) {
            Outcome::Pruned
        } else if pause_at(standing, at).is_some() || self.ended_pause_at(at).is_some() {
            Outcome::Paused
        } else if standing.caught_up_through.iter().any(|(_, through)| *through < at) {
            Outcome::Unclaimed
        } else {
            Outcome::Unrecorded
        }
    }

    async fn mark_made_up(&self, store: &Store, period: &mut Period) -> Result<(), StoreError> {
        let unsuccessful = period.0.iter().filter(|(_, causes)| outcome(causes).can_be_made_up());
        let triggers = Vec::from_iter(unsuccessful.map(|(at, _)| (self.name.as_str(), *at)));
        for triggers in triggers.chunks(PAGE) {
            let runs = store.runs_for(triggers).await?;
            for (at, run) in runs.into_iter().filter(|(_, run)| run.state == RunState::Succeeded) {
                let of_target =
                    period.0.get_mut(&at).into_iter().flatten().filter(|it| it.target == run.target.as_str());
                of_target.filter(|it| it.outcome.can_be_made_up()).for_each(|it| it.outcome = Outcome::MadeUp);
            }
        }
        Ok(())
    }
}

fn outcome(causes: &[Cause]) -> Outcome {
    causes.iter().map(|cause| cause.outcome).max().unwrap_or(Outcome::Unrecorded)
}

impl Period {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the triggers, oldest first.
    pub(crate) fn outcomes(&self) -> impl DoubleEndedIterator<Item = (DateTime<Utc>, Outcome)> {
        self.0.iter().map(|(at, causes)| (*at, outcome(causes)))
    }

    pub(crate) fn counts(&self) -> BTreeMap<Outcome, usize> {
        let mut counts = BTreeMap::new();
        self.outcomes().for_each(|(_, outcome)| *counts.entry(outcome).or_default() += 1);
        counts
    }

    pub(crate) fn was_on_schedule(&self) -> bool {
        !self.0.values().flatten().any(|cause| cause.is_off_schedule)
    }

    pub(crate) fn latest_gone_wrong(&self) -> Option<DateTime<Utc>> {
        self.0.iter().rfind(|(_, causes)| causes.iter().any(|cause| cause.went_wrong)).map(|(at, _)| *at)
    }

    /// Returns the exceptions, ordered by their first trigger.
    pub(crate) fn exceptions(&self) -> Vec<Exception> {
        let mut exceptions: Vec<Exception> = Vec::new();
        let mut positions: BTreeMap<Vec<&Cause>, usize> = BTreeMap::new();
        let mut previous = None;
        for (&at, causes) in &self.0 {
            let mut causes = Vec::from_iter(causes.iter().filter(|cause| cause.outcome != Outcome::OnTime));
            causes.sort();
            let Some(outcome) = causes.last().map(|cause| cause.outcome) else {
                previous = None;
                continue;
            };
            let position = *positions.entry(causes).or_insert_with(|| {
                exceptions.push(Exception { outcome, streaks: Vec::new(), latest: at });
                exceptions.len() - 1
            });
            let exception = &mut exceptions[position];
            exception.latest = at;
            match exception.streaks.last_mut().filter(|_| previous == Some(position)) {
                Some(streak) => (streak.to, streak.count) = (at, streak.count + 1),
                None => exception.streaks.push(Streak { from: at, to: at, count: 1 }),
            }
            previous = Some(position);
        }
        exceptions
    }
}

impl Exception {
    pub(crate) fn count(&self) -> usize {
        self.streaks.iter().map(|streak| streak.count).sum()
    }
}
