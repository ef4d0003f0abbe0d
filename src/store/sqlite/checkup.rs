//! Implements [`Checkup`]: inspects the database for `cronlatch doctor`.

use async_trait::async_trait;

use super::{SqliteStore, sql};
use crate::store::rows::{self, column};
use crate::store::{Checkup, DatabaseFacts, SqliteFacts, StoreError};

#[async_trait]
impl Checkup for SqliteStore {
    async fn examine(&self) -> Result<DatabaseFacts, StoreError> {
        let rows = self.fetch_all("inspect the database file", sqlx::query(sql::EXAMINE)).await?;
        let row = rows::first(&rows)?;
        Ok(DatabaseFacts::Sqlite(SqliteFacts {
            version: column(row, "version")?,
            journal_mode: column(row, "journal_mode")?,
        }))
    }
}
