//! Lists the triggers of downstream jobs that an upstream failure blocks.
//!
//! They are not stored, and they have no run ID. Each is listed as a range of one trigger, whose reason names the job
//! that has to be repaired.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use super::chain::{Cause, Graph, Outcome, Records};
use crate::store::{MissedRow, Store, StoreError};
use crate::trigger::outcome::Verdict;
use crate::trigger::{RangeKind, Reason, ReasonCode, Target};

/// The reason that is shown for a blocked trigger.
pub(crate) const UPSTREAM_FAILED: &str = ReasonCode::UpstreamFailed.as_str();

/// How many upstream failures are examined, unless more lines are requested. Some have been repaired.
const MAX_FAILURES: u32 = 2_000;

/// How many scheduled times one query reads.
const TIMES_PER_QUERY: usize = 100;

/// A trigger can be recorded just before its scheduled time.
const EARLY: TimeDelta = TimeDelta::minutes(1);

/// Returns the upstream job that blocks a listed trigger, or `None` for a stored range.
pub(crate) fn failed_upstream(range: &MissedRow) -> Option<&str> {
    let reason = Reason::parse(&range.reason);
    reason.detail.filter(|_| reason.code() == Some(ReasonCode::UpstreamFailed))
}

/// Returns the newest `limit` blocked triggers that both filters accept, newest first, and any others with the same
/// scheduled time as the last. Cancel safe.
pub(crate) async fn blocked_triggers(
    store: &Store,
    accepts_job: impl Fn(&str) -> bool,
    accepts_line: impl Fn(&MissedRow) -> bool,
    within: &Range<DateTime<Utc>>,
    limit: u32,
) -> Result<Vec<MissedRow>, StoreError> {
    let graph = Graph::read(store).await?;
    let wanted = graph.downstream_jobs().filter(|job| accepts_job(job)).map(|job| (job, within.start)).collect();
    search(store, &graph, wanted, |line, _| accepts_line(line), within.end, Extent::Newest(limit)).await
}

/// Returns the latest blocked trigger that `accepts` of each job for which `since` gives a time to search from. `accepts`
/// also gets the verdict on the cause. A trigger counts as blocked even while the cause is being rerun. Cancel safe.
pub(crate) async fn latest_blocked(
    store: &Store,
    graph: &Graph,
    since: impl Fn(&str) -> Option<DateTime<Utc>>,
    accepts: impl Fn(&MissedRow, Verdict) -> bool,
    now: DateTime<Utc>,
) -> Result<Vec<MissedRow>, StoreError> {
    let mut wanted: BTreeMap<_, _> = graph.downstream_jobs().filter_map(|job| Some((job, since(job)?))).collect();
    let mut blocked = Vec::new();
    // The failures behind the jobs that were found may have crowded out those of the others.
    loop {
        let found = search(store, graph, wanted.clone(), &accepts, now + EARLY, Extent::LatestOfEach).await?;
        if found.is_empty() {
            return Ok(blocked);
        }
        wanted.retain(|job, _| found.iter().all(|line| line.job != *job));
        blocked.extend(found);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Extent {
    Newest(u32),
    LatestOfEach,
}

/// `wanted` holds the downstream jobs, each with the earliest time to search.
async fn search(
    store: &Store,
    graph: &Graph,
    mut wanted: BTreeMap<&str, DateTime<Utc>>,
    accepts: impl Fn(&MissedRow, Verdict) -> bool,
    end: DateTime<Utc>,
    extent: Extent,
) -> Result<Vec<MissedRow>, StoreError> {
    let mut blocked: Vec<MissedRow> = Vec::new();
    let Some(within) = wanted.values().min().map(|start| *start..end) else { return Ok(blocked) };
    let mut sources: BTreeMap<&str, DateTime<Utc>> = BTreeMap::new();
    for (job, since) in &wanted {
        for source in graph.ancestors([*job]) {
            sources.entry(source).and_modify(|at| *at = (*at).min(*since)).or_insert(*since);
        }
    }
    let (limit, limits) = match extent {
        // A page may have shown all the lines of the newest time, so a range has to supply one more.
        Extent::Newest(limit) => (limit as usize, (limit.max(MAX_FAILURES), limit as usize + 1)),
        Extent::LatestOfEach => (usize::MAX, (MAX_FAILURES, TIMES_PER_QUERY)),
    };
    let mut records = Records::read(store, &Vec::from_iter(sources.keys().copied()), &within).await?;
    let failures = records.failures(store, &Vec::from_iter(sources), &within, limits).await?;
    let failures: Vec<_> = failures.into_iter().rev().collect();
    for chunk in failures.chunks(TIMES_PER_QUERY) {
        let (mut candidates, mut needed) = (Vec::new(), Vec::new());
        for (at, failed) in chunk {
            let mut affected: BTreeSet<_> = graph.descendants(failed.iter().map(String::as_str));
            affected.retain(|job| wanted.get(job).is_some_and(|since| since <= at));
            candidates.extend(affected.iter().map(|job| (*job, *at)));
            needed.extend(graph.ancestors(affected.iter().copied()).union(&affected).map(|job| (*job, *at)));
        }
        if candidates.is_empty() {
            continue;
        }
        records.load_runs(store, &needed).await?;
        if extent == Extent::LatestOfEach {
            records.drop_open_reruns();
        }
        for (job, at) in candidates {
            if blocked.len() >= limit && blocked.last().is_some_and(|last| last.to != at) {
                break;
            }
            let causes = if wanted.contains_key(job) { graph.causes(&records, job, at) } else { continue };
            let lines = causes.iter().filter_map(|causes| line(graph, job, at, causes));
            let lines = Vec::from_iter(lines.filter(|(line, cause)| accepts(line, *cause)).map(|(line, _)| line));
            if extent == Extent::LatestOfEach && !lines.is_empty() {
                wanted.remove(job);
            }
            blocked.extend(lines);
        }
        if blocked.len() >= limit {
            break;
        }
    }
    Ok(blocked)
}

/// Returns the line for a trigger if a failure blocks it, and the verdict on that failure. If an upstream job has no record
/// for the scheduled time, the job was not due then: it may join an hourly job and a daily one.
fn line(graph: &Graph, job: &str, at: DateTime<Utc>, causes: &[Cause<'_>]) -> Option<(MissedRow, Verdict)> {
    if causes.iter().any(|cause| matches!(cause.outcome, Outcome::Absent)) {
        return None;
    }
    let failed = causes.iter().filter_map(|cause| Some((cause, cause.outcome.verdict()?, cause.outcome.failed_at()?)));
    let failed = failed.filter(|(.., failed_at)| graph.applied_at(job, *failed_at));
    let (cause, verdict, recorded_at) = failed.min_by_key(|(_, verdict, _)| *verdict != Verdict::Problem)?;
    let line = MissedRow {
        job: job.to_owned(),
        target: Target::from_column(cause.target),
        kind: RangeKind::Missed,
        from: at,
        to: at,
        count: 1,
        reason: Reason::prepend(UPSTREAM_FAILED, Some(cause.job)),
        recorded_at,
    };
    Some((line, verdict))
}
