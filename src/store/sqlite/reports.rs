use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use serde::Deserialize;
use sqlx::sqlite::SqliteRow;

use super::decode::{
    column, host, host_name, instant, malformed, optional_instant, optional_run_id, parse, text, token, uuid,
};
use super::rows::{missed_row, run_row};
use super::runs::failures;
use super::{SqliteStore, all, sql};
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::job::JobName;
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::store::reports::{earlier, held_by};
use crate::store::starts;
use crate::store::{
    Attempt, HeldBy, HoldRow, Holding, JobStanding, LastSuccess, LockUse, Outage, PauseTold, RangeAt, Reports, RunRow,
    StoreError,
};
use crate::trigger::{RunId, RunState, Target};

#[async_trait]
impl Reports for SqliteStore {
    async fn lock_uses(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<LockUse>, StoreError> {
        let call = self.work.call("read the lock history of runs").await?;
        let query = sqlx::query(sql::LOCK_USES)
            .bind(text(earlier(since)))
            .bind(text(since))
            .bind(resource.map(|resource| resource.as_str().to_owned()));
        lock_uses(&all(call, query).await?)
    }

    async fn lock_holds(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<HoldRow>, StoreError> {
        let call = self.work.call("read the lock history of commands and API clients").await?;
        let query = sqlx::query(sql::LOCK_HOLDS)
            .bind(text(earlier(since)))
            .bind(text(since))
            .bind(resource.map(|resource| resource.as_str().to_owned()));
        all(call, query).await?.iter().map(hold).collect()
    }

    async fn lock_names(&self, asked: &Resource) -> Result<Vec<String>, StoreError> {
        let call = self.work.call("list lock names").await?;
        all(call, sqlx::query(sql::LOCK_NAMES).bind(asked.as_str()))
            .await?
            .iter()
            .map(|row| column(row, "resource"))
            .collect()
    }

    async fn attempts(&self, job: &JobName, within: &Range<DateTime<Utc>>) -> Result<Vec<Attempt>, StoreError> {
        let call = self.work.call("read a trigger's attempts").await?;
        let query = sqlx::query(sql::ATTEMPTS).bind(job.as_str()).bind(text(within.start)).bind(text(within.end));
        all(call, query).await?.iter().map(attempt).collect()
    }

    async fn ranges_at(&self, job: &JobName, at: DateTime<Utc>) -> Result<Vec<RangeAt>, StoreError> {
        let call = self.work.call("read why a trigger has no run").await?;
        let query = sqlx::query(sql::RANGES_AT).bind(job.as_str()).bind(text(at));
        let range = |row: &SqliteRow| {
            Ok(RangeAt {
                range: missed_row(row)?,
                paused_by: column(row, "paused_by")?,
                paused_reason: column(row, "paused_reason")?,
            })
        };
        all(call, query).await?.iter().map(range).collect()
    }

    async fn job_standing(&self, job: &JobName) -> Result<Option<JobStanding>, StoreError> {
        let call = self.work.call("read a job's status").await?;
        let rows = all(call, sqlx::query(sql::JOB_STANDING).bind(job.as_str())).await?;
        let Some(first) = rows.first() else { return Ok(None) };
        let mut caught_up_through = Vec::new();
        for row in &rows {
            if let Some(target) = column::<Option<String>>(row, "target")? {
                caught_up_through.push((Target::from_column(target), instant(row, "caught_up_through")?));
            }
        }
        Ok(Some(JobStanding {
            is_paused: column(first, "paused")?,
            pause: pause(first)?,
            pruned_through: optional_instant(first, "pruned_through")?,
            caught_up_through,
            now: instant(first, "now")?,
        }))
    }

    async fn last_outcomes(&self) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("read the latest job results").await?;
        all(call, sqlx::query(sql::LAST_OUTCOMES).bind(failures())).await?.iter().map(run_row).collect()
    }

    async fn last_successes(&self, host: &HostName) -> Result<Vec<LastSuccess>, StoreError> {
        let call = self.work.call("read the last successful run times").await?;
        let success = |row: &SqliteRow| Ok(LastSuccess { job: column(row, "job")?, at: instant(row, "succeeded_at")? });
        all(call, sqlx::query(sql::LAST_SUCCESSES).bind(host.as_str())).await?.iter().map(success).collect()
    }

    async fn known_hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        let call = self.work.call("list all hosts").await?;
        all(call, sqlx::query(sql::KNOWN_HOSTS)).await?.iter().map(host).collect()
    }

    async fn outages_at(&self, at: DateTime<Utc>) -> Result<Vec<Outage>, StoreError> {
        let call = self.work.call("read outages").await?;
        let outage = |row: &SqliteRow| {
            Ok(Outage {
                host: host_name(row)?,
                instance: InstanceId::from_uuid(uuid(column(row, "instance")?)?),
                from: instant(row, "outage_from")?,
                to: instant(row, "outage_to")?,
            })
        };
        all(call, sqlx::query(sql::OUTAGES_AT).bind(text(at))).await?.iter().map(outage).collect()
    }

    async fn note_outage(&self, outage: &Outage) -> Result<(), StoreError> {
        let mut transaction = self.begin("record an outage").await?;
        transaction.all(sqlx::query(sql::FORGET_OUTAGES)).await?;
        let query = sqlx::query(sql::NOTE_OUTAGE)
            .bind(outage.host.as_str().to_owned())
            .bind(outage.instance.to_string())
            .bind(text(outage.from))
            .bind(text(outage.to));
        transaction.all(query).await?;
        let again = sqlx::query(sql::GIVE_TIME_AGAIN).bind(text(outage.from)).bind(text(outage.to));
        transaction.all(again).await?;
        transaction.commit().await
    }
}

/// Decodes the JSON array that `packed_lock_uses!` produces.
pub(super) fn lock_uses(rows: &[SqliteRow]) -> Result<Vec<LockUse>, StoreError> {
    let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
    let uses: Vec<PackedUse> =
        serde_json::from_str(column(row, "uses")?).map_err(|error| malformed(format!("column uses: {error}")))?;
    uses.into_iter().map(PackedUse::lock_use).collect()
}

/// One element of that array. The fields must be in column order.
#[derive(Deserialize)]
struct PackedUse {
    id: String,
    job: String,
    scheduled_at: String,
    resource: String,
    token: Option<i64>,
    host: Option<String>,
    state: String,
    created_at: String,
    claimed_at: Option<String>,
    finished_at: Option<String>,
    expired_at: Option<String>,
    reason: Option<String>,
    taken_from: Option<i64>,
    blocked_by: Option<String>,
    held_job: Option<String>,
    held_host: Option<String>,
    held_lock: Option<String>,
    held_by: Option<String>,
    held_since: Option<String>,
    held_left_ms: Option<i64>,
}

impl PackedUse {
    fn lock_use(self) -> Result<LockUse, StoreError> {
        let at = |text: Option<String>| text.as_deref().map(parse).transpose();
        let run = |text: &str| uuid(text).map(RunId::from_uuid);
        let held = HeldBy {
            run: self.blocked_by.as_deref().map(run).transpose()?,
            job: self.held_job,
            host: self.held_host,
            resource: self.held_lock,
            since: at(self.held_since)?,
            left: None,
            holding: None,
            forced_by: None,
        };
        Ok(LockUse {
            run: run(&self.id)?,
            job: self.job,
            scheduled_at: parse(&self.scheduled_at)?,
            resource: self.resource,
            token: self.token.map(FencingToken::new),
            host: self.host,
            state: RunState::from_column(&self.state)
                .ok_or_else(|| malformed(format!("column state has the unexpected value {:?}", self.state)))?,
            created_at: parse(&self.created_at)?,
            claimed_at: at(self.claimed_at)?,
            finished_at: at(self.finished_at)?,
            expired_at: at(self.expired_at)?,
            reason: self.reason,
            taken_from: self.taken_from.map(FencingToken::new),
            held: held_by(held, self.held_by.as_deref(), self.held_left_ms),
        })
    }
}

fn held(row: &SqliteRow) -> Result<Option<HeldBy>, StoreError> {
    let held = HeldBy {
        run: optional_run_id(row, "blocked_by")?,
        job: column(row, "held_job")?,
        host: column(row, "held_host")?,
        resource: column(row, "held_lock")?,
        since: optional_instant(row, "held_since")?,
        left: None,
        holding: None,
        forced_by: None,
    };
    let owner: Option<String> = column(row, "held_by")?;
    Ok(held_by(held, owner.as_deref(), column(row, "held_left_ms")?))
}

pub(super) fn hold(row: &SqliteRow) -> Result<HoldRow, StoreError> {
    Ok(HoldRow {
        resource: column(row, "resource")?,
        owner: PublicOwner::of(&column::<String>(row, "owner")?),
        token: token(row, "token")?,
        acquired_at: instant(row, "acquired_at")?,
        ended_at: optional_instant(row, "ended_at")?,
        ending: column(row, "ending")?,
        forced: column(row, "forced")?,
        holding: holding(row)?,
    })
}

fn attempt(row: &SqliteRow) -> Result<Attempt, StoreError> {
    Ok(Attempt {
        row: run_row(row)?,
        instance: column::<Option<&str>>(row, "instance")?.map(uuid).transpose()?.map(InstanceId::from_uuid),
        created_at: instant(row, "created_at")?,
        held: held(row)?.map(|held| Ok::<_, StoreError>(HeldBy { holding: holding(row)?, ..held })).transpose()?,
    })
}

/// Decodes the command that held a lock, if any.
fn holding(row: &SqliteRow) -> Result<Option<Holding>, StoreError> {
    let Some(host) = starts::host(column(row, "hold_host")?)? else { return Ok(None) };
    Ok(Some(Holding {
        host,
        user: column(row, "hold_user")?,
        command: column(row, "hold_command")?,
        pid: column(row, "hold_pid")?,
    }))
}

fn pause(row: &SqliteRow) -> Result<Option<PauseTold>, StoreError> {
    let told = PauseTold {
        by: column(row, "paused_by")?,
        reason: column(row, "paused_reason")?,
        from: optional_instant(row, "paused_at")?,
        until: optional_instant(row, "paused_until")?,
    };
    Ok(told.from.is_some().then_some(told))
}
