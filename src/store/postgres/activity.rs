//! Runs an operator's action and records it in the [activity log](crate::store::activity), in one transaction.

use sqlx::postgres::{PgConnection, PgRow};
use sqlx::{AssertSqlSafe, Executor};

use super::{PostgresStore, Statement, sql};
use crate::store::activity::NewEntry;
use crate::store::backend::Access;
use crate::store::pool::Call;
use crate::store::rows::{column, first};
use crate::store::{Notified, StoreError};

impl PostgresStore {
    /// Runs `query`, and inserts the entry that `entry_for` returns for its rows. If this host stops responding in
    /// between, the server rolls the transaction back, so its locks cannot block claims for long.
    pub(super) async fn fetch_and_record(
        &self,
        operation: &'static str,
        access: Access,
        query: Statement<'_>,
        entry_for: impl FnOnce(&[PgRow]) -> Result<Option<NewEntry>, StoreError> + Send,
    ) -> Result<Vec<PgRow>, StoreError> {
        let mut call = self.work.call(operation).await?;
        let mut notifies = access == Access::WriteAndNotify;
        let transaction = async {
            let begin = sql::begin(self.schema.as_ref());
            call.run(|connection| connection.execute(AssertSqlSafe(begin))).await?;
            let rows = call.run(|connection| query.fetch_all(connection)).await?;
            if let Some(entry) = entry_for(&rows)? {
                insert_entry(&mut call, &entry).await?;
                // An idle leader has to log the action.
                notifies = true;
            }
            call.run(|connection| connection.execute(sql::COMMIT)).await?;
            Ok(rows)
        };
        let rows = match transaction.await {
            Ok(rows) => rows,
            // The connection is in an aborted transaction and cannot be reused.
            Err(error @ StoreError::Busy { .. }) => return Err(error),
            Err(error) => return Err(call.failed(error)),
        };
        if !notifies {
            call.done();
        } else if let Err(error) = self.notify(call, Notified::Asked).await {
            tracing::debug!("Cannot notify the daemons, so they will see the change at their next poll: {error}");
        }
        Ok(rows)
    }
}

/// Inserts an entry in the call's open transaction.
pub(super) async fn insert_entry(call: &mut Call<PgConnection>, entry: &NewEntry) -> Result<(), StoreError> {
    let query = super::backend::bound(entry.insert(), false);
    call.run(|connection| query.execute(connection)).await.map(drop)
}

/// Returns `entry` if the column `outcome` of the first row is one of `effects`.
pub(super) fn if_outcome(rows: &[PgRow], effects: &[&str], entry: NewEntry) -> Result<Option<NewEntry>, StoreError> {
    let outcome: &str = column(first(rows)?, "outcome")?;
    Ok(effects.contains(&outcome).then_some(entry))
}
