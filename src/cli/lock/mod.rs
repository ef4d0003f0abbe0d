//! `cronlatch lock`: what `flock(1)` does on one host, for a cluster.
//!
//! This process is to the command what a daemon is to its jobs: it renews the lock, and a shim of its own ends the command's
//! processes before another can have it, also when this process is killed or stopped. To its caller it stands for the
//! command: streams, terminal, signals and exit code are the command's.

mod signals;
mod timing;
mod undertaking;
mod waiting;
mod words;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::Failure;
use super::cancel::asking_user;
use super::store::{Missing, open_store, settings};
use crate::clock::BootInstant;
use crate::config;
use crate::fleet::InstanceId;
use crate::job::{Job, OnLeaseLost};
use crate::lock::{Owner, Resource};
use crate::shim::Executable;
use crate::store::Holding;

pub(super) use undertaking::{Caller, Done, ToRun, Undertaking, hand_on, in_runtime, streams_of};
pub(super) use words::news;

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch lock production -- ./deploy --all
  cronlatch lock sync --wait 10m --ttl 1m -- rsync -a /srv/data/ /mnt/backup/
  cronlatch lock reports --quiet -- sh -c 'make report && make publish'

Exit status is the command's own, 128+N if signal N killed it, or:
  69   The database is unavailable; the command did not run
  70   The shim process that supervises the command was killed or could not start
  75   The lock is already held; the command did not run
  76   The lock was lost and the command was terminated
  126  The command cannot be executed
  127  The command was not found")]
pub(super) struct Lock {
    /// Name of the lock. Jobs with the same `lock` setting share it
    resource: String,
    /// Time after which the lock expires unless it is renewed [default: `ttl` in [lock]]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    ttl: Option<Duration>,
    /// How long to wait for the lock, or `infinite` [default: do not wait]
    #[arg(long, value_name = "DURATION", value_parser = wait)]
    wait: Option<Wait>,
    /// Time between SIGTERM and SIGKILL if the lock is lost [default: `kill_grace` in [lock], at most a sixth of
    /// `--ttl`]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    kill_grace: Option<Duration>,
    /// How long other processes may keep running, with the lock held, after the command has exited [default: 5s]
    #[arg(long, value_name = "DURATION", value_parser = linger)]
    linger: Option<Duration>,
    /// Whether to kill the command or let it continue if the lock is lost
    #[arg(long, value_name = "ACTION", value_enum, default_value_t = Fate::Kill)]
    on_lease_lost: Fate,
    /// Do not print an error if the lock is already held
    #[arg(short, long)]
    quiet: bool,
    /// The command to run and its arguments, after `--`
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    Within(Duration),
    Infinite,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Fate {
    Kill,
    Continue,
}

impl Lock {
    pub(super) fn run(&self, path: &Path) -> Result<ExitCode, Failure> {
        let caller = Caller::take().map_err(|error| Failure::bug(format!("cannot block signals: {error}")))?;
        let executable = Executable::own()
            .map_err(|error| Failure::bug(format!("cannot open the cronlatch executable: {error}")))?;
        let resource = Resource::new(&self.resource).map_err(|error| Failure::usage(error.to_string()))?;
        let loaded = config::load(path);
        let settings = settings(&loaded)?;
        let timing = timing::timing(settings.lock, self.ttl, self.kill_grace)?;
        let store = open_store(settings, timing.call_timeout(), Missing::IsRefused)?;
        let host = settings.daemon.host.clone();
        let owner = Owner::generate(&host, InstanceId::generate());
        let command = words::shown(&self.command[0]);
        let holding = Holding { host, user: asking_user(), command, pid: None };
        let undertaking = Undertaking {
            program: ToRun::Called { argv: &self.command, linger: self.linger },
            until: match self.wait {
                None => BootInstant::now(),
                Some(Wait::Within(wait)) => BootInstant::now() + wait,
                Some(Wait::Infinite) => BootInstant::NEVER,
            },
            is_quiet: self.quiet,
            on_lease_lost: match self.on_lease_lost {
                Fate::Kill => OnLeaseLost::Kill,
                Fate::Continue => OnLeaseLost::Continue,
            },
            timeout: None,
            resource,
            timing,
            owner,
            holding,
            store,
            caller,
        };
        in_runtime(undertaking.go(executable))
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "expected a duration such as `60s` or `2m 30s`".to_owned())
}

fn linger(text: &str) -> Result<Duration, String> {
    Some(duration(text)?).filter(|linger| *linger <= Job::MAX_LINGER).ok_or_else(|| "must be at most 24h".to_owned())
}

fn wait(text: &str) -> Result<Wait, String> {
    match text {
        "infinite" => Ok(Wait::Infinite),
        "0" => Ok(Wait::Within(Duration::ZERO)),
        text => duration(text).map(Wait::Within).map_err(|error| format!("{error}, or `infinite`")),
    }
}
