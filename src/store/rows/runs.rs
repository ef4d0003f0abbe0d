//! Decodes runs, ranges of triggers without runs, and operator requests.

use super::{Row, between, blocker, column, holding, host_drain, invalid};
use crate::clock::Period;
use crate::store::requests::{Kind, add, asked};
use crate::store::{
    Attempt, HeldBy, LostRun, MissedRow, OpenCancel, OpenStart, OverdueRun, PendingRequests, RangeAt, RunRow,
    StartedBy, StoreError, WaitingRun, manual,
};
use crate::trigger::{ManualDetails, Trigger};

pub fn trigger(row: &impl Row) -> Result<Trigger, StoreError> {
    Ok(Trigger {
        job: column(row, "job")?,
        scheduled_at: column(row, "scheduled_at")?,
        target: column(row, "target")?,
        origin: column(row, "origin")?,
    })
}

pub fn attempt_number(row: &impl Row) -> Result<u32, StoreError> {
    u32::try_from(row.integer("attempt")?).map_err(|error| invalid("attempt", error))
}

/// The columns of the run `r` for [`run_row`], except `output_tail`, which listings with many rows set to null.
pub const RUN_COLUMNS: &str = "
r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host, r.resource, r.token,
r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal, r.reason, r.blocked_by,
r.cpu_ms, r.memory_peak_kib";

/// Selects all columns for [`run_row`].
pub const SELECT_RUNS: &str = "
SELECT id, job, scheduled_at, target, origin, attempt, trigger, state, host, resource, token, claimed_at, started_at,
       finished_at, wait_until, not_before, exit_code, signal, reason, blocked_by, output_tail, cpu_ms, memory_peak_kib
FROM runs";

pub fn run_row(row: &impl Row) -> Result<RunRow, StoreError> {
    Ok(RunRow {
        run: column(row, "id")?,
        job: column(row, "job")?,
        scheduled_at: column(row, "scheduled_at")?,
        target: column(row, "target")?,
        origin: column(row, "origin")?,
        attempt: attempt_number(row)?,
        kind: column(row, "trigger")?,
        state: column(row, "state")?,
        host: column(row, "host")?,
        resource: column(row, "resource")?,
        token: column(row, "token")?,
        claimed_at: column(row, "claimed_at")?,
        started_at: column(row, "started_at")?,
        finished_at: column(row, "finished_at")?,
        wait_until: column(row, "wait_until")?,
        not_before: column(row, "not_before")?,
        exit_code: column(row, "exit_code")?,
        signal: column(row, "signal")?,
        reason: column(row, "reason")?,
        blocked_by: column(row, "blocked_by")?,
        output_tail: column(row, "output_tail")?,
        cpu: column(row, "cpu_ms")?,
        memory_peak_kib: column::<Option<i64>>(row, "memory_peak_kib")?.and_then(|kib| u64::try_from(kib).ok()),
    })
}

pub fn waiting_run(row: &impl Row) -> Result<WaitingRun, StoreError> {
    Ok(WaitingRun {
        run: column(row, "id")?,
        trigger: trigger(row)?,
        attempt: attempt_number(row)?,
        kind: column(row, "trigger")?,
        since: column(row, "created_at")?,
        wait_until: column(row, "wait_until")?,
        manual: manual(row)?,
        retries: u32::try_from(row.integer("retries")?).unwrap_or_default(),
    })
}

pub fn lost_run(row: &impl Row) -> Result<LostRun, StoreError> {
    Ok(LostRun {
        run: column(row, "id")?,
        trigger: trigger(row)?,
        attempt: attempt_number(row)?,
        host: column::<Option<String>>(row, "host")?.unwrap_or_default(),
        resource: column(row, "resource")?,
        token: column(row, "token")?,
        reason: column(row, "reason")?,
        is_forced: column(row, "forced")?,
        held: between(column(row, "claimed_at")?, column(row, "finished_at")?),
        rerun: None,
    })
}

pub fn overdue_run(row: &impl Row) -> Result<OverdueRun, StoreError> {
    Ok(OverdueRun {
        run: column(row, "id")?,
        trigger: trigger(row)?,
        attempt: attempt_number(row)?,
        resource: column(row, "resource")?,
        state: column(row, "state")?,
        reason: column(row, "reason")?,
    })
}

/// What [`attempt`] needs besides [`RUN_COLUMNS`]. `b` is the run that blocked `r`, and `h` the hold that did.
#[rustfmt::skip]
pub const ATTEMPT_COLUMNS: &str = concat!("
NULL AS output_tail, r.instance, ", wait_began_at!(), " AS created_at, b.job AS held_job,
", blocker_host!(), " AS held_host,
coalesce(r.held_lock, b.resource) AS held_lock, r.held_by, coalesce(r.held_since, b.claimed_at) AS held_since,
r.held_left_ms, h.host AS hold_host, h.made_by AS hold_user, h.command AS hold_command, h.pid AS hold_pid");

pub fn attempt(row: &impl Row) -> Result<Attempt, StoreError> {
    // A blocker that was only waiting has no hold.
    let with_hold = |held: HeldBy| Ok::<_, StoreError>(HeldBy { holding: holding(row)?.or(held.holding), ..held });
    Ok(Attempt {
        row: run_row(row)?,
        instance: column(row, "instance")?,
        created_at: column(row, "created_at")?,
        held: blocker(row)?.map(with_hold).transpose()?,
    })
}

pub fn missed_row(row: &impl Row) -> Result<MissedRow, StoreError> {
    Ok(MissedRow {
        job: column(row, "job")?,
        target: column(row, "target")?,
        kind: column(row, "kind")?,
        from: column(row, "range_from")?,
        to: column(row, "range_to")?,
        count: column(row, "count")?,
        reason: column(row, "reason")?,
        recorded_at: column(row, "recorded_at")?,
    })
}

pub fn range_at(row: &impl Row) -> Result<RangeAt, StoreError> {
    Ok(RangeAt {
        range: missed_row(row)?,
        paused_by: column(row, "paused_by")?,
        paused_reason: column(row, "paused_reason")?,
    })
}

/// Decodes the rows of `PENDING_REQUESTS`, skipping unreadable requests.
pub fn pending_requests(rows: &[impl Row]) -> Result<(PendingRequests, Vec<Period>), StoreError> {
    let (mut pending, mut windows) = (PendingRequests::default(), Vec::new());
    for row in rows {
        match column::<Kind>(row, "what")? {
            Kind::Cancel => add(&mut pending.cancels, open_cancel(row)),
            Kind::Start => add(&mut pending.starts, open_start(row)),
            Kind::Drain => add(&mut pending.drains, host_drain(row)),
            Kind::Window => windows.push(row.time("drained_from")?..row.time("drained_to")?),
            Kind::Waiting => pending.runs_wait = true,
            Kind::Stuck => pending.runs_are_stuck = true,
        }
    }
    windows.sort_by_key(|window| window.start);
    Ok((pending, windows))
}

pub fn open_cancel(row: &impl Row) -> Result<OpenCancel, StoreError> {
    Ok(OpenCancel {
        request: column(row, "id")?,
        run: column(row, "run")?,
        asked: asked(
            column(row, "made_by")?,
            column(row, "reason")?,
            column(row, "replaced_by")?,
            column(row, "forced")?,
        ),
    })
}

pub fn open_start(row: &impl Row) -> Result<OpenStart, StoreError> {
    let StartedBy { by, reason, manual } = started_by(row)?;
    Ok(OpenStart {
        request: column(row, "id")?,
        job: column(row, "job")?,
        host: manual::host(column(row, "host")?)?,
        made_at: column(row, "made_at")?,
        at: column(row, "at")?,
        by,
        reason,
        manual,
    })
}

pub fn started_by(row: &impl Row) -> Result<StartedBy, StoreError> {
    let by: Option<String> = column(row, "made_by")?;
    Ok(StartedBy { by: by.unwrap_or_default(), reason: column(row, "reason")?, manual: manual(row)? })
}

/// Decodes the details of a manual trigger. The columns are null for other triggers.
fn manual(row: &impl Row) -> Result<ManualDetails, StoreError> {
    let parameters = column::<Option<String>>(row, "parameters")?;
    manual::manual(parameters.as_deref(), column(row, "rerun_of")?, column(row, "rerun_at")?)
}
