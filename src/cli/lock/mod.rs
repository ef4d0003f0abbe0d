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
#[command(after_help = "Exit codes: the command's own; 128 + n if signal n ended it; 75 the lock is held; \
                        69 the database is away; 76 the lock was lost, and the command ended; \
                        126 it can't be executed; 127 it is not there")]
pub(super) struct Lock {
    /// What to lock; jobs name it with `lock`
    resource: String,
    /// How long the lock lives without a renewal [default: that of [lock]]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    ttl: Option<Duration>,
    /// How long to wait for it, or `infinite` [default: not at all]
    #[arg(long, value_name = "DURATION", value_parser = wait)]
    wait: Option<Wait>,
    /// The time from TERM to KILL where the lock can't be kept [default: that of [lock], at most a sixth of --ttl]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    kill_grace: Option<Duration>,
    /// How long other processes may keep running, with the lock held, after the command has exited [default: 5s]
    #[arg(long, value_name = "DURATION", value_parser = linger)]
    linger: Option<Duration>,
    /// What becomes of the command where the lock can't be kept
    #[arg(long, value_enum, default_value_t = Fate::Kill)]
    on_lease_lost: Fate,
    /// Say nothing where the lock is held
    #[arg(short, long)]
    quiet: bool,
    /// The command, behind --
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
        let caller = Caller::take().map_err(|error| Failure::bug(format!("can't block signals: {error}")))?;
        let executable =
            Executable::own().map_err(|error| Failure::bug(format!("can't open the own executable: {error}")))?;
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
    humantime::parse_duration(text).map_err(|_| "write a duration like 60s or 2m 30s".to_owned())
}

fn linger(text: &str) -> Result<Duration, String> {
    Some(duration(text)?).filter(|linger| *linger <= Job::MAX_LINGER).ok_or_else(|| "at most 24h".to_owned())
}

fn wait(text: &str) -> Result<Wait, String> {
    match text {
        "infinite" => Ok(Wait::Infinite),
        "0" => Ok(Wait::Within(Duration::ZERO)),
        text => duration(text).map(Wait::Within).map_err(|error| format!("{error}, or infinite")),
    }
}
