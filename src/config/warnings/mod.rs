//! Finds configuration that is valid but probably a mistake. Only [`check`](super::check) runs this.

mod env_file;
mod job;
mod output;
mod paths;
mod schedule;

use chrono::{DateTime, Utc};
pub use env_file::EnvFileChecker;
pub use paths::check_secret_files;

use super::accounts::Accounts;
use super::problem::Problem;
use super::raw_job::{JobTable, RawJob};
use crate::job::Job;

/// Checks one job at a time, and remembers locks and output files to detect conflicts with later jobs.
#[derive(Default)]
pub struct JobChecker {
    locks: job::LockUsers,
    outputs: job::OutputUsers,
}

impl JobChecker {
    /// Returns the warnings for `job`. `keys` are the keys of `table` merged with the defaults.
    pub fn check(
        &mut self,
        job: &Job,
        table: &JobTable,
        keys: &RawJob,
        accounts: &mut Accounts,
        now: DateTime<Utc>,
    ) -> Vec<Problem> {
        let mut warnings = paths::warnings(keys);
        warnings.extend(accounts.warnings(table, keys));
        warnings.extend(schedule::warnings(job, &table.location, keys, now));
        warnings.extend(job::warnings(job, keys));
        if let Some(to) = keys.output.to.located() {
            warnings.extend(self.outputs.add(job, &to.location));
            warnings.extend(output::warning(job, &to.location, accounts.user_id(keys)));
        }
        let lock = keys.lock.located().map_or(&table.location, |lock| &lock.location);
        warnings.extend(self.locks.add(job, lock));
        warnings
    }
}
