//! Reads PostgreSQL's column types, and the results that only this backend returns.

use chrono::{DateTime, Utc};
use sqlx::ValueRef;
use sqlx::postgres::PgRow;
use uuid::Uuid;

use crate::clock::BootInstant;
use crate::job::JobName;
use crate::store::queues::Turn;
use crate::store::rows::{self, Row, between, column, malformed, try_get};
use crate::store::{
    Acquired, BlockedOutcome, Claimed, Grant, Holder, LockAtEnd, PreviousOwner, Retried, StoreError, Taken,
};
use crate::trigger::{ReasonCode, RunId, RunState, SkipReason};

impl Row for PgRow {
    fn is_null(&self, name: &'static str) -> Result<bool, StoreError> {
        sqlx::Row::try_get_raw(self, name).map(|value| value.is_null()).map_err(|error| rows::invalid(name, error))
    }

    fn text(&self, name: &'static str) -> Result<&str, StoreError> {
        try_get(self, name)
    }

    fn integer(&self, name: &'static str) -> Result<i64, StoreError> {
        try_get::<_, i32>(self, name).map(i64::from)
    }

    fn bigint(&self, name: &'static str) -> Result<i64, StoreError> {
        try_get(self, name)
    }

    fn boolean(&self, name: &'static str) -> Result<bool, StoreError> {
        try_get(self, name)
    }

    fn time(&self, name: &'static str) -> Result<DateTime<Utc>, StoreError> {
        try_get(self, name)
    }

    fn uuid(&self, name: &'static str) -> Result<Uuid, StoreError> {
        try_get(self, name)
    }

    fn bytes(&self, name: &'static str) -> Result<Vec<u8>, StoreError> {
        try_get(self, name)
    }
}

/// Decodes the result of an acquisition. `sent` was read before the request was sent.
pub(super) fn acquired(row: &PgRow, sent: BootInstant) -> Result<Acquired, StoreError> {
    Ok(match column(row, "lock_outcome")? {
        "granted" => Acquired::Granted(grant(row, sent)?),
        "held" | "full" => Acquired::Held(rows::holder(row)?),
        "clock_stepped" => Acquired::ClockStepped { off_ms: column(row, "off_ms")? },
        other => return Err(rows::unexpected("lock_outcome", other)),
    })
}

fn grant(row: &PgRow, sent: BootInstant) -> Result<Grant, StoreError> {
    let expires_at: DateTime<Utc> = column(row, "expires_at")?;
    let taken_from = match column(row, "prev_owner")? {
        None => None,
        Some(owner) => Some(PreviousOwner {
            owner,
            token: column(row, "prev_token")?,
            acquired_at: column(row, "prev_acquired_at")?,
            expired_at: column(row, "prev_expires_at")?,
        }),
    };
    Ok(Grant {
        token: column(row, "token")?,
        acquired_at: column(row, "acquired_at")?,
        expires_at,
        valid_until: sent + between(column(row, "now")?, expires_at),
        taken_from,
    })
}

pub(super) fn claimed(row: &PgRow, sent: BootInstant) -> Result<Claimed, StoreError> {
    Ok(match column(row, "outcome")? {
        "granted" => Claimed::Granted(grant(row, sent)?),
        "already_claimed" => Claimed::AlreadyClaimed {
            run: column(row, "run")?,
            host: column(row, "host")?,
            state: column(row, "state")?,
        },
        "held" => {
            let holder = if row.is_null("lock_outcome")? { None } else { current_holder(row, sent)? };
            Claimed::Held { holder, became: became(row)? }
        }
        "too_early" => Claimed::TooEarly { by: column(row, "early_ms")? },
        "paused" => Claimed::Paused,
        "drained" => Claimed::Drained,
        "restored" => Claimed::Restored,
        "forgotten" => Claimed::Forgotten,
        "settled" => Claimed::Settled,
        "too_late" => Claimed::TooLate,
        other => return Err(rows::unexpected("outcome", other)),
    })
}

pub(super) fn taken(row: &PgRow, sent: BootInstant) -> Result<Taken, StoreError> {
    Ok(match column(row, "outcome")? {
        "granted" => Taken::Granted(grant(row, sent)?),
        "held" | "full" => current_holder(row, sent)?.map_or(Taken::NotNow, Taken::Held),
        "skipped" => {
            let reason = column::<SkipReason>(row, "reason")?;
            current_holder(row, sent)?.map_or(Taken::Gone, |holder| Taken::Skipped(reason, holder))
        }
        "queued" if !row.is_null("owner")? => current_holder(row, sent)?.map_or(Taken::NotNow, Taken::Held),
        "not_now" | "too_late" | "queued" => Taken::NotNow,
        _ => Taken::Gone,
    })
}

pub(super) fn turn(row: &PgRow) -> Result<Turn, StoreError> {
    Ok(match column(row, "outcome")? {
        "granted" => Turn::Granted(column(row, "resource")?),
        "full" => Turn::Full,
        "held" | "queued" => Turn::Behind,
        _ => Turn::Absent,
    })
}

fn current_holder(row: &PgRow, sent: BootInstant) -> Result<Option<Holder>, StoreError> {
    Ok(if let Acquired::Held(holder) = acquired(row, sent)? { Some(holder) } else { None })
}

pub(super) fn retried(row: &PgRow) -> Result<Retried, StoreError> {
    Ok(match column(row, "outcome")? {
        "claimed" => Retried::Claimed { attempt: rows::attempt_number(row)? },
        "cancelled" => Retried::Cancelled,
        _ => Retried::Gone,
    })
}

fn became(row: &PgRow) -> Result<BlockedOutcome, StoreError> {
    let replacing = column::<Option<String>>(row, "reason")?.as_deref() == Some(ReasonCode::Replacing.as_str());
    Ok(match column::<RunState>(row, "state")? {
        RunState::Waiting if replacing => BlockedOutcome::Replacing { until: column(row, "wait_until")? },
        RunState::Waiting => BlockedOutcome::Waiting { until: column(row, "wait_until")? },
        _ => BlockedOutcome::Skipped(column(row, "reason")?),
    })
}

/// Decodes the downstream runs that a success queued.
pub(super) fn downstream_runs(row: &PgRow) -> Result<Vec<(JobName, RunId)>, StoreError> {
    let jobs = try_get::<_, Option<Vec<String>>>(row, "followers")?.unwrap_or_default();
    let runs = try_get::<_, Option<Vec<Uuid>>>(row, "followed")?.unwrap_or_default();
    let pair = |(job, run)| {
        let job = JobName::new(job).map_err(malformed)?;
        Ok((job, RunId::from_uuid(run)))
    };
    jobs.into_iter().zip(runs).map(pair).collect()
}

/// Decodes the state in which `FINISH` found the run's lock.
pub(super) fn lock_at_end(row: &PgRow) -> Result<LockAtEnd, StoreError> {
    let forced = column::<Option<String>>(row, "forced")?.unwrap_or_default();
    Ok(match column(row, "lock")? {
        "released" => LockAtEnd::Released,
        "expired" => LockAtEnd::Expired,
        "gone" => LockAtEnd::Gone,
        "forced" => LockAtEnd::Forced(forced),
        "forced_before" => LockAtEnd::ForcedBefore(forced),
        other => return Err(rows::unexpected("lock", other)),
    })
}
