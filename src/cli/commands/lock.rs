//! `cronlatch lock`: runs a command under a cluster-wide lock, as `flock(1)` does on one host.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::cli::Failure;
use crate::cli::args::parse_duration;
use crate::cli::database::require_settings;
use crate::cli::foreground::{Caller, ForegroundCommand, LockRequest, Payload, Wait, run_to_exit};
use crate::cli::process::own_executable;
use crate::clock::human;
use crate::config;
use crate::job::secrets::shown_program;
use crate::job::{Job, OnLeaseLost};
use crate::lock::{EXCLUSIVE, LeaseTiming, Resource, Ttl};

/// The longest program name, in characters, that is recorded with the lock.
const MAX_COMMAND_LENGTH: usize = 200;

#[derive(Args, Debug)]
#[allow(rustdoc::broken_intra_doc_links, reason = "the help text names the table [lock]")]
#[command(after_help = "Examples:
  cronlatch lock production -- ./deploy --all
  cronlatch lock sync --wait 10m --ttl 1m -- rsync -a /srv/data/ /mnt/backup/
  cronlatch lock db --exclusive --wait 1h -- ./migrate
  cronlatch lock reports --quiet -- sh -c 'make report && make publish'

Exit status is the command's own, 128+N if signal N killed it, or:
  69   The database is unavailable; the command did not run
  70   The shim process that supervises the command was killed or could not start
  75   The lock is already held, possibly by the job that runs this command; the command did not run
  76   The lock was lost and the command was terminated
  126  The command cannot be executed
  127  The command was not found")]
pub(super) struct Lock {
    /// Name of the lock. Jobs with the same `lock` setting share it
    resource: String,
    /// Take all slots of the lock, so that no other holder runs at the same time
    #[arg(long)]
    exclusive: bool,
    /// Time after which the lock expires unless it is renewed [default: `ttl` in [lock]]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    ttl: Option<Duration>,
    /// How long to wait in the lock's queue, or `infinite` [default: do not wait]
    #[arg(long, value_name = "DURATION", value_parser = parse_wait)]
    wait: Option<Wait>,
    /// Time between SIGTERM and SIGKILL if the lock is lost [default: `kill_grace` in [lock], at most a sixth of
    /// `--ttl`]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    kill_grace: Option<Duration>,
    /// How long other processes may keep running, with the lock held, after the command has exited [default: 5s]
    #[arg(long, value_name = "DURATION", value_parser = parse_linger)]
    linger: Option<Duration>,
    /// Whether to kill the command or let it continue if the lock is lost
    #[arg(long, value_name = "ACTION", value_enum, default_value_t = LeaseLostAction::Kill)]
    on_lease_lost: LeaseLostAction,
    /// Do not print an error if the lock is already held
    #[arg(short, long)]
    quiet: bool,
    /// The command to run and its arguments, after `--`
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum LeaseLostAction {
    Kill,
    Continue,
}

impl Lock {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let caller = Caller::capture()?;
        let executable = own_executable()?;
        let resource = Resource::new(&self.resource).map_err(|error| Failure::usage(error.to_string()))?;
        let loaded = config::load(path);
        let settings = require_settings(&loaded)?;
        let timing = derive_timing(settings.lock, self.ttl, self.kill_grace)?;
        let printable = |c: char| if c.is_control() { '?' } else { c };
        let program =
            shown_program(Path::new(&self.command[0])).chars().map(printable).take(MAX_COMMAND_LENGTH).collect();
        let wait = self.wait.unwrap_or(Wait::Within(Duration::ZERO));
        if let Some(lock) = config::lock_of_slot(&loaded.reloadable.lock_slots, &resource) {
            return Err(Failure::usage(format!(
                "cannot choose slot {resource}; lock {lock} to get the lowest free slot"
            )));
        }
        if let Some(objection) = loaded.reloadable.lock_names.objection(&resource) {
            return Err(Failure::usage(format!("cannot lock {:?}: {objection}", resource.as_str())));
        }
        let slots = loaded.reloadable.lock_slots.get(&resource).copied().unwrap_or(1);
        let slots = if self.exclusive { EXCLUSIVE } else { slots };
        let command = ForegroundCommand {
            payload: Payload::CommandLine { argv: &self.command, linger: self.linger },
            lock: LockRequest::new(settings, resource, slots, timing, program, wait)?,
            entry: None,
            is_quiet: self.quiet,
            on_lease_lost: match self.on_lease_lost {
                LeaseLostAction::Kill => OnLeaseLost::Kill,
                LeaseLostAction::Continue => OnLeaseLost::Continue,
            },
            timeout: None,
            caller,
        };
        run_to_exit(command.run(executable))
    }
}

fn parse_linger(text: &str) -> Result<Duration, String> {
    let linger = parse_duration(text)?;
    if linger <= Job::MAX_LINGER { Ok(linger) } else { Err("must be at most 24h".to_owned()) }
}

fn parse_wait(text: &str) -> Result<Wait, String> {
    match text {
        "infinite" => Ok(Wait::Infinite),
        "0" => Ok(Wait::Within(Duration::ZERO)),
        text => parse_duration(text).map(Wait::Within).map_err(|error| format!("{error}, or `infinite`")),
    }
}

/// Combines `--ttl` and `--kill-grace` with the `[lock]` settings. Defaults shrink to suit the TTL: the kill grace to a
/// sixth of it, and the heartbeat to a third of the time that remains for renewals.
fn derive_timing(
    settings: LeaseTiming,
    ttl: Option<Duration>,
    kill_grace: Option<Duration>,
) -> Result<LeaseTiming, Failure> {
    if ttl.is_none() && kill_grace.is_none() {
        return Ok(settings);
    }
    let ttl = ttl.unwrap_or(settings.ttl().get());
    Ttl::new(ttl).map_err(|error| Failure::usage(format!("invalid `--ttl`: {error}")))?;
    let kill_grace = kill_grace.unwrap_or(settings.kill_grace().min(ttl / 6));
    let renewal_time = (ttl - ttl / 12).saturating_sub(kill_grace);
    let heartbeat = settings.heartbeat().min(renewal_time / 3);
    LeaseTiming::new(ttl, heartbeat, kill_grace).map_err(|_| {
        Failure::usage(format!(
            "a kill grace of {} leaves no time to renew the lock within a TTL of {}; shorten `--kill-grace` or raise \
             `--ttl`",
            human(kill_grace),
            human(ttl)
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    #[test]
    fn heartbeat_and_kill_grace_are_derived_from_the_ttl() {
        let settings = LeaseTiming::new(secs(180), secs(30), secs(15)).unwrap();
        let derived = |ttl, grace| {
            derive_timing(settings, ttl, grace)
                .map(|derived| (derived.ttl().get(), derived.heartbeat(), derived.kill_grace()))
        };
        assert_eq!(derived(None, None).unwrap(), (secs(180), secs(30), secs(15)));
        assert_eq!(derived(Some(secs(60)), None).unwrap(), (secs(60), secs(15), secs(10)));
        assert_eq!(derived(Some(secs(600)), None).unwrap(), (secs(600), secs(30), secs(15)));
        assert_eq!(derived(Some(secs(12)), Some(secs(2))).unwrap(), (secs(12), secs(3), secs(2)));
        for (ttl, grace) in [(secs(60), secs(55)), (secs(60), secs(600)), (Duration::ZERO, Duration::ZERO)] {
            assert!(derived(Some(ttl), Some(grace)).is_err(), "{ttl:?} {grace:?}");
        }
        assert!(derived(Some(Duration::MAX), None).is_err());
    }
}
