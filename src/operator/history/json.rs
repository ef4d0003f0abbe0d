//! The JSON forms of the history that the CLI and the API share. The field names are a stable interface, and the doc
//! comments are published in the OpenAPI document.

use std::collections::BTreeMap;

use serde::Serialize;
use utoipa::ToSchema;

use super::line::Line;
use super::{Entry, UPSTREAM_FAILED, failed_upstream, range_state};
use crate::lock::FencingToken;
use crate::operator::definition_change::DefinitionChange;
use crate::operator::orphans::Orphans;
use crate::operator::run_details::RunContext;
use crate::operator::{millis, timestamp};
use crate::store::{MissedRow, RunRow};
use crate::trigger::RerunOf;

/// One attempt at a trigger.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Run)]
pub(crate) struct RunJson {
    id: String,
    job: String,
    scheduled_at: String,
    /// The host whose trigger this is, for a job that runs on every host. Otherwise empty.
    target: String,
    attempt: u32,
    /// `schedule`, `manual`, `catch_up`, `retry`, `rerun` or `after`.
    trigger: &'static str,
    /// `waiting`, `claimed` or `running`, or one of the final states `succeeded`, `failed`, `cancelled`, `lost`, `skipped`
    /// and `missed`.
    state: &'static str,
    host: Option<String>,
    lock: String,
    /// The fencing token.
    token: Option<i64>,
    claimed_at: Option<String>,
    started_at: Option<String>,
    finished_at: Option<String>,
    /// The latest time at which a wait ends. A declined trigger gives up sooner if no host is left.
    wait_until: Option<String>,
    exit_code: Option<i32>,
    signal: Option<i32>,
    reason: Option<String>,
    /// The run that held the lock.
    blocked_by: Option<String>,
    cpu_ms: Option<u64>,
    memory_peak_kib: Option<u64>,
    /// The last 8 KiB of the output.
    output_tail: Option<String>,
}

impl From<&RunRow> for RunJson {
    fn from(row: &RunRow) -> Self {
        Self {
            id: row.run.to_string(),
            job: row.job.clone(),
            scheduled_at: timestamp::json(row.scheduled_at),
            target: row.target.as_str().to_owned(),
            attempt: row.attempt,
            trigger: row.kind.as_str(),
            state: row.state.as_str(),
            host: row.host.clone(),
            lock: row.resource.clone(),
            token: row.token.map(FencingToken::get),
            claimed_at: row.claimed_at.map(timestamp::json),
            started_at: row.started_at.map(timestamp::json),
            finished_at: row.finished_at.map(timestamp::json),
            wait_until: row.wait_until.map(timestamp::json),
            exit_code: row.exit_code,
            signal: row.signal,
            reason: row.reason.clone(),
            blocked_by: row.blocked_by.map(|run| run.to_string()),
            cpu_ms: row.cpu.map(millis),
            memory_peak_kib: row.memory_peak_kib,
            output_tail: row.output_tail.clone(),
        }
    }
}

/// A run in a listing.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ListedRun)]
pub(crate) struct ListedRunJson {
    #[serde(flatten)]
    run: RunJson,
    /// For a manual rerun, the scheduled time that it repeats.
    rerun_scheduled_at: Option<String>,
    /// Whether the run is recorded as claimed or running although its daemon is dead.
    host_dead: bool,
}

/// Triggers that have no run: they were missed, paused, in a blackout or blocked by an upstream failure.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = TriggerRange)]
pub(crate) struct RangeJson {
    /// Always null.
    id: Option<String>,
    job: String,
    /// The first scheduled time.
    scheduled_at: String,
    /// The last scheduled time.
    scheduled_until: String,
    target: String,
    count: u64,
    /// How many of the triggers have since been rerun successfully.
    made_up: u64,
    /// `missed`, `paused`, `blackout` or `skipped`.
    state: &'static str,
    reason: String,
    /// The upstream job that blocks the trigger.
    upstream: Option<String>,
    finished_at: String,
}

impl RangeJson {
    fn new(range: &MissedRow, made_up: u64) -> Self {
        let upstream = failed_upstream(range);
        Self {
            id: None,
            job: range.job.clone(),
            scheduled_at: timestamp::json(range.from),
            scheduled_until: timestamp::json(range.to),
            target: range.target.as_str().to_owned(),
            count: range.count,
            made_up,
            state: range_state(range),
            reason: upstream.map_or(range.reason.as_str(), |_| UPSTREAM_FAILED).to_owned(),
            upstream: upstream.map(str::to_owned),
            finished_at: timestamp::json(range.recorded_at),
        }
    }
}

/// A line of the history.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
#[schema(as = HistoryEntry)]
pub(crate) enum EntryJson {
    Run(Box<ListedRunJson>),
    Range(Box<RangeJson>),
}

impl EntryJson {
    /// For a line that may be an active run.
    pub(crate) fn new(line: &Line, orphans: &Orphans) -> Self {
        let mut entry = Self::from(line);
        if let Self::Run(listed) = &mut entry {
            listed.host_dead = line.run().is_some_and(|run| orphans.includes(run));
        }
        entry
    }
}

impl From<&Line> for EntryJson {
    fn from(line: &Line) -> Self {
        let rerun_scheduled_at = line.repeats.map(timestamp::json);
        match &line.entry {
            Entry::Run(run) => {
                Self::Run(Box::new(ListedRunJson { run: RunJson::from(&**run), rerun_scheduled_at, host_dead: false }))
            }
            Entry::Range(range) => Self::Range(Box::new(RangeJson::new(range, line.made_up))),
        }
    }
}

/// A run, with the request that started it and the holder that blocked it.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = RunDetails)]
pub(crate) struct DetailsJson {
    #[serde(flatten)]
    run: RunJson,
    /// Whether the run is recorded as claimed or running although its daemon is dead.
    host_dead: bool,
    asked_by: Option<String>,
    asked_reason: Option<String>,
    holder_host: Option<String>,
    holder_user: Option<String>,
    holder_command: Option<String>,
    holder_pid: Option<i32>,
    /// Null only for an API client that may not see them.
    parameters: Option<BTreeMap<String, String>>,
    rerun_of: Option<String>,
    rerun_scheduled_at: Option<String>,
    /// The latest change of the job's definition between its last success and this run, unless the run has succeeded.
    definition_changed_at: Option<String>,
    /// The names of the keys that changed in that time.
    changed_keys: Vec<String>,
}

impl DetailsJson {
    pub(crate) fn new(
        row: &RunRow,
        context: &RunContext,
        change: Option<&DefinitionChange>,
        orphans: &Orphans,
    ) -> Self {
        let (request, held) = (context.started_by.as_ref(), context.held.as_ref());
        let holding = held.and_then(|held| held.holding.as_ref());
        let rerun_of = request.and_then(|request| request.manual.rerun_of);
        Self {
            run: row.into(),
            host_dead: orphans.includes(row),
            asked_by: request.map(|request| request.by.clone()),
            asked_reason: request.and_then(|request| request.reason.clone()),
            holder_host: held.and_then(|held| held.host.clone()),
            holder_user: holding.map(|holding| holding.user.clone()),
            holder_command: holding.map(|holding| holding.command.clone()),
            holder_pid: holding.and_then(|holding| holding.pid),
            parameters: Some(request.map_or_default(|request| request.manual.parameters.clone())),
            rerun_of: rerun_of.and_then(RerunOf::original).map(|run| run.to_string()),
            rerun_scheduled_at: rerun_of.map(|of| timestamp::json(of.scheduled_at)),
            definition_changed_at: change.map(|change| timestamp::json(change.at)),
            changed_keys: change.iter().flat_map(|change| change.keys.iter().cloned()).collect(),
        }
    }
}
