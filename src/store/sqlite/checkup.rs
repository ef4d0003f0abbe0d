use async_trait::async_trait;

use super::decode::{column, malformed};
use super::{SqliteStore, all, sql};
use crate::store::{Checkup, Examined, SqliteFacts, StoreError};

#[async_trait]
impl Checkup for SqliteStore {
    async fn examine(&self) -> Result<Examined, StoreError> {
        let rows = all(self.work.call("inspect the database file").await?, sqlx::query(sql::EXAMINE)).await?;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        Ok(Examined::Sqlite(SqliteFacts {
            version: column(row, "version")?,
            journal_mode: column(row, "journal_mode")?,
        }))
    }
}
