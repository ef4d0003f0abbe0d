//! The subcommands, one module each, and the top-level arguments that select one.
//!
//! clap derives flags and help text from the names and doc comments of the argument types, so changing those changes
//! the user interface.

mod activity;
mod cancel;
mod check;
mod check_handover;
mod completions;
mod contention;
mod daemon;
mod demo;
mod doctor;
mod env;
mod forecast;
mod hosts;
pub(super) mod import;
mod jobs;
mod lock;
mod locks;
mod logs;
mod man;
mod migrate;
mod mute;
mod next;
mod notify;
mod pause;
mod rerun;
mod resume;
mod run;
mod runs;
mod selftest;
mod status;
mod trigger;
mod why;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::cli::{Failure, escape, process, timestamp};
use crate::job::Tz;

const EXAMPLES: &str = "\
Examples:
  cronlatch demo                   Try cronlatch without any setup
  cronlatch check                  Validate the configuration
  cronlatch status                 See what is running and what is wrong
  cronlatch why backup 02:15       Find out why a run did not start
  cronlatch contention --since 1h  Find out which job blocked another

Run `cronlatch help COMMAND` for the options and examples of a command.";

const DAEMON_HELP: &str = "\
Signals:
  TERM, INT  Start no new runs, wait up to [daemon] drain for running jobs, then exit
  HUP        Reload the jobs and settings from the configuration files
  USR1       Log the daemon's current state
  USR2       Switch to the binary on disk without stopping jobs

Examples:
  cronlatch daemon
  cronlatch daemon --config ./cronlatch.toml";

/// Distributed cron: each scheduled run starts on one host, under a shared lock
#[derive(Debug, Parser)]
#[command(version, max_term_width = 100, after_help = EXAMPLES)]
pub(super) struct Arguments {
    /// Configuration file [env: CRONLATCH_CONFIG] [default: /etc/cronlatch/cronlatch.toml]
    #[arg(long, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print times in UTC instead of the `[daemon]` time zone
    #[arg(long, global = true)]
    utc: bool,
    #[command(subcommand)]
    command: Command,
}

/// Each visible command also needs a place in `help::GROUPS`.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run a three-host demo on a temporary database
    Demo(demo::Demo),
    /// Validate the configuration and describe each job
    Check(check::Check),
    /// Show upcoming run times
    Next(next::Next),
    /// Predict which runs will wait or be skipped, from past durations
    Forecast(forecast::Forecast),
    /// Convert crontabs to jobs and compare the run times
    Import(import::Import),
    /// Check this host's configuration, database and system requirements
    Doctor(doctor::Doctor),
    /// Test scheduling, locking and failover in a temporary schema
    Selftest(selftest::Selftest),
    /// Run the daemon in the foreground
    #[command(after_help = DAEMON_HELP)]
    Daemon,
    /// Run any command while holding a cluster-wide lock
    Lock(lock::Lock),
    /// Run a job once in this terminal, as the daemon would
    Run(run::Run),
    /// Show the environment that a job would have on this host
    Env(env::Env),
    /// Show hosts, running and waiting jobs, and problems
    Status(status::Status),
    /// List the jobs, or show the definition and recent runs of one
    Jobs(jobs::Jobs),
    /// Show the run history, newest first
    Runs(runs::Runs),
    /// Show the output of a run
    Logs(logs::Logs),
    /// Explain why a job did or did not run at a given time
    Why(why::Why),
    /// Show who did what, and how the jobs' definitions changed
    Activity(activity::Activity),
    /// Show the current lock holders, or force-release a lock
    Locks(locks::Locks),
    /// Show lock holders, blocked runs, wait times and expired locks
    Contention(contention::Contention),
    /// Request a run of a job on any eligible host
    #[command(visible_alias = "start")]
    Trigger(trigger::Trigger),
    /// Rerun a finished run with the same scheduled time and parameters
    Rerun(rerun::Rerun),
    /// Cancel a running or waiting run on any host
    Cancel(cancel::Cancel),
    /// Pause a job. Runs in progress continue
    Pause(pause::Pause),
    /// Resume a job. Runs due during the pause are not made up
    Resume(resume::Resume),
    /// Silence a job's alerts for a time. It keeps running
    Mute(mute::Mute),
    /// End a job's mute early
    Unmute(mute::Unmute),
    /// List the hosts, or drain one so that it starts no new runs
    Hosts(hosts::Hosts),
    /// Test a webhook, or discard undelivered notifications
    Notify(notify::Notify),
    /// Upgrade the database schema, or recover after a restore
    Migrate(migrate::Migrate),
    /// Print a shell completion script
    Completions(completions::Completions),
    /// Check whether this binary can take over from a running daemon
    #[command(hide = true)]
    CheckHandover(check_handover::CheckHandover),
    /// Write the manual pages
    #[command(hide = true)]
    Man(man::Man),
}

impl Command {
    /// Whether it has processes to stop or a terminal to restore before it exits.
    fn handles_signals(&self) -> bool {
        matches!(
            self,
            Self::Daemon | Self::Demo(_) | Self::Lock(_) | Self::Run(_) | Self::Selftest(_) | Self::Status(_)
        )
    }
}

impl Arguments {
    /// Runs the selected command. `is_json` is its `--json` flag, if it has one.
    pub(super) fn run(self, is_json: bool) -> Result<ExitCode, Failure> {
        // The first choice stands. Other commands choose the configured zone when they read the settings.
        if self.utc || is_json || matches!(self.command, Command::Daemon | Command::Demo(_)) {
            timestamp::set_display_zone(Tz::UTC);
        }
        if !self.command.handles_signals() {
            process::exit_on_signals_as_init()?;
        }
        let path = crate::config::locate(self.config);
        escape::record_invocation(&path);
        let result = match self.command {
            Command::Demo(demo) => demo.run(&path),
            Command::Daemon => daemon::run(&path),
            Command::Check(check) => check.run(&path),
            Command::CheckHandover(check) => check.run(&path),
            Command::Next(next) => next.run(&path, self.utc),
            Command::Forecast(forecast) => return forecast.run(&path),
            Command::Status(status) => return status.run(&path),
            Command::Hosts(hosts) => hosts.run(&path),
            Command::Notify(notify) => notify.run(&path),
            Command::Locks(locks) => locks.run(&path),
            Command::Jobs(jobs) => jobs.run(&path),
            Command::Runs(runs) => runs.run(&path),
            Command::Logs(logs) => logs.run(&path),
            Command::Why(why) => why.run(&path),
            Command::Activity(activity) => activity.run(&path),
            Command::Contention(contention) => contention.run(&path),
            Command::Cancel(cancel) => cancel.run(&path),
            Command::Trigger(trigger) => trigger.run(&path),
            Command::Rerun(rerun) => rerun.run(&path),
            Command::Pause(pause) => pause.run(&path),
            Command::Resume(resume) => resume.run(&path),
            Command::Mute(mute) => mute.run(&path),
            Command::Unmute(unmute) => unmute.run(&path),
            Command::Doctor(doctor) => doctor.run(&path),
            Command::Selftest(selftest) => return selftest.run(&path),
            Command::Migrate(migrate) => migrate.run(&path),
            Command::Import(import) => import.run(),
            Command::Env(env) => env.run(&path),
            Command::Run(run) => return run.run(&path),
            Command::Lock(lock) => return lock.run(&path),
            Command::Completions(completions) => completions.run(),
            Command::Man(man) => man.run(),
        };
        result.map(|()| ExitCode::SUCCESS)
    }
}
