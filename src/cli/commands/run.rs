//! `cronlatch run`: runs a job once in the foreground, as the daemon would.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use chrono::{SubsecRound, Utc};
use clap::Args;

use super::env::warn_about_unpassed_variables;
use crate::cli::args::{ReasonOption, parse_parameter, resolve_time};
use crate::cli::foreground::{
    Caller, ForegroundCommand, LockRequest, Payload, Wait, describe_event, run_to_exit, run_without_lock,
};
use crate::cli::lookup::configured_job;
use crate::cli::process::own_executable;
use crate::cli::{Failure, print_notice};
use crate::config;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::job::{Job, JobName, validate_parameters};
use crate::lock::EXCLUSIVE;
use crate::run::{RunIdentity, spawn_request};
use crate::shim::{delegated_cgroup, unenforced_limits};
use crate::store::activity::{Action, NewEntry, Object};
use crate::trigger::{ManualDetails, RunId};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch run backup                             # Run under the job's lock
  cronlatch run backup --no-lock                   # Run without the lock or the database
  cronlatch run backup --as-now \"yesterday 02:15\"  # Pass an earlier scheduled time

Exit codes:
  The job's own exit code, or:
  1      The job's background processes were killed
  69     The database is unreachable
  75     The job's lock is already held
  76     The lock was lost, and the job has ended
  124    The job exceeded its `timeout`
  126    The command cannot be executed
  127    The command was not found
  128+N  The job was killed by signal N")]
pub(super) struct Run {
    /// The job name
    #[arg(value_name = "JOB", value_parser = |name: &str| JobName::new(name))]
    job: JobName,
    /// Run without taking the lock or connecting to the database. The job may overlap with its other runs
    #[arg(long, conflicts_with = "reason")]
    no_lock: bool,
    /// The time to pass as `CRONLATCH_SCHEDULED_AT`, such as 2026-12-02T08:00:00Z. Without an offset, the `[daemon]`
    /// time zone applies [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse)]
    as_now: Option<TimeInput>,
    /// Set a job parameter, which the job receives as `CRONLATCH_PARAM_<NAME>` (repeatable)
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parse_parameter)]
    parameters: Vec<(String, String)>,
    #[command(flatten)]
    reason: ReasonOption,
}

impl Run {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let caller = Caller::capture()?;
        let executable = own_executable()?;
        let loaded = config::load_to_run(path);
        let (settings, job) = configured_job(&loaded, &self.job, path)?;
        let parameters = self.parameters.iter().cloned().collect();
        validate_parameters(&job.parameters, &parameters)
            .map_err(|error| Failure::usage(format!("cannot run job {}: {error}", job.name)))?;
        let manual = ManualDetails { parameters, ..ManualDetails::default() };
        let as_now =
            resolve_time("--as-now", self.as_now.as_ref(), settings.daemon.timezone, Utc::now(), TimeDirection::Today)?;
        let identity = RunIdentity {
            job,
            run: RunId::generate(),
            scheduled_at: as_now.unwrap_or_else(|| Utc::now().trunc_subsecs(0)),
            attempt: 1,
            host: &settings.daemon.host,
            lock: None,
            manual: &manual,
        };
        warn_about_unpassed_variables(job);
        let request = spawn_request(&identity);
        if let Some(problem) = unenforced_limits(job.group_limits, delegated_cgroup().as_deref()) {
            print_notice(&problem);
        }
        if self.no_lock {
            let Job { name, resource, .. } = job;
            print_notice(&format!("running job {name} without lock {resource}; it may overlap with other runs"));
            let on_event = |event| print_notice(&describe_event(resource, name.as_str(), &event));
            let start_error = "cannot start a process";
            return run_to_exit(run_without_lock(&request, Some(job), &caller, executable, start_error, on_event));
        }
        let (resource, name) = (job.resource_on(&settings.daemon.host), format!("run {}", job.name));
        let entry = NewEntry::new(Action::Run, Object::Job(job.name.as_str()), self.reason.attribution());
        let command = ForegroundCommand {
            entry: Some(entry.during(as_now, None)),
            payload: Payload::Job(Box::new(request), job, identity),
            // Sharing the lock could let the job overlap with its own run in another slot.
            lock: LockRequest::new(settings, resource, EXCLUSIVE, job.timing, name, Wait::Within(Duration::ZERO))?,
            is_quiet: false,
            on_lease_lost: job.on_lease_lost,
            timeout: job.timeout,
            caller,
        };
        run_to_exit(command.run(executable))
    }
}
