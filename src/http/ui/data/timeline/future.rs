//! The part of the timeline that lies ahead: the forecast, as tracks that are laid out like those of the past.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};

use super::span::Span;
use super::tracks::{LockTracks, Track};
use crate::contention::forecast::{ExpectedRun, Forecast, Outcome, Pace, Question, Refused, forecast};
use crate::contention::{BlockedTrigger, Blocker, HoldOutcome, Holder, LaneHold, WaitOutcome};
use crate::daemon::JobSet;
use crate::fleet::HostName;
use crate::job::{JobName, TypedJob};
use crate::lock::Resource;
use crate::operator::forecast::read_situation;
use crate::store::{LockCount, SharedStore, StoreError};

/// Returns the expected runs within `span`, of all locks or of one.
pub async fn predict(
    store: &SharedStore,
    plan: &JobSet,
    host: &HostName,
    (now, span): (DateTime<Utc>, Span),
    lock: Option<&Resource>,
) -> Result<Result<Forecast, Refused>, StoreError> {
    let jobs: Vec<Arc<TypedJob>> = plan.typed_jobs().cloned().collect();
    let situation = read_situation(store, &Vec::from_iter(jobs.iter().map(AsRef::as_ref)), host, now).await?;
    let (lock, period) = (lock.cloned(), (span.to - now).to_std().unwrap_or_default());
    let play = move || {
        let jobs: Vec<&TypedJob> = jobs.iter().map(AsRef::as_ref).collect();
        let uses_lock =
            |job: &&&TypedJob| lock.as_ref().is_some_and(|it| it.as_str().starts_with(job.resource.as_str()));
        let selected: Vec<JobName> = jobs.iter().filter(uses_lock).map(|job| job.name.clone()).collect();
        let jobs = if lock.is_some() && selected.is_empty() { Vec::new() } else { jobs };
        let mut forecast =
            forecast(&jobs, &situation, Question { period, jobs: &selected, pace: Pace::Typical, with_advice: false })?;
        forecast.runs.retain(|run| {
            let (Outcome::Runs { to: end, .. } | Outcome::Dropped { at: end, .. }) = run.outcome;
            end >= span.from && lock.as_ref().is_none_or(|lock| lock.as_str() == run.lock)
        });
        Ok(forecast)
    };
    // This can take a second, which must not delay heartbeats.
    tokio::task::spawn_blocking(play).await.map_err(|error| StoreError::Unusable(error.to_string()))
}

/// Sorts the runs into their locks, beginning with those that block the most.
pub fn future_tracks(runs: &[ExpectedRun], span: Span) -> Vec<LockTracks> {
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
            let (track, subject) = (lock.slots.entry(slot).or_default(), run.subject.clone());
            let holder = Holder { host: subject.host, job: Some(subject.name), command: None, run: None, since: from };
            track.exclusive.extend(run.is_exclusive.then_some(track.lane.holds.len()));
            let (ended, taken_from, held_off) = (HoldOutcome::Well, None, Vec::new());
            track.lane.holds.push(LaneHold { token: 0, holder, to: Some(to), ended, taken_from, held_off });
            lock.count.held += 1;
        }
    }
    let mut locks: Vec<_> = locks.into_values().collect();
    locks.sort_by_key(|lock| std::cmp::Reverse((lock.count.held_off, lock.count.held)));
    locks
}

/// The trigger has no run ID.
fn blocked_trigger(run: &ExpectedRun) -> BlockedTrigger {
    let blocker = run.blocker.as_ref().map(|blocker| blocker.subject.clone());
    let (job, host) = blocker.map_or((None, None), |it| (Some(it.name), it.host));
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
