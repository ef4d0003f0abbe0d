//! Marks runs without a live lock as lost, and closes waiting runs whose deadline has passed.

use chrono::{DateTime, TimeDelta, Utc};
use tokio::time::Instant;
use uuid::Uuid;

use super::decode::column;
use super::rows::{lost_run, overdue_run};
use super::{PostgresStore, sql};
use crate::clock::{BootInstant, Expected};
use crate::store::{LostRun, OverdueRun, Recovered, StoreError};
use crate::trigger::RunId;

impl PostgresStore {
    /// Finds lost runs and marks each in its own call. Partial results take precedence over a later error, because no
    /// other host would report those runs. The next pass encounters the error again.
    pub(super) async fn recover_what_is_lost(&self, expected: Option<Expected>) -> Result<Recovered, StoreError> {
        let (found, until) = self.recoverable(expected).await?;
        let mut recovered = Recovered::default();
        let lost = self.lose_all(found, until, &mut recovered.lost).await;
        let overdue = self.close_overdue().await;
        let failed = match overdue {
            Ok(overdue) => {
                recovered.overdue = overdue;
                lost.err()
            }
            Err(error) => Some(error),
        };
        match failed {
            Some(error) if recovered == Recovered::default() => Err(error),
            _ => Ok(recovered),
        }
    }

    /// Returns the runs without a live lock and the deadline for this pass. Returns no runs if the database clock is
    /// not as expected.
    async fn recoverable(&self, expected: Option<Expected>) -> Result<(Vec<Uuid>, Instant), StoreError> {
        let call = self.work.call("recover runs").await?;
        let until = call.deadline();
        let expected_now = expected.map(|expected| expected.at(BootInstant::now()));
        let row = self.one(call, self.query(sql::RECOVERABLE)).await?;
        let now: DateTime<Utc> = column(&row, "now")?;
        let believed = expected_now.is_none_or(|expected| (now - expected).abs() <= TimeDelta::seconds(1));
        Ok((if believed { column(&row, "lost")? } else { Vec::new() }, until))
    }

    /// Marks runs as lost one at a time. A locked row does not hold up the others. Runs that remain at the deadline are
    /// left to the next pass.
    async fn lose_all(&self, runs: Vec<Uuid>, until: Instant, lost: &mut Vec<LostRun>) -> Result<(), StoreError> {
        let mut busy = Ok(());
        for run in runs {
            if Instant::now() >= until {
                break;
            }
            match self.lose(run).await {
                Ok(found) => lost.extend(found),
                Err(error @ StoreError::Busy { .. }) => busy = Err(error),
                Err(error) => return Err(error),
            }
        }
        busy
    }

    async fn lose(&self, run: Uuid) -> Result<Option<LostRun>, StoreError> {
        let rerun = RunId::generate();
        let call = self.work.call("recover runs").await?;
        let rows = self.all(call, self.query(sql::LOSE).bind(run).bind(rerun.as_uuid())).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let reruns = column::<bool>(row, "reruns")?;
        Ok(Some(LostRun { rerun: reruns.then_some(rerun), ..lost_run(row)? }))
    }

    async fn close_overdue(&self) -> Result<Vec<OverdueRun>, StoreError> {
        let call = self.work.call("recover runs").await?;
        self.all(call, self.query(sql::OVERDUE)).await?.iter().map(overdue_run).collect()
    }
}
