use std::path::Path;
use std::process::ExitCode;

use chrono::{DateTime, SubsecRound, Utc};
use clap::Args;
use tokio::sync::mpsc;

use super::cancel::asking_user;
use super::failure::say;
use super::instant::{Side, Typed, typed};
use super::lock::{Caller, Done, ToRun, Undertaking, hand_on, in_runtime, news, streams_of};
use super::store::{Missing, open_store};
use super::trigger::parameter;
use super::{Failure, of_job};
use crate::clock::BootInstant;
use crate::config::{self, Settings};
use crate::fleet::InstanceId;
use crate::job::{Job, JobName, judge_parameters};
use crate::lock::Owner;
use crate::run::{Marks, request, run_unlocked};
use crate::shim::{Executable, SpawnRequest, Spawner};
use crate::store::Holding;
use crate::trigger::{Particulars, RunId};

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch run backup                             # Run under the job's lock
  cronlatch run backup --no-lock                   # Run without the lock or the database
  cronlatch run backup --as-now \"yesterday 02:15\"  # Pass an earlier scheduled time

Exit codes:
  The job's own exit code, or:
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
    #[arg(long)]
    no_lock: bool,
    /// The time to pass as `CRONLATCH_SCHEDULED_AT`, such as 2026-12-02T08:00:00Z. Without an offset, the `[daemon]`
    /// time zone applies [default: now]
    #[arg(long, value_name = "TIME", value_parser = typed)]
    as_now: Option<Typed>,
    /// Set a job parameter, which the job receives as `CRONLATCH_PARAM_<NAME>` (repeatable)
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parameter)]
    parameters: Vec<(String, String)>,
}

impl Run {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let caller = Caller::take().map_err(|error| Failure::bug(format!("cannot block signals: {error}")))?;
        let executable = Executable::own()
            .map_err(|error| Failure::bug(format!("cannot open the cronlatch executable: {error}")))?;
        let loaded = config::load_to_run(path);
        let (settings, job) = of_job::find(&loaded, &self.job, path)?;
        let parameters = self.parameters.iter().cloned().collect();
        judge_parameters(&job.parameters, &parameters)
            .map_err(|wrong| Failure::usage(format!("cannot run job {}: {wrong}", job.name)))?;
        let particulars = Particulars { parameters, ..Particulars::default() };
        let marks = Marks {
            job,
            run: RunId::generate(),
            scheduled_at: self.scheduled_at(settings)?,
            attempt: 1,
            host: &settings.daemon.host,
            lock: None,
            particulars: &particulars,
        };
        let request = request(&marks);
        if self.no_lock {
            say(&format!("running job {} without lock {}; it may overlap with other runs", job.name, job.resource));
            return in_runtime(unlocked(job, &request, &caller, executable));
        }
        in_runtime(locked(settings, job, request, caller)?.go(executable))
    }

    fn scheduled_at(&self, settings: &Settings) -> Result<DateTime<Utc>, Failure> {
        let typed =
            self.as_now.as_ref().map(|typed| typed.at(settings.daemon.timezone, Utc::now(), Side::Today)).transpose();
        let typed = typed.map_err(|error| Failure::usage(format!("invalid `--as-now` value {error}")))?;
        Ok(typed.unwrap_or_else(|| Utc::now().trunc_subsecs(0)))
    }
}

fn locked(
    settings: &Settings,
    job: &Job,
    request: SpawnRequest,
    caller: Caller,
) -> Result<Undertaking<'static>, Failure> {
    let host = settings.daemon.host.clone();
    Ok(Undertaking {
        program: ToRun::Job(Box::new(request)),
        until: BootInstant::now(),
        is_quiet: false,
        on_lease_lost: job.on_lease_lost,
        timeout: job.timeout,
        resource: job.resource_on(&host),
        timing: job.timing,
        owner: Owner::generate(&host, InstanceId::generate()),
        holding: Holding { host, user: asking_user(), command: format!("run {}", job.name), pid: None },
        store: open_store(settings, job.timing.call_timeout(), Missing::IsRefused)?,
        caller,
    })
}

async fn unlocked(job: &Job, request: &SpawnRequest, caller: &Caller, executable: Executable) -> Result<Done, Failure> {
    let mut signals = caller.signals(None)?;
    let cannot = |error: std::io::Error| Failure::bug(format!("cannot start a process: {error}"));
    let spawner = Spawner::start_as_reaper(executable).map_err(cannot)?;
    let streams = streams_of(request).map_err(cannot)?;
    let (to, mut handed_on) = mpsc::channel(64);
    let mut ended_by = None;
    let tell = |said| say(&news(&job.resource, job.name.as_str(), &said));
    let end = tokio::select! {
        end = run_unlocked(&spawner, request, streams, job.timeout, &mut handed_on, tell) => end,
        () = hand_on(&mut signals, &to, false, &mut ended_by) => unreachable!("signal forwarding never returns"),
    };
    Ok(Done::of(end, ended_by))
}
