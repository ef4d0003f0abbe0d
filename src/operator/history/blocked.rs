//! Lists the triggers of downstream jobs that an upstream failure blocks.
//!
//! They are not stored, and they have no run ID. Each is listed as a range of one trigger, whose reason names the job
//! that has to be repaired.

use std::collections::BTreeSet;
use std::ops::Range;

use chrono::{DateTime, Utc};

use super::chain::{Cause, Graph, Outcome, Records};
use crate::store::{MissedRow, SharedStore, StoreError};
use crate::trigger::{RangeKind, Target};

/// The reason that is shown for a blocked trigger.
pub(crate) const UPSTREAM_FAILED: &str = "upstream_failed";

/// How many upstream failures are examined, unless more lines are requested. Some have been repaired.
const MAX_FAILURES: u32 = 2_000;

/// How many scheduled times one query reads.
const TIMES_PER_QUERY: usize = 100;

/// Returns the upstream job that blocks a listed trigger, or `None` for a stored range.
pub(crate) fn failed_upstream(range: &MissedRow) -> Option<&str> {
    range.reason.strip_prefix(UPSTREAM_FAILED)?.strip_prefix("; ")
}

/// Returns the newest `limit` blocked triggers that both filters accept, newest first, and any others with the same
/// scheduled time as the last. Cancel safe.
pub(super) async fn blocked_triggers(
    store: &SharedStore,
    accepts_job: impl Fn(&str) -> bool,
    accepts_line: impl Fn(&MissedRow) -> bool,
    within: &Range<DateTime<Utc>>,
    limit: u32,
) -> Result<Vec<MissedRow>, StoreError> {
    let graph = Graph::read(store).await?;
    let mut wanted: BTreeSet<&str> = graph.downstream_jobs().collect();
    wanted.retain(|name| accepts_job(name));
    let mut blocked: Vec<MissedRow> = Vec::new();
    if wanted.is_empty() {
        return Ok(blocked);
    }
    let sources = Vec::from_iter(graph.ancestors(wanted.iter().copied()));
    let mut records = Records::read(store, &sources, within).await?;
    // A page may have shown all the lines of the newest time, so a range has to supply one more.
    let failures = records.failures(store, &sources, within, (limit.max(MAX_FAILURES), limit as usize + 1)).await?;
    let failures: Vec<_> = failures.into_iter().rev().collect();
    for chunk in failures.chunks(TIMES_PER_QUERY) {
        let (mut candidates, mut needed) = (Vec::new(), Vec::new());
        for (at, failed) in chunk {
            let affected = &graph.descendants(failed.iter().map(String::as_str)) & &wanted;
            candidates.extend(affected.iter().map(|job| (*job, *at)));
            needed.extend(graph.ancestors(affected.iter().copied()).union(&affected).map(|job| (*job, *at)));
        }
        records.load_runs(store, &needed).await?;
        for (job, at) in candidates {
            if blocked.len() >= limit as usize && blocked.last().is_some_and(|last| last.to != at) {
                break;
            }
            let causes = graph.causes(&records, job, at);
            blocked.extend(causes.iter().filter_map(|causes| line(&graph, job, at, causes)).filter(&accepts_line));
        }
        if blocked.len() >= limit as usize {
            break;
        }
    }
    Ok(blocked)
}

/// Returns the line for a trigger if a failure blocks it. If an upstream job has no record for the scheduled time, the
/// job was not due then: it may join an hourly job and a daily one.
fn line(graph: &Graph, job: &str, at: DateTime<Utc>, causes: &[Cause<'_>]) -> Option<MissedRow> {
    if causes.iter().any(|cause| matches!(cause.outcome, Outcome::Absent)) {
        return None;
    }
    let mut failed = causes.iter().filter_map(|cause| Some((cause, cause.outcome.failed_at()?)));
    let (cause, recorded_at) = failed.find(|(_, failed_at)| graph.applied_at(job, *failed_at))?;
    Some(MissedRow {
        job: job.to_owned(),
        target: Target::from_column(cause.target),
        kind: RangeKind::Missed,
        from: at,
        to: at,
        count: 1,
        reason: format!("{UPSTREAM_FAILED}; {}", cause.job),
        recorded_at,
    })
}
