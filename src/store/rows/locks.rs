//! Decodes locks, holds and the fencing token counter.

use super::{Row, between, column};
use crate::lock::FencingToken;
use crate::store::backend::Dialect;
use crate::store::reports::held_by;
use crate::store::{
    BriefHolds, CommandHolder, HeldBy, HoldRow, Holder, LockCount, LockRow, LockUse, Released, StoreError,
    TokenCounter, manual,
};

pub fn holder(row: &impl Row) -> Result<Holder, StoreError> {
    let now = column(row, "now")?;
    let acquired_at = column(row, "acquired_at")?;
    let expires_at = column(row, "expires_at")?;
    Ok(Holder {
        resource: column(row, "resource")?,
        owner: column(row, "owner")?,
        token: column(row, "token")?,
        acquired_at,
        expires_at,
        held: between(acquired_at, now),
        remaining: between(now, expires_at),
        run: column(row, "lock_run")?,
    })
}

pub fn lock_row(row: &impl Row) -> Result<LockRow, StoreError> {
    Ok(LockRow {
        holder: holder(row)?,
        renewed_at: column(row, "renewed_at")?,
        released_at: column(row, "released_at")?,
    })
}

/// Explains a release that freed nothing, given the lock's live row if there is one.
pub fn release_refusal(lock: Option<LockRow>) -> Released {
    lock.map_or(Released::NotFound, |lock| Released::Forbidden(lock.holder))
}

pub fn counter(row: &impl Row) -> Result<TokenCounter, StoreError> {
    Ok(TokenCounter {
        identity: column(row, "identity")?,
        last: column(row, "last")?,
        told: column(row, "told")?,
        noticed: column(row, "noticed")?,
        restored_at: column(row, "restored_at")?,
        held_until: column(row, "held_until")?,
    })
}

pub fn open_hold(row: &impl Row) -> Result<(FencingToken, CommandHolder), StoreError> {
    let (user, command, pid) = (column(row, "made_by")?, column(row, "command")?, column(row, "pid")?);
    Ok((column(row, "token")?, CommandHolder { host: column(row, "name")?, user, command, pid }))
}

/// Selects the holds `h` for [`hold`], including an end `e` that is not recorded yet and, after a forced release, who
/// requested it.
pub fn select_holds(dialect: Dialect) -> String {
    let (forced, forced_table) = dialect.pick(
        (
            "CASE WHEN coalesce(h.ending, e.ending) = 'forced' THEN cronlatch_forced_in_words(h.resource, h.token) END",
            "",
        ),
        ("f.words", "LEFT JOIN cronlatch_forced_in_words f ON f.resource = h.resource AND f.token = h.token"),
    );
    format!(
        "SELECT h.resource, h.owner, h.token, h.acquired_at, coalesce(h.ended_at, e.ended_at) AS ended_at,
       coalesce(h.ending, e.ending) AS ending, {forced} AS forced, h.host AS hold_host, h.made_by AS hold_user,
       h.command AS hold_command, h.pid AS hold_pid
FROM holds h
LEFT JOIN cronlatch_hold_ends e ON h.ended_at IS NULL AND e.token = h.token AND e.ended_at <= cronlatch_now()
{forced_table}"
    )
}

pub fn hold(row: &impl Row) -> Result<HoldRow, StoreError> {
    Ok(HoldRow {
        resource: column(row, "resource")?,
        owner: column(row, "owner")?,
        token: column(row, "token")?,
        acquired_at: column(row, "acquired_at")?,
        ended_at: column(row, "ended_at")?,
        ending: column(row, "ending")?,
        forced: column(row, "forced")?,
        holding: holding(row)?,
    })
}

/// Decodes the command that held a lock, if any.
pub fn holding(row: &impl Row) -> Result<Option<CommandHolder>, StoreError> {
    let Some(host) = manual::host(column(row, "hold_host")?)? else { return Ok(None) };
    Ok(Some(CommandHolder {
        host,
        user: column(row, "hold_user")?,
        command: column(row, "hold_command")?,
        pid: column(row, "hold_pid")?,
    }))
}

/// Decodes the holder that blocked a run, if any.
pub fn blocker(row: &impl Row) -> Result<Option<HeldBy>, StoreError> {
    let held = HeldBy {
        run: column(row, "blocked_by")?,
        job: column(row, "held_job")?,
        host: column(row, "held_host")?,
        resource: column(row, "held_lock")?,
        since: column(row, "held_since")?,
        left: None,
        holding: None,
        forced_by: None,
    };
    let owner: Option<String> = column(row, "held_by")?;
    Ok(held_by(held, owner.as_deref(), column(row, "held_left_ms")?))
}

/// Selects the runs `r` for [`lock_use`], each with the run `b` that blocked it. The `LIMIT` keeps PostgreSQL from
/// reading all runs to find the few blockers.
pub fn select_lock_uses(dialect: Dialect) -> String {
    let blocker = dialect.pick(
        "LATERAL (SELECT h.job, h.host, h.resource FROM runs h WHERE h.id = r.blocked_by LIMIT 1) b
    ON r.blocked_by IS NOT NULL",
        "runs b ON b.id = r.blocked_by",
    );
    let (blocker_host, began_at) = (blocker_host!(), wait_began_at!());
    format!(
        "SELECT r.id AS id, r.job, r.scheduled_at, r.resource, r.token, r.host, r.state, {began_at} AS created_at,
       r.claimed_at, r.finished_at, r.expired_at, r.reason, r.taken_from, r.blocked_by, b.job AS held_job,
       {blocker_host} AS held_host,
       coalesce(r.held_lock, b.resource) AS held_lock, r.held_by, r.held_since, r.held_left_ms
FROM runs r LEFT JOIN {blocker}"
    )
}

pub fn lock_use(row: &impl Row) -> Result<LockUse, StoreError> {
    Ok(LockUse {
        run: column(row, "id")?,
        job: column(row, "job")?,
        scheduled_at: column(row, "scheduled_at")?,
        resource: column(row, "resource")?,
        token: column(row, "token")?,
        host: column(row, "host")?,
        state: column(row, "state")?,
        created_at: column(row, "created_at")?,
        claimed_at: column(row, "claimed_at")?,
        finished_at: column(row, "finished_at")?,
        expired_at: column(row, "expired_at")?,
        reason: column(row, "reason")?,
        taken_from: column(row, "taken_from")?,
        held: blocker(row)?,
    })
}

pub fn lock_count(row: &impl Row) -> Result<LockCount, StoreError> {
    Ok(LockCount { lock: column(row, "lock")?, held_off: column(row, "held_off")?, held: column(row, "held")? })
}

pub fn brief_holds(row: &impl Row) -> Result<BriefHolds, StoreError> {
    Ok(BriefHolds {
        lock: column(row, "lock")?,
        count: column(row, "count")?,
        host: column(row, "host")?,
        what: column(row, "what")?,
        run: column(row, "run")?,
        from: column(row, "begun")?,
        to: column(row, "ended")?,
        held: column(row, "held_ms")?,
    })
}
