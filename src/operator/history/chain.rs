//! Finds out where a chain of jobs has stopped for one scheduled time.
//!
//! [`Graph`] holds the `after` dependencies, and [`Records`] what the database has for some jobs and times. A store
//! without chain queries has neither.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use crate::job::Job;
use crate::job::schedule::Schedule;
use crate::store::{MissedRow, OpenStart, RunRow, Store, StoreError};
use crate::trigger::outcome::{Verdict, last_ended};
use crate::trigger::{MissedReason, RangeKind, RunState};

const SECOND: TimeDelta = TimeDelta::seconds(1);

/// The dependencies between jobs. Hosts that disagree about them can cause cycles.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    upstream: Edges,
    downstream: Edges,
    /// When each downstream job got its newest upstream job.
    since: BTreeMap<String, DateTime<Utc>>,
    pruned_through: BTreeMap<String, DateTime<Utc>>,
}

type Edges = BTreeMap<String, BTreeSet<String>>;

impl Graph {
    /// Reads the dependencies that daemons have registered. Cancel safe.
    pub(crate) async fn read(store: &Store) -> Result<Self, StoreError> {
        let mut graph = Self::default();
        for row in store.dependencies().await? {
            graph.add(&row.job, &row.upstream);
            let since = graph.since.entry(row.job.clone()).or_default();
            *since = row.since.max(*since);
            graph.pruned_through.extend(row.pruned_through.map(|through| (row.job, through)));
        }
        Ok(graph)
    }

    /// Adds the dependencies of a job in the local configuration, unless a daemon has registered some.
    pub(crate) fn add_unregistered(&mut self, job: &Job) {
        if job.enabled && !self.upstream.contains_key(job.name.as_str()) {
            job.after.iter().for_each(|upstream| self.add(job.name.as_str(), upstream.as_str()));
        }
    }

    fn add(&mut self, job: &str, upstream: &str) {
        self.upstream.entry(job.to_owned()).or_default().insert(upstream.to_owned());
        self.downstream.entry(upstream.to_owned()).or_default().insert(job.to_owned());
    }

    /// Returns the jobs that have upstream jobs.
    pub(crate) fn downstream_jobs(&self) -> impl Iterator<Item = &str> {
        self.upstream.keys().map(String::as_str)
    }

    /// Returns each job with each of its upstream jobs.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (String, String)> {
        self.upstream.iter().flat_map(|(job, upstream)| upstream.iter().map(|upstream| (job.clone(), upstream.clone())))
    }

    pub(crate) fn ancestors<'a>(&self, jobs: impl IntoIterator<Item = &'a str>) -> BTreeSet<&str> {
        reachable(&self.upstream, jobs, |_| true)
    }

    pub(crate) fn descendants<'a>(&self, jobs: impl IntoIterator<Item = &'a str>) -> BTreeSet<&str> {
        reachable(&self.downstream, jobs, |_| true)
    }

    /// Whether the history of a downstream job no longer shows if it ran for `at`.
    pub(crate) fn is_pruned(&self, job: &str, at: DateTime<Utc>) -> bool {
        self.pruned_through.get(job).is_some_and(|through| *through >= at)
    }

    /// Whether the job already had its upstream jobs at `at`.
    pub(crate) fn applied_at(&self, job: &str, at: DateTime<Utc>) -> bool {
        self.since.get(job).is_none_or(|since| *since <= at)
    }

    /// Returns the causes that keep `job` from running for `at`, for each target on which it has no run. An upstream job
    /// that is itself blocked is replaced by its own causes.
    pub(crate) fn causes<'a>(&'a self, records: &'a Records, job: &str, at: DateTime<Utc>) -> Vec<Vec<Cause<'a>>> {
        if self.is_pruned(job, at) {
            return Vec::new();
        }
        let targets: BTreeSet<_> = self.ancestors([job]).into_iter().flat_map(|job| records.targets(job, at)).collect();
        let of_target = |target: &'a str| {
            let outcome = |job: &str| records.outcome(job, at, target);
            let is_blocked = |job: &str| self.upstream.contains_key(job) && matches!(outcome(job), Outcome::Absent);
            if !is_blocked(job) {
                return None;
            }
            let ends = reachable(&self.upstream, [job], is_blocked).into_iter().filter(|job| !is_blocked(job));
            let causes = ends.map(|job| Cause { job, target, outcome: outcome(job) });
            let causes: Vec<_> = causes.filter(|cause| !matches!(cause.outcome, Outcome::Succeeded(_))).collect();
            (!causes.is_empty()).then_some(causes)
        };
        targets.into_iter().filter_map(of_target).collect()
    }
}

/// Returns the jobs that one or more edges lead to from `starts`. Paths continue only through jobs that `passes` accepts.
fn reachable<'e, 's>(
    edges: &'e Edges,
    starts: impl IntoIterator<Item = &'s str>,
    passes: impl Fn(&str) -> bool,
) -> BTreeSet<&'e str> {
    let mut pending: Vec<&String> = starts.into_iter().filter_map(|job| edges.get(job)).flatten().collect();
    let mut found = BTreeSet::new();
    while let Some(job) = pending.pop() {
        if found.insert(job.as_str()) && passes(job) {
            pending.extend(edges.get(job).into_iter().flatten());
        }
    }
    found
}

/// An upstream job that has not succeeded for a scheduled time and target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cause<'a> {
    pub job: &'a str,
    pub target: &'a str,
    pub outcome: Outcome<'a>,
}

/// The state of one trigger as its downstream jobs see it. They are started by any success, whatever follows it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome<'a> {
    Succeeded(&'a RunRow),
    Active(&'a RunRow),
    /// A rerun was requested, and no host has claimed it yet.
    Requested,
    /// Every run ended without success. This one gives the outcome.
    Ended(&'a RunRow),
    /// The trigger is part of a missed or paused range.
    Unrun(&'a MissedRow),
    Absent,
}

impl<'a> Outcome<'a> {
    pub(crate) fn run(self) -> Option<&'a RunRow> {
        match self {
            Self::Succeeded(run) | Self::Active(run) | Self::Ended(run) => Some(run),
            Self::Requested | Self::Unrun(_) | Self::Absent => None,
        }
    }

    pub(crate) fn verdict(self) -> Option<Verdict> {
        match self {
            Self::Unrun(range) => Some(range.record().verdict),
            _ => self.run().map(RunRow::verdict),
        }
    }

    /// Returns when the trigger was recorded as unsuccessful.
    pub(crate) fn failed_at(self) -> Option<DateTime<Utc>> {
        match self {
            Self::Ended(run) => Some(run.finished_at.unwrap_or(run.scheduled_at)),
            Self::Unrun(range) if is_failure(range) => Some(range.recorded_at),
            _ => None,
        }
    }
}

/// A pause is intended, and the triggers that a restore lost may have run with all their downstream jobs.
fn is_failure(range: &MissedRow) -> bool {
    range.kind == RangeKind::Missed && range.reason != MissedReason::Restored.as_str()
}

/// A missed or paused range, with the schedule that gives the triggers between its ends.
#[derive(Debug)]
struct UnrunRange {
    range: MissedRow,
    schedule: Option<Schedule>,
}

impl UnrunRange {
    fn contains(&self, at: DateTime<Utc>) -> bool {
        let MissedRow { from, to, count, .. } = self.range;
        let is_end = count > 0 && (at == from || at == to);
        is_end || (from..=to).contains(&at) && self.schedule.as_ref().is_some_and(|it| it.has_trigger_at(at))
    }

    /// Returns the triggers within `within`, newest first.
    fn times(&self, within: &Range<DateTime<Utc>>) -> impl Iterator<Item = DateTime<Utc>> {
        let MissedRow { from, to, .. } = self.range;
        let last_through = move |through: DateTime<Utc>| {
            let scheduled = self.schedule.as_ref().and_then(|it| it.count_between(from - SECOND, through).live);
            let ends = [from, to].into_iter().filter(|end| *end <= through && self.contains(*end));
            ends.chain(scheduled.map(|span| span.last)).max()
        };
        let (start, newest) = (within.start, last_through(to.min(within.end - TimeDelta::nanoseconds(1))));
        std::iter::successors(newest, move |at| last_through(*at - SECOND)).take_while(move |at| *at >= start)
    }
}

/// What the database records about some jobs within a range of scheduled times.
#[derive(Debug, Default)]
pub(crate) struct Records {
    /// By scheduled time and job, oldest first.
    runs: BTreeMap<DateTime<Utc>, BTreeMap<String, Vec<RunRow>>>,
    ranges: Vec<UnrunRange>,
    requests: Vec<OpenStart>,
}

impl Records {
    /// Reads the ranges of `jobs` and the pending requests. [`Self::load_runs`] adds the runs. Cancel safe.
    pub(crate) async fn read(store: &Store, jobs: &[&str], within: &Range<DateTime<Utc>>) -> Result<Self, StoreError> {
        let ranges = store.unrun_ranges(jobs, within).await?;
        let ranges = ranges.into_iter().map(|(range, schedule)| UnrunRange { range, schedule }).collect();
        // Requests are read before runs, so that a rerun that is claimed in between is seen.
        Ok(Self { runs: BTreeMap::new(), ranges, requests: store.open_starts().await? })
    }

    /// Reads everything about `jobs` at one scheduled time. Cancel safe.
    pub(crate) async fn read_at(store: &Store, jobs: &[&str], at: DateTime<Utc>) -> Result<Self, StoreError> {
        let mut records = Self::read(store, jobs, &(at..at + TimeDelta::milliseconds(1))).await?;
        let triggers: Vec<_> = jobs.iter().map(|job| (*job, at)).collect();
        records.load_runs(store, &triggers).await?;
        Ok(records)
    }

    /// Replaces the runs with those for the given jobs and scheduled times. Cancel safe.
    pub(crate) async fn load_runs(
        &mut self,
        store: &Store,
        triggers: &[(&str, DateTime<Utc>)],
    ) -> Result<(), StoreError> {
        let mut runs = store.runs_for(triggers).await?;
        runs.sort_by_key(|(_, run)| (run.scheduled_at, run.attempt));
        self.runs.clear();
        for (at, run) in runs.into_iter().filter(|(_, run)| !run.is_withdrawn()) {
            self.runs.entry(at).or_default().entry(run.job.clone()).or_default().push(run);
        }
        Ok(())
    }

    /// Leaves out the reruns that are requested or open, so that each failure stands until it is repaired.
    pub(crate) fn drop_open_reruns(&mut self) {
        self.requests.clear();
        for (at, jobs) in &mut self.runs {
            jobs.values_mut().for_each(|runs| runs.retain(|run| run.state.is_final() || run.scheduled_at == *at));
        }
    }

    /// Returns the scheduled times within `within` at which any of `jobs` may have failed, each with those jobs. A job's
    /// runs are searched from the time that it comes with. Reads the latest `limit` failed triggers, and as many missed
    /// ones, up to `per_range` from one range. Cancel safe.
    pub(crate) async fn failures(
        &self,
        store: &Store,
        jobs: &[(&str, DateTime<Utc>)],
        within: &Range<DateTime<Utc>>,
        (limit, per_range): (u32, usize),
    ) -> Result<BTreeMap<DateTime<Utc>, Vec<String>>, StoreError> {
        let mut failures: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let failed = store.failed_triggers(jobs, within.end, limit).await?;
        let missed = self.ranges.iter().filter(|it| is_failure(&it.range));
        let missed = missed.flat_map(|it| it.times(within).take(per_range).map(|at| (it.range.job.clone(), at)));
        for (job, at) in failed.into_iter().chain(missed.take(limit as usize)) {
            failures.entry(at).or_default().push(job);
        }
        Ok(failures)
    }

    /// Returns the scheduled times within `within` that are part of a missed or paused range.
    pub(crate) fn unrun_times(&self, within: &Range<DateTime<Utc>>) -> impl Iterator<Item = DateTime<Utc>> {
        self.ranges.iter().flat_map(|range| range.times(within))
    }

    /// Returns the runs of a job for a scheduled time, including reruns, oldest first.
    pub(crate) fn runs(&self, job: &str, at: DateTime<Utc>) -> &[RunRow] {
        self.runs.get(&at).and_then(|jobs| jobs.get(job)).map_or(&[], Vec::as_slice)
    }

    /// Returns the targets for which a job has a run or a range at a scheduled time.
    pub(crate) fn targets(&self, job: &str, at: DateTime<Utc>) -> BTreeSet<&str> {
        let ranges = self.ranges.iter().filter(|it| it.range.job == job && it.contains(at));
        let of_runs = self.runs(job, at).iter().map(|run| run.target.as_str());
        of_runs.chain(ranges.map(|it| it.range.target.as_str())).collect()
    }

    /// Whether the trigger itself has a run or a range, as opposed to only reruns.
    pub(crate) fn has_own_record(&self, job: &str, at: DateTime<Utc>, target: &str) -> bool {
        self.runs(job, at).iter().any(|run| run.scheduled_at == at && run.target.as_str() == target)
            || self.ranges.iter().any(|it| it.range.job == job && it.range.target.as_str() == target && it.contains(at))
    }

    pub(crate) fn outcome(&self, job: &str, at: DateTime<Utc>, target: &str) -> Outcome<'_> {
        let runs = || self.runs(job, at).iter().rev().filter(|run| run.target.as_str() == target);
        let is_rerun = |request: &OpenStart| {
            repeats(request, job, at, target) && !runs().any(|run| run.origin.as_str() == request.request.to_string())
        };
        let covers = |it: &&UnrunRange| it.range.job == job && it.range.target.as_str() == target && it.contains(at);
        (runs().find(|run| run.state == RunState::Succeeded).map(Outcome::Succeeded))
            .or_else(|| runs().find(|run| !run.state.is_final()).map(Outcome::Active))
            .or_else(|| self.requests.iter().any(is_rerun).then_some(Outcome::Requested))
            .or_else(|| last_ended(&Vec::from_iter(runs()), |run| run.record(Some(at))).map(Outcome::Ended))
            .or_else(|| self.ranges.iter().find(covers).map(|it| Outcome::Unrun(&it.range)))
            .unwrap_or(Outcome::Absent)
    }
}

/// Whether the request is for a rerun of this trigger.
pub(crate) fn repeats(request: &OpenStart, job: &str, at: DateTime<Utc>, target: &str) -> bool {
    request.job == job
        && request.manual.rerun_of.is_some_and(|of| of.scheduled_at == at)
        && (target.is_empty() || request.host.as_ref().is_some_and(|host| host.as_str() == target))
}
