//! Locks, and what they guard.

use std::collections::HashMap;

use super::told::whose;
use crate::store::{Holding, LockRow, SharedStore, StoreError};
use crate::trigger::RunId;

/// A lock, and what it guards: a run of a job, or a command.
#[derive(Clone, Debug)]
pub struct Held {
    /// The lock.
    pub row: LockRow,
    /// The job of the run that it guards.
    pub job: Option<String>,
    /// The command that runs under it.
    pub holding: Option<Holding>,
}

impl Held {
    /// Finds out what these locks guard.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    pub async fn of(store: &SharedStore, rows: Vec<LockRow>) -> Result<Vec<Self>, StoreError> {
        let mut holdings = store.holdings().await?;
        let runs: Vec<RunId> = rows.iter().filter_map(|row| row.holder.run).collect();
        let runs = if runs.is_empty() { Vec::new() } else { store.rows_of(&runs).await? };
        let jobs: HashMap<RunId, String> = runs.into_iter().map(|run| (run.run, run.job)).collect();
        let held = |row: LockRow| Self {
            job: row.holder.run.and_then(|run| jobs.get(&run).cloned()),
            holding: holdings.remove(&row.holder.token),
            row,
        };
        Ok(rows.into_iter().map(held).collect())
    }

    /// Where its holder is; the owner itself, where that is no host's.
    pub fn place(&self) -> Option<&str> {
        let owner = &self.row.holder.owner;
        let whose = || owner.forced_by().is_none().then(|| owner.as_str());
        owner.host().or_else(whose)
    }

    /// What it guards, and who took it away from that.
    pub fn what(&self) -> String {
        let what = self.job.clone().or_else(|| self.holding.as_ref().map(whose));
        let forced = self.row.holder.owner.forced_by().map(|by| format!("force-released by {by}"));
        [what, forced].into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}
