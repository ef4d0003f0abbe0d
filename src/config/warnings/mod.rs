//! Finds configuration that is valid but probably a mistake. Only [`check`](super::check) runs all of this.

mod commands;
mod env_file;
mod job;
mod local_zone;
mod mask;
mod output;
mod paths;
mod programs;
mod remote_work;
mod schedule;
mod scripts;
mod shell;
mod values;

use chrono::{DateTime, Utc};
pub use env_file::EnvFileChecker;
pub use local_zone::LocalZoneChecker;
pub use mask::check_mask;
pub use paths::check_secret_files;
pub use values::{check_job_values, check_main_values};

use super::accounts::{Accounts, missing_user_warning};
use super::document::Field;
use super::problem::Problem;
use super::raw_job::{JobTable, RawJob};
use crate::job::Job;

/// Checks one job at a time, and remembers locks and output files to detect conflicts with later jobs.
#[derive(Default)]
pub struct JobChecker {
    locks: job::LockUsers,
    outputs: job::OutputUsers,
    scripts: scripts::Scripts,
}

impl JobChecker {
    /// Returns the warnings for `job`. `keys` are the keys of `table` merged with the defaults. Without the `accounts`
    /// of this host, its files and programs are not examined either.
    pub fn check(
        &mut self,
        job: &Job,
        table: &JobTable,
        keys: &RawJob,
        mut accounts: Option<&mut Accounts>,
        now: DateTime<Utc>,
    ) -> Vec<Problem> {
        let examines_host = accounts.is_some();
        let mut warnings = if examines_host { paths::warnings(keys) } else { Vec::new() };
        warnings.extend(self.check_commands(job, keys, examines_host));
        warnings.extend(missing_user_warning(table, keys));
        warnings.extend(accounts.as_mut().map_or_default(|accounts| accounts.warnings(keys)));
        warnings.extend(schedule::warnings(job, keys, now));
        warnings.extend(job::warnings(job, keys));
        warnings.extend(remote_work::warning(job, keys));
        if let Some(to) = keys.output.to.located() {
            warnings.extend(self.outputs.add(job, &to.location));
            warnings.extend(accounts.and_then(|accounts| output::warning(job, &to.location, accounts.user_id(keys))));
        }
        let lock = keys.lock.located().map_or(&table.location, |lock| &lock.location);
        warnings.extend(self.locks.add(job, lock));
        warnings
    }

    /// Checks the form and the program of the job's command, of its notification commands and of `on_stop`.
    fn check_commands(&mut self, job: &Job, keys: &RawJob, examines_host: bool) -> Vec<Problem> {
        let notices = [&keys.notices.on_failure, &keys.notices.on_recovery, &keys.on_stop.command]
            .into_iter()
            .filter_map(Field::located);
        let notices = notices.filter_map(|notice| Some((notice.value.as_ref()?, &notice.location)));
        let own = keys.command.located().map(|command| (&command.value, &command.location));
        let warnings = own.into_iter().chain(notices).flat_map(|(command, location)| {
            let program = examines_host.then(|| {
                let script = self.scripts.warning(command, job.directory.as_deref(), location);
                script.or_else(|| paths::check_command(command, location))
            });
            [commands::warning(command, location), program.flatten()]
        });
        warnings.flatten().collect()
    }
}
