//! Marks runs without a live lock as lost, and closes waiting runs whose deadline has passed.

use chrono::{DateTime, TimeDelta, Utc};
use sqlx::sqlite::SqliteRow;

use super::decode::{attempt, between, column, instant, malformed, resource, run_id, token, trigger, word};
use super::{SqliteStore, all, sql};
use crate::clock::{BootInstant, Expected};
use crate::store::{LostRun, OverdueRun, Recovered, StoreError};
use crate::trigger::RunState;

impl SqliteStore {
    pub(super) async fn recover_in_one_transaction(&self, expected: Option<Expected>) -> Result<Recovered, StoreError> {
        let mut recovered = Recovered::default();
        let (now, stuck) = self.stuck("recover runs").await?;
        let expected_now = expected.map(|expected| expected.at(BootInstant::now()));
        let believed =
            expected_now.is_none_or(|expected: DateTime<Utc>| (now - expected).abs() <= TimeDelta::seconds(1));
        let (any_lost, any_overdue) = (believed && stuck.lost, stuck.overdue);
        if !any_lost && !any_overdue {
            return Ok(recovered);
        }
        let mut transaction = self.begin("recover runs").await?;
        if any_lost {
            for row in transaction.all(sqlx::query(sql::LOSE)).await? {
                let mut lost = lost_run(&row)?;
                transaction.free_lock(&lost.resource, lost.token).await?;
                transaction.free_forced(&lost.resource, lost.token).await?;
                lost.rerun = transaction.rerun(lost.run).await?;
                recovered.lost.push(lost);
            }
        }
        if any_overdue {
            for row in transaction.all(sqlx::query(sql::OVERDUE)).await? {
                recovered.overdue.push(overdue_run(&row)?);
            }
        }
        transaction.commit().await?;
        Ok(recovered)
    }

    /// Reads the database time and whether any runs need recovery.
    pub(super) async fn stuck(&self, operation: &'static str) -> Result<(DateTime<Utc>, Stuck), StoreError> {
        let rows = all(self.work.call(operation).await?, sqlx::query(sql::RECOVERABLE)).await?;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        let any = |name| Ok::<_, StoreError>(column::<i64>(row, name)? > 0);
        Ok((instant(row, "now")?, Stuck { lost: any("lost")?, overdue: any("overdue")? }))
    }
}

/// Whether there are active runs without a live lock, and waiting runs past their deadline.
pub(super) struct Stuck {
    lost: bool,
    overdue: bool,
}

impl Stuck {
    pub(super) fn any(&self) -> bool {
        self.lost || self.overdue
    }
}

fn lost_run(row: &SqliteRow) -> Result<LostRun, StoreError> {
    Ok(LostRun {
        run: run_id(row, "id")?,
        trigger: trigger(row)?,
        attempt: attempt(row)?,
        host: column::<Option<String>>(row, "host")?.unwrap_or_default(),
        resource: resource(row, "resource")?,
        token: token(row, "token")?,
        reason: column(row, "reason")?,
        is_forced: column(row, "forced")?,
        held: between(instant(row, "claimed_at")?, instant(row, "finished_at")?),
        rerun: None,
    })
}

fn overdue_run(row: &SqliteRow) -> Result<OverdueRun, StoreError> {
    Ok(OverdueRun {
        run: run_id(row, "id")?,
        trigger: trigger(row)?,
        attempt: attempt(row)?,
        resource: resource(row, "resource")?,
        state: word(row, "state", RunState::from_column)?,
        reason: column(row, "reason")?,
    })
}
