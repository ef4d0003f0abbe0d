use async_trait::async_trait;

use super::decode::{column, malformed, optional_run_id};
use super::{PostgresStore, sql};
use crate::lock::PublicOwner;
use crate::store::{Evicted, Forced, ForcedRelease, Forcing, Freed, Notified, StoreError};

#[async_trait]
impl Forcing for PostgresStore {
    async fn force_release(&self, release: &ForcedRelease) -> Result<Forced, StoreError> {
        let call = self.work.call("force-release a lock").await?;
        let query = self
            .query(sql::FORCE_RELEASE)
            .bind(release.resource.as_str())
            .bind(release.request)
            .bind(&release.by)
            .bind(&release.reason)
            .bind(release.tombstone.reveal())
            .bind(release.when == Freed::Now);
        let (call, rows) = self.begun(call, query).await?;
        self.notify_after(call, Notified::Asked).await;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let outcome: String = column(row, "outcome")?;
        if outcome == "free" {
            return Ok(Forced::Free);
        }
        let owner = PublicOwner::of(&column::<String>(row, "owner")?);
        let free_at = column(row, "free_at")?;
        match outcome.as_str() {
            "before" => Ok(Forced::Before { owner, free_at }),
            "forced" => {
                let run = optional_run_id(row, "run")?.zip(column::<Option<String>>(row, "job")?);
                let (acquired_at, now) = (column(row, "acquired_at")?, column(row, "read_at")?);
                Ok(Forced::Forced(Evicted { owner, run, acquired_at, free_at, now }))
            }
            other => Err(malformed(format!("column outcome has the unexpected value {other:?}"))),
        }
    }
}
