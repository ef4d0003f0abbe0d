//! Pauses and resumes, as the CLI, the API and the web UI do it. Every action is safe to repeat.
//!
//! Each action first applies the [windows](crate::store::pause_windows) that are due, because no daemon may have yet.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{continuing, describe_window, paused, planned_for, recorded_as_missed, resumed, terms};
use crate::job::JobName;
use crate::operator::history::{open_runs, run_by_id};
use crate::store::activity::Attribution;
use crate::store::pause_windows::PauseWindow;
use crate::store::{PauseRequest, Paused, Resumed, Store, StoreError};
use crate::trigger::{MissedReason, RunId, RunState};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The result of a request to pause.
#[derive(Debug)]
pub(crate) enum Outcome<T> {
    Done(T),
    /// The requested end is not in the future.
    Over,
    /// No host has ever registered the job.
    Unknown,
}

/// How an operator chose a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Chosen {
    ByName,
    /// The operator may not know of the job's earlier pause.
    ByPattern,
}

/// Gives a job its own pause, or plans one that starts at `from`. Returns the message, in which `resume_hint` follows
/// "until" if the pause has no end. `now` is the time from which the request's end was computed.
pub(crate) async fn pause_job(
    store: &Store,
    job: &JobName,
    chosen: Chosen,
    from: Option<DateTime<Utc>>,
    asked: &PauseRequest,
    now: DateTime<Utc>,
    resume_hint: &str,
) -> Result<Outcome<String>, StoreError> {
    store.apply_due_windows().await?;
    if store.job(job).await?.is_none() {
        return Ok(Outcome::Unknown);
    }
    if asked.until.is_some_and(|until| until <= now) {
        return Ok(Outcome::Over);
    }
    let mut replaced = store.own_windows(job).await?;
    replaced.retain(|pause| from.map_or(pause.has_started, |from| pause.from == from));
    let request = &repeated(asked, &replaced, chosen);
    let kept = if request.until == asked.until { "" } else { "It keeps the later end of its earlier pause.\n" };
    if let Some(from) = from {
        store.plan_window(Some(job), from, request).await?;
        return Ok(Outcome::Done(describe_window(&planned(Some(job), from, request)) + kept));
    }
    let (from, closed) = match store.pause(job, request).await? {
        Paused::Paused { from, closed } => (from, closed),
        Paused::Over => return Ok(Outcome::Over),
        Paused::Unknown => return Ok(Outcome::Unknown),
    };
    store.apply_due_windows().await?;
    let mut text = paused(job, from, request.until, now, resume_hint) + kept;
    let outlasts = |window: &&PauseWindow| request.until.is_some_and(|until| window.contains(until));
    for window in store.windows_holding(job).await?.iter().filter(outlasts) {
        text += &format!("A maintenance window keeps it paused {}.\n", terms(window));
    }
    Ok(Outcome::Done(text + &continuing(store, job).await? + &recorded_as_missed(closed)))
}

/// Completes a request with what it keeps of the pauses that it replaces (run rule 3).
fn repeated(asked: &PauseRequest, replaced: &[PauseWindow], chosen: Chosen) -> PauseRequest {
    let reason = asked.reason.clone().or_else(|| replaced.iter().rev().find_map(|pause| pause.reason.clone()));
    let until = match chosen {
        Chosen::ByName => asked.until,
        Chosen::ByPattern => replaced.iter().fold(asked.until, |until, pause| Some(until?.max(pause.until?))),
    };
    PauseRequest { by: asked.by.clone(), reason, until }
}

/// Plans a maintenance window, or starts one in place of the one in effect. Returns the window, and how many waiting
/// runs of each job it closed.
pub(crate) async fn pause_all(
    store: &Store,
    from: Option<DateTime<Utc>>,
    request: &PauseRequest,
) -> Result<Outcome<(PauseWindow, BTreeMap<String, u64>)>, StoreError> {
    let now = store.now().await?;
    if request.until.is_some_and(|until| until <= now) {
        return Ok(Outcome::Over);
    }
    let mut replaced = store.pause_windows().await?;
    replaced.retain(|window| window.job.is_none() && from.map_or(window.has_started, |from| window.from == from));
    let request = &repeated(request, &replaced, Chosen::ByName);
    let window = PauseWindow { has_started: from.is_none(), ..planned(None, from.unwrap_or(now), request) };
    let waiting = waiting_runs(store).await?;
    store.plan_window(None, window.from, request).await?;
    let mut closed = store.apply_due_windows().await?;
    if window.has_started {
        // Only now, so that no job is unpaused in between.
        store.replace_shared_windows(now).await?;
        store.apply_due_windows().await?;
        // A daemon may have applied the window first.
        for (job, count) in closed_among(store, &waiting).await? {
            let known = closed.entry(job).or_default();
            *known = count.max(*known);
        }
    }
    Ok(Outcome::Done((window, closed)))
}

async fn waiting_runs(store: &Store) -> Result<HashSet<RunId>, StoreError> {
    let open = open_runs(store, None).await?;
    Ok(open.iter().filter(|run| run.state == RunState::Waiting).map(|run| run.run).collect())
}

/// Counts, for each job, those of these runs that a pause has closed.
async fn closed_among(store: &Store, runs: &HashSet<RunId>) -> Result<BTreeMap<String, u64>, StoreError> {
    let mut closed = BTreeMap::new();
    for run in runs.difference(&waiting_runs(store).await?) {
        if let Some(row) = run_by_id(store, *run).await?
            && row.reason.as_deref() == Some(MissedReason::Paused.as_str())
        {
            *closed.entry(row.job).or_default() += 1;
        }
    }
    Ok(closed)
}

/// Waits for the triggers of these jobs that are in progress now, and calls `announce` with their number if there are any.
/// Later ones do not count, because the pause may end meanwhile. Cancel safe.
pub(crate) async fn until_idle(store: &Store, jobs: &[&str], announce: impl Fn(usize)) -> Result<(), StoreError> {
    let mut left = store.in_progress(jobs).await?;
    if !left.is_empty() {
        announce(left.len());
    }
    while !left.is_empty() {
        tokio::time::sleep(POLL_INTERVAL).await;
        let current = store.in_progress(jobs).await?;
        left.retain(|run| current.iter().any(|it| it.trigger == run.trigger));
    }
    Ok(())
}

fn planned(job: Option<&JobName>, from: DateTime<Utc>, request: &PauseRequest) -> PauseWindow {
    let PauseRequest { by, reason, until } = request.clone();
    PauseWindow { job: job.map(JobName::to_string), from, until, by: Some(by), reason, has_started: false }
}

/// Ends the maintenance window in effect. The jobs' own pauses stay.
pub(crate) async fn end_window(store: &Store, by: &Attribution) -> Result<(), StoreError> {
    store.end_shared_windows(by).await?;
    store.apply_due_windows().await.map(drop)
}

/// Ends a job's own pause and releases it from the maintenance window. Planned pauses stay. Returns the message, or
/// `None` if no host has ever registered the job.
pub(crate) async fn resume_job(store: &Store, job: &JobName, by: &Attribution) -> Result<Option<String>, StoreError> {
    store.apply_due_windows().await?;
    let was_in_window = !store.windows_holding(job).await?.is_empty();
    let mut text = match store.resume(job, by).await? {
        Resumed::Resumed { from, closed } => resumed(job, from) + &recorded_as_missed(closed),
        Resumed::NotPaused => format!("Job {job} is not paused.\n"),
        Resumed::Unknown => return Ok(None),
    };
    if was_in_window {
        text += "It runs again now, although the maintenance window continues for the other jobs.\n";
    }
    text.extend(planned_for(&store.pause_windows().await?, job.as_str()).map(describe_window));
    Ok(Some(text))
}
