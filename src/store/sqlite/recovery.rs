//! Marks runs without a live lock as lost, and finds what blocks a waiting run.

use chrono::{DateTime, TimeDelta, Utc};

use super::queues::{Asker, Verdict};
use super::{SqliteStore, sql};
use crate::clock::{BootInstant, Expected};
use crate::store::rows::{self, Row, column};
use crate::store::waits::Blocked;
use crate::store::{LostRun, StoreError};
use crate::trigger::waiting::WaitFacts;

impl SqliteStore {
    pub async fn lose_runs(&self, expected: Option<Expected>) -> Result<Vec<LostRun>, StoreError> {
        let stuck = self.find_stuck_runs("recover runs").await?;
        let expected_now = expected.map(|expected| expected.at(BootInstant::now()));
        let clock_is_trusted =
            expected_now.is_none_or(|expected| (stuck.now - expected).abs() <= TimeDelta::seconds(1));
        if !clock_is_trusted || !stuck.lost {
            return Ok(Vec::new());
        }
        let (mut transaction, mut runs) = (self.begin("recover runs").await?, Vec::new());
        for row in transaction.all(sqlx::query(sql::MARK_LOST)).await? {
            let mut lost = rows::lost_run(&row)?;
            transaction.free_lock(&lost.resource, lost.token).await?;
            transaction.free_forced(&lost.resource, lost.token).await?;
            lost.rerun = transaction.rerun(lost.run).await?;
            runs.push(lost);
        }
        transaction.commit_and_return(runs).await
    }

    /// Mirrors `cronlatch_blocker` on PostgreSQL.
    pub async fn ask_for_turn(&self, run: &WaitFacts, host: &str) -> Result<Option<Blocked>, StoreError> {
        let (lock, slots) = run.lock();
        let mut transaction = self.begin("find what blocks a run").await?;
        let asker = Asker { lock, slots, owner: "", expected_now: None };
        let holder = match transaction.run_turn(run.run, &run.trigger, asker, (!run.is_owed).then_some(host)).await? {
            Verdict::Free(_) => return transaction.commit_and_return(None).await,
            Verdict::Full(holder) | Verdict::Held(holder) => Some(holder),
            Verdict::Queued(holder) => holder,
        };
        let backfill_until = transaction.behind_backfill(&run.trigger, lock.as_str(), Some(slots)).await?;
        transaction.commit_and_return(Some(Blocked::new(holder, backfill_until))).await
    }

    /// Reads the database time and whether any runs need recovery.
    pub(super) async fn find_stuck_runs(&self, operation: &'static str) -> Result<Stuck, StoreError> {
        let rows = self.fetch_all(operation, sqlx::query(sql::RECOVERABLE)).await?;
        let row = rows::first(&rows)?;
        let any = |name| Ok::<_, StoreError>(column::<i64>(row, name)? > 0);
        Ok(Stuck {
            now: row.time("now")?,
            lost: any("lost")?,
            overdue: row.boolean("overdue")?,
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
