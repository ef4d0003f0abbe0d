//! Marks runs without a live lock as lost, and closes waiting runs whose deadline has passed.

use chrono::{DateTime, TimeDelta, Utc};

use super::{SqliteStore, sql};
use crate::clock::{BootInstant, Expected};
use crate::store::rows::{self, Row, column};
use crate::store::{Recovered, StoreError};

impl SqliteStore {
    pub(super) async fn recover_runs(
        &self,
        expected: Option<Expected>,
        marks_lost: bool,
    ) -> Result<Recovered, StoreError> {
        let mut recovered = Recovered::default();
        let stuck = self.find_stuck_runs("recover runs").await?;
        let expected_now = expected.map(|expected| expected.at(BootInstant::now()));
        let clock_is_trusted =
            expected_now.is_none_or(|expected| (stuck.now - expected).abs() <= TimeDelta::seconds(1));
        let (any_lost, any_overdue) = (marks_lost && clock_is_trusted && stuck.lost, stuck.overdue);
        if !any_lost && !any_overdue {
            return Ok(recovered);
        }
        let mut transaction = self.begin("recover runs").await?;
        if any_lost {
            for row in transaction.all(sqlx::query(sql::MARK_LOST)).await? {
                let mut lost = rows::lost_run(&row)?;
                transaction.free_lock(&lost.resource, lost.token).await?;
                transaction.free_forced(&lost.resource, lost.token).await?;
                lost.rerun = transaction.rerun(lost.run).await?;
                recovered.lost.push(lost);
            }
        }
        if any_overdue {
            for row in transaction.all(sqlx::query(sql::OVERDUE)).await? {
                recovered.overdue.push(rows::overdue_run(&row)?);
            }
        }
        transaction.commit_and_return(recovered).await
    }

    /// Reads the database time and whether any runs need recovery.
    pub(super) async fn find_stuck_runs(&self, operation: &'static str) -> Result<Stuck, StoreError> {
        let rows = self.fetch_all(operation, sqlx::query(sql::RECOVERABLE)).await?;
        let row = rows::first(&rows)?;
        let any = |name| Ok::<_, StoreError>(column::<i64>(row, name)? > 0);
        Ok(Stuck {
            now: row.time("now")?,
            lost: any("lost")?,
            overdue: any("overdue")?,
            has_cleanups: any("has_cleanups")?,
        })
    }
}

/// Whether there are active runs without a live lock, waiting runs past their deadline, and owed cleanups.
pub(super) struct Stuck {
    now: DateTime<Utc>,
    pub(super) lost: bool,
    pub(super) overdue: bool,
    pub(super) has_cleanups: bool,
}
