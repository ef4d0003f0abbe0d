use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;

use super::decode::{column, host, host_name, optional_run_id, run_id, token, word};
use super::rows::{missed_row, run_row};
use super::{PostgresStore, sql};
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::job::JobName;
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::store::reports::{earlier, held_by};
use crate::store::starts;
use crate::store::{
    Attempt, HeldBy, HoldRow, Holding, JobStanding, LastSuccess, LockUse, Outage, PauseTold, RangeAt, Reports, RunRow,
    StoreError,
};
use crate::trigger::{MissedReason, RunState, Target};

#[async_trait]
impl Reports for PostgresStore {
    async fn lock_uses(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<LockUse>, StoreError> {
        let call = self.work.call("read the lock history of runs").await?;
        let query = self
            .query_anew(sql::LOCK_USES)
            .bind(earlier(since))
            .bind(since)
            .bind(resource.map(|resource| resource.as_str().to_owned()));
        self.each(call, query, lock_use).await
    }

    async fn lock_holds(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<HoldRow>, StoreError> {
        let call = self.work.call("read the lock history of commands and API clients").await?;
        let query = self
            .query(sql::LOCK_HOLDS)
            .bind(earlier(since))
            .bind(since)
            .bind(resource.map(|resource| resource.as_str().to_owned()));
        self.each(call, query, hold).await
    }

    async fn lock_names(&self, asked: &Resource) -> Result<Vec<String>, StoreError> {
        let call = self.work.call("list lock names").await?;
        self.all(call, self.query(sql::LOCK_NAMES).bind(asked.as_str()))
            .await?
            .iter()
            .map(|row| column(row, "resource"))
            .collect()
    }

    async fn attempts(&self, job: &JobName, within: &Range<DateTime<Utc>>) -> Result<Vec<Attempt>, StoreError> {
        let call = self.work.call("read a trigger's attempts").await?;
        let query = self.query(sql::ATTEMPTS).bind(job.as_str()).bind(within.start).bind(within.end);
        self.all(call, query).await?.iter().map(attempt).collect()
    }

    async fn ranges_at(&self, job: &JobName, at: DateTime<Utc>) -> Result<Vec<RangeAt>, StoreError> {
        let call = self.work.call("read why a trigger has no run").await?;
        let query = self.query(sql::RANGES_AT).bind(job.as_str()).bind(at);
        let range = |row: &PgRow| {
            Ok(RangeAt {
                range: missed_row(row)?,
                paused_by: column(row, "paused_by")?,
                paused_reason: column(row, "paused_reason")?,
            })
        };
        self.all(call, query).await?.iter().map(range).collect()
    }

    async fn job_standing(&self, job: &JobName) -> Result<Option<JobStanding>, StoreError> {
        let call = self.work.call("read a job's status").await?;
        let rows = self.all(call, self.query(sql::JOB_STANDING).bind(job.as_str())).await?;
        let Some(first) = rows.first() else { return Ok(None) };
        let mut caught_up_through = Vec::new();
        for row in &rows {
            if let Some(target) = column::<Option<String>>(row, "target")? {
                caught_up_through.push((Target::from_column(target), column(row, "caught_up_through")?));
            }
        }
        Ok(Some(JobStanding {
            is_paused: column(first, "paused")?,
            pause: pause(first)?,
            pruned_through: column(first, "pruned_through")?,
            caught_up_through,
            now: column(first, "now")?,
        }))
    }

    async fn last_outcomes(&self) -> Result<Vec<RunRow>, StoreError> {
        let call = self.work.call("read the latest job results").await?;
        let query = self.query(sql::LAST_OUTCOMES).bind(MissedReason::failures());
        self.all(call, query).await?.iter().map(run_row).collect()
    }

    async fn last_successes(&self, host: &HostName) -> Result<Vec<LastSuccess>, StoreError> {
        let call = self.work.call("read the last successful run times").await?;
        let success = |row: &PgRow| Ok(LastSuccess { job: column(row, "job")?, at: column(row, "succeeded_at")? });
        self.all(call, self.query(sql::LAST_SUCCESSES).bind(host.as_str())).await?.iter().map(success).collect()
    }

    async fn known_hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        let call = self.work.call("list all hosts").await?;
        self.all(call, self.query(sql::KNOWN_HOSTS)).await?.iter().map(host).collect()
    }

    async fn outages_at(&self, at: DateTime<Utc>) -> Result<Vec<Outage>, StoreError> {
        let call = self.work.call("read outages").await?;
        let outage = |row: &PgRow| {
            Ok(Outage {
                host: host_name(row)?,
                instance: InstanceId::from_uuid(column(row, "instance")?),
                from: column(row, "outage_from")?,
                to: column(row, "outage_to")?,
            })
        };
        self.all(call, self.query(sql::OUTAGES_AT).bind(at)).await?.iter().map(outage).collect()
    }

    async fn note_outage(&self, outage: &Outage) -> Result<(), StoreError> {
        let call = self.work.call("record an outage").await?;
        let query = self
            .query(sql::NOTE_OUTAGE)
            .bind(outage.host.as_str())
            .bind(outage.instance.as_uuid())
            .bind(outage.from)
            .bind(outage.to);
        self.all(call, query).await?;
        Ok(())
    }
}

pub(super) fn lock_use(row: &PgRow) -> Result<LockUse, StoreError> {
    Ok(LockUse {
        run: run_id(row, "id")?,
        job: column(row, "job")?,
        scheduled_at: column(row, "scheduled_at")?,
        resource: column(row, "resource")?,
        token: column::<Option<i64>>(row, "token")?.map(FencingToken::new),
        host: column(row, "host")?,
        state: word(row, "state", RunState::from_column)?,
        created_at: column(row, "created_at")?,
        claimed_at: column(row, "claimed_at")?,
        finished_at: column(row, "finished_at")?,
        expired_at: column(row, "expired_at")?,
        reason: column(row, "reason")?,
        taken_from: column::<Option<i64>>(row, "taken_from")?.map(FencingToken::new),
        held: held(row)?,
    })
}

fn held(row: &PgRow) -> Result<Option<HeldBy>, StoreError> {
    let held = HeldBy {
        run: optional_run_id(row, "blocked_by")?,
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

pub(super) fn hold(row: &PgRow) -> Result<HoldRow, StoreError> {
    Ok(HoldRow {
        resource: column(row, "resource")?,
        owner: PublicOwner::of(&column::<String>(row, "owner")?),
        token: token(row, "token")?,
        acquired_at: column(row, "acquired_at")?,
        ended_at: column(row, "ended_at")?,
        ending: column(row, "ending")?,
        forced: column(row, "forced")?,
        holding: holding(row)?,
    })
}

fn attempt(row: &PgRow) -> Result<Attempt, StoreError> {
    Ok(Attempt {
        row: run_row(row)?,
        instance: column::<Option<_>>(row, "instance")?.map(InstanceId::from_uuid),
        created_at: column(row, "created_at")?,
        held: held(row)?.map(|held| Ok::<_, StoreError>(HeldBy { holding: holding(row)?, ..held })).transpose()?,
    })
}

/// Decodes the command that held a lock, if any.
fn holding(row: &PgRow) -> Result<Option<Holding>, StoreError> {
    let Some(host) = starts::host(column(row, "hold_host")?)? else { return Ok(None) };
    Ok(Some(Holding {
        host,
        user: column(row, "hold_user")?,
        command: column(row, "hold_command")?,
        pid: column(row, "hold_pid")?,
    }))
}

fn pause(row: &PgRow) -> Result<Option<PauseTold>, StoreError> {
    let told = PauseTold {
        by: column(row, "paused_by")?,
        reason: column(row, "paused_reason")?,
        from: column(row, "paused_at")?,
        until: column(row, "paused_until")?,
    };
    Ok(told.from.is_some().then_some(told))
}
