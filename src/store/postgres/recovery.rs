//! Marks runs without a live lock as lost, and finds what blocks a waiting run.

use chrono::{DateTime, TimeDelta, Utc};
use tokio::time::Instant;
use uuid::Uuid;

use super::claims::saturating_i32;
use super::{PostgresStore, sql};
use crate::clock::{BootInstant, Expected};
use crate::store::rows::{self, Row, column, try_get};
use crate::store::waits::Blocked;
use crate::store::{LostRun, StoreError};
use crate::trigger::RunId;
use crate::trigger::waiting::WaitFacts;

impl PostgresStore {
    /// Finds lost runs and marks each in its own call. Partial results take precedence over a later error, because no
    /// other host would report those runs. The next pass encounters the error again.
    pub async fn lose_runs(&self, expected: Option<Expected>) -> Result<Vec<LostRun>, StoreError> {
        let _wake = self.wake_on_drop();
        let ((found, until), mut lost) = (self.recoverable(expected).await?, Vec::new());
        match self.mark_all_lost(found, until, &mut lost).await {
            Err(error) if lost.is_empty() => Err(error),
            _ => Ok(lost),
        }
    }

    pub async fn ask_for_turn(&self, run: &WaitFacts, host: &str) -> Result<Option<Blocked>, StoreError> {
        let (lock, slots) = run.lock();
        let query = self.query(sql::BLOCKER).bind(*run.run.as_uuid()).bind(lock.as_str()).bind(saturating_i32(slots));
        let rows = self.fetch_all("find what blocks a run", query.bind(host)).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let holder = (!row.is_null("owner")?).then(|| rows::holder(row)).transpose()?;
        Ok(Some(Blocked::new(holder, column(row, "backfill_until")?)))
    }

    /// Returns the runs without a live lock and the deadline for this pass. Returns no runs if the database clock is
    /// not as expected.
    async fn recoverable(&self, expected: Option<Expected>) -> Result<(Vec<Uuid>, Instant), StoreError> {
        let call = self.work.call("recover runs").await?;
        let until = call.deadline();
        let expected_now = expected.map(|expected| expected.at(BootInstant::now()));
        let rows = self.run_last(call, self.query(sql::RECOVERABLE)).await?;
        let row = rows::first(&rows)?;
        let now: DateTime<Utc> = column(row, "now")?;
        let clock_is_trusted = expected_now.is_none_or(|expected| (now - expected).abs() <= TimeDelta::seconds(1));
        Ok((if clock_is_trusted { try_get(row, "lost")? } else { Vec::new() }, until))
    }

    /// Marks runs as lost one at a time. A locked row does not hold up the others. Runs that remain at the deadline are
    /// left to the next pass.
    async fn mark_all_lost(&self, runs: Vec<Uuid>, until: Instant, lost: &mut Vec<LostRun>) -> Result<(), StoreError> {
        let mut busy = Ok(());
        for run in runs {
            if Instant::now() >= until {
                break;
            }
            match self.mark_lost(run).await {
                Ok(found) => lost.extend(found),
                Err(error @ StoreError::Busy { .. }) => busy = Err(error),
                Err(error) => return Err(error),
            }
        }
        busy
    }

    async fn mark_lost(&self, run: Uuid) -> Result<Option<LostRun>, StoreError> {
        let rerun = RunId::generate();
        let rows = self.fetch_all("recover runs", self.query(sql::MARK_LOST).bind(run).bind(rerun.as_uuid())).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let reruns = column::<bool>(row, "reruns")?;
        Ok(Some(LostRun { rerun: reruns.then_some(rerun), ..rows::lost_run(row)? }))
    }
}
