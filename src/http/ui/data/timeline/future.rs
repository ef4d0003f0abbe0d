//! The part of the timeline that lies ahead: the forecast, as tracks that are laid out like those of the past.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tokio::sync::Semaphore;

use super::span::Span;
use super::tracks::{LockTracks, Track};
use crate::contention::forecast::{ExpectedRun, Forecast, Outcome, Pace, Question, Refused, Situation, forecast};
use crate::contention::{BlockedTrigger, Blocker, HoldOutcome, Holder, LaneHold, WaitOutcome};
use crate::daemon::JobSet;
use crate::fleet::HostName;
use crate::job::{Job, JobName};
use crate::lock::Resource;
use crate::operator::forecast::read_situation;
use crate::store::{LockCount, Store, StoreError};

/// The most expected runs in a chart. They take about 15 MB for as long as it is cached.
const MAX_DRAWN: usize = 40_000;

/// The most rows of the table, and the most that a job gets for its clashes and for its other runs.
const MAX_ROWS: usize = 100;
const ROWS_PER_JOB: usize = 2;

/// What a chart is loaded from.
#[derive(Clone, Copy)]
pub struct Sources<'a> {
    pub store: &'a Store,
    pub plan: &'a JobSet,
    pub host: &'a HostName,
    /// A forecast is computed only with a permit.
    pub forecast_turn: &'a Arc<Semaphore>,
}

/// What a chart shows of the future.
pub struct FutureQuery {
    pub now: DateTime<Utc>,
    pub span: Span,
    /// All locks if `None`.
    pub lock: Option<Resource>,
    /// The locks that have a lane because of their past.
    pub past_lanes: HashSet<String>,
    pub max_lanes: usize,
}

/// The part of a forecast that the page needs.
#[derive(Debug)]
pub struct Prediction {
    /// Its tally counts all runs in the span, but it lists only the rows of the table.
    pub forecast: Forecast,
    pub unlisted_runs: usize,
    /// The number of locks that are expected to be used, including those without a lane.
    pub total_locks: usize,
    pub drawn_runs: usize,
    /// The runs from this time on are not drawn.
    pub cut_off: Option<DateTime<Utc>>,
}

/// Returns the prediction and its tracks, beginning with the locks that block the most.
pub async fn predict(
    Sources { store, plan, host, forecast_turn }: Sources<'_>,
    query: FutureQuery,
) -> Result<Result<(Prediction, Vec<LockTracks>), Refused>, StoreError> {
    let unusable = |error: &dyn std::error::Error| StoreError::Unusable(error.to_string());
    let turn = forecast_turn.clone().acquire_owned().await.map_err(|error| unusable(&error))?;
    let jobs: Vec<Arc<Job>> = plan.jobs().cloned().collect();
    let situation = read_situation(store, &Vec::from_iter(jobs.iter().map(AsRef::as_ref)), host, query.now).await?;
    let play = move || {
        // The thread goes on if the page times out, so it must be the one to end the turn.
        let _turn = turn;
        query.play(&jobs, &situation).map(|forecast| query.select(forecast))
    };
    // This can take a second, which must not delay heartbeats.
    tokio::task::spawn_blocking(play).await.map_err(|error| unusable(&error))
}

impl FutureQuery {
    /// Returns the forecast with only the runs in the span and on the requested lock.
    fn play(&self, jobs: &[Arc<Job>], situation: &Situation) -> Result<Forecast, Refused> {
        let (lock, period) = (self.lock.as_ref(), (self.span.to - self.now).to_std().unwrap_or_default());
        let jobs: Vec<&Job> = jobs.iter().map(AsRef::as_ref).collect();
        let uses_lock = |job: &&&Job| lock.is_some_and(|it| it.as_str().starts_with(job.resource.as_str()));
        let selected: Vec<JobName> = jobs.iter().filter(uses_lock).map(|job| job.name.clone()).collect();
        let jobs = if lock.is_some() && selected.is_empty() { Vec::new() } else { jobs };
        let mut forecast =
            forecast(&jobs, situation, Question { period, jobs: &selected, pace: Pace::Typical, with_advice: false })?;
        forecast.runs.retain(|run| {
            let (Outcome::Runs { to: end, .. } | Outcome::Dropped { at: end, .. }) = run.outcome;
            end >= self.span.from && lock.is_none_or(|lock| lock.as_str() == run.lock)
        });
        forecast.tally = forecast.runs.iter().collect();
        Ok(forecast)
    }

    fn select(&self, mut forecast: Forecast) -> (Prediction, Vec<LockTracks>) {
        let runs = std::mem::take(&mut forecast.runs);
        forecast.runs = self.rows(&runs);
        let (lanes, total_locks) = self.lanes(&runs);
        let mut in_lanes = runs.iter().filter(|run| lanes.contains(run.lock.as_str()));
        let drawn = Vec::from_iter(in_lanes.by_ref().take(MAX_DRAWN));
        let (unlisted_runs, cut_off) = (runs.len() - forecast.runs.len(), in_lanes.next().map(|run| run.due_at));
        let prediction = Prediction { forecast, unlisted_runs, total_locks, drawn_runs: drawn.len(), cut_off };
        (prediction, future_tracks(&drawn, self.span))
    }

    /// A frequent job would crowd out the others, so only its first runs and first clashes are listed.
    fn rows(&self, runs: &[ExpectedRun]) -> Vec<ExpectedRun> {
        let mut counts = HashMap::<_, usize>::new();
        let is_early = |run: &&ExpectedRun| {
            let count = counts.entry((run.subject.clone(), run.is_clash())).or_default();
            *count += 1;
            *count <= ROWS_PER_JOB || self.lock.is_some()
        };
        runs.iter().filter(is_early).take(MAX_ROWS).cloned().collect()
    }

    /// Returns the locks that get a lane, and the number of all locks.
    fn lanes<'a>(&self, runs: &'a [ExpectedRun]) -> (HashSet<&'a str>, usize) {
        let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
        for run in runs {
            let (clashes, holds) = counts.entry(&run.lock).or_default();
            *clashes += usize::from(run.is_clash());
            *holds += usize::from(matches!(run.outcome, Outcome::Runs { .. }));
        }
        let mut locks = Vec::from_iter(counts);
        locks.sort_by_key(|(_, counts)| Reverse(*counts));
        let (total, mut lanes) = (locks.len(), self.past_lanes.len());
        // A lock with a clash gets a lane even if the past has used them all up.
        locks.retain(|(lock, (clashes, _))| {
            let is_new = !self.past_lanes.contains(*lock);
            lanes += usize::from(is_new);
            !is_new || lanes <= self.max_lanes + if *clashes > 0 { self.past_lanes.len() } else { 0 }
        });
        (locks.into_iter().map(|(lock, _)| lock).collect(), total)
    }
}

/// Sorts the runs into their locks, beginning with those that block the most.
fn future_tracks(runs: &[&ExpectedRun], span: Span) -> Vec<LockTracks> {
    let mut locks: BTreeMap<&str, LockTracks> = BTreeMap::new();
    for run in runs {
        let lock = locks.entry(&run.lock).or_insert_with(|| LockTracks {
            count: LockCount { lock: run.lock.clone(), held_off: 0, held: 0 },
            slots: BTreeMap::new(),
            blocked: Track::default(),
        });
        if run.is_clash() {
            lock.count.held_off += 1;
            lock.blocked.lane.held_off.push(blocked_trigger(run));
        }
        if let Outcome::Runs { from, to, slot, .. } = run.outcome
            && from < span.to
        {
            let (track, subject) = (lock.slots.entry(slot).or_default(), &run.subject);
            let holder = Holder {
                host: subject.host.clone(),
                job: Some(subject.name.clone()),
                command: None,
                run: None,
                since: from,
            };
            track.exclusive.extend(run.is_exclusive.then_some(track.lane.holds.len()));
            let (ended, taken_from, held_off) = (HoldOutcome::Well, None, Vec::new());
            track.lane.holds.push(LaneHold { token: 0, holder, to: Some(to), ended, taken_from, held_off });
            lock.count.held += 1;
        }
    }
    let mut locks: Vec<_> = locks.into_values().collect();
    locks.sort_by_key(|lock| Reverse((lock.count.held_off, lock.count.held)));
    locks
}

/// The trigger has no run ID.
fn blocked_trigger(run: &ExpectedRun) -> BlockedTrigger {
    let blocker = run.blocker.as_ref().map(|blocker| &blocker.subject);
    let (job, host) = blocker.map_or((None, None), |it| (Some(it.name.clone()), it.host.clone()));
    BlockedTrigger {
        run: String::new(),
        job: run.subject.name.clone(),
        scheduled_at: Some(run.scheduled_at),
        at: run.due_at,
        by: Blocker { job, host, ..Blocker::default() },
        became: match run.outcome {
            Outcome::Runs { .. } => WaitOutcome::Waiting,
            Outcome::Dropped { state, reason, .. } => WaitOutcome::Over { state, reason: reason.to_owned() },
        },
        waited: run.waited(),
    }
}
