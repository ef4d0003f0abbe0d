//! Inspects the database for `cronlatch doctor`.

use super::{SqliteStore, sql};
use crate::store::rows::{self, column};
use crate::store::{DatabaseFacts, SqliteFacts, StoreError};

impl SqliteStore {
    pub async fn examine(&self) -> Result<DatabaseFacts, StoreError> {
        let rows = self.fetch_all("inspect the database file", sqlx::query(sql::EXAMINE)).await?;
        let row = rows::first(&rows)?;
        Ok(DatabaseFacts::Sqlite(SqliteFacts {
            version: column(row, "version")?,
            journal_mode: column(row, "journal_mode")?,
        }))
    }
}
