use async_trait::async_trait;
use sqlx::sqlite::SqliteRow;

use super::decode::{column, instant, optional_run_id, text};
use super::transaction::Transaction;
use super::{SqliteStore, sql};
use crate::lock::{FencingToken, PublicOwner, Resource};
use crate::store::{Evicted, Forced, ForcedRelease, Forcing, Freed, LockAtEnd, StoreError};

#[async_trait]
impl Forcing for SqliteStore {
    async fn force_release(&self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let mut transaction = self.begin("force-release a lock").await?;
        let answer = transaction.force_release(release).await?;
        transaction.commit().await?;
        Ok(answer)
    }
}

impl Transaction<'_> {
    async fn force_release(&mut self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let resource = release.resource.as_str();
        let Some(held) = self.optional(sqlx::query(sql::FORCE_LOOK).bind(resource)).await? else {
            return Ok(Forced::Free);
        };
        let now = instant(&held, "now")?;
        let free_at = if release.when == Freed::Now { now } else { instant(&held, "expires_at")? };
        let owner = PublicOwner::of(column(&held, "owner")?);
        let is_forced: bool = column(&held, "is_forced")?;
        if !is_forced {
            self.take_away(release, &held).await?;
        }
        if release.when == Freed::Now {
            self.all(sqlx::query(sql::FORCE_FREE).bind(resource)).await?;
        }
        if is_forced {
            return Ok(Forced::Before { owner, free_at });
        }
        let run = optional_run_id(&held, "run")?.zip(column::<Option<String>>(&held, "job")?);
        Ok(Forced::Forced(Evicted { owner, run, acquired_at: instant(&held, "acquired_at")?, free_at, now }))
    }

    /// Replaces the lock's owner with a tombstone, requests cancellation of its run and records the forced release.
    async fn take_away(&mut self, release: &ForcedRelease, held: &SqliteRow) -> Result<(), StoreError> {
        let now = text(instant(held, "now")?);
        let token = self.draw_token().await?;
        let (resource, run) = (release.resource.as_str(), column::<Option<String>>(held, "run")?);
        let owner = PublicOwner::of(column(held, "owner")?);
        let record = sqlx::query(sql::RECORD_FORCED)
            .bind(token.get())
            .bind(resource)
            .bind(column::<i64>(held, "token")?)
            .bind(owner.as_str().to_owned())
            .bind(run.clone())
            .bind(release.by.clone())
            .bind(now.clone())
            .bind(release.reason.clone());
        self.all(record).await?;
        let bury = sqlx::query(sql::FORCE).bind(resource).bind(release.tombstone.reveal()).bind(token.get());
        self.all(bury).await?;
        if let Some(run) = run {
            let ask = sqlx::query(sql::FORCE_CANCEL)
                .bind(release.request.to_string())
                .bind(column::<Option<String>>(held, "job")?)
                .bind(run)
                .bind(release.by.clone())
                .bind(now)
                .bind(release.reason.clone());
            self.all(ask).await?;
        }
        Ok(())
    }

    /// Removes the tombstone of a force-released grant whose holder has stopped. Returns false if there is none.
    pub(super) async fn free_forced(&mut self, resource: &Resource, token: FencingToken) -> Result<bool, StoreError> {
        let query = sqlx::query(sql::FREE_FORCED).bind(resource.as_str()).bind(token.get());
        Ok(self.optional(query).await?.is_some())
    }
    /// Determines why a finished run no longer owns its lock, and removes its tombstone if there is one.
    pub(super) async fn forced_at_end(
        &mut self,
        resource: &Resource,
        token: FencingToken,
    ) -> Result<LockAtEnd, StoreError> {
        let look = sqlx::query(sql::FORCED_IN_WORDS).bind(resource.as_str()).bind(token.get());
        let Some(row) = self.optional(look).await? else { return Ok(LockAtEnd::Gone) };
        let words = column(&row, "forced")?;
        let freed = self.free_forced(resource, token).await?;
        Ok(if freed { LockAtEnd::Forced(words) } else { LockAtEnd::ForcedBefore(words) })
    }
}
