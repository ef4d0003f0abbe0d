//! The definition of a job.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::schedule::{Schedule, join_list};
use super::{
    CatchUp, JobName, JobNotifications, OnCrash, OnLeaseLost, OutputTo, Overlap, Parameter, Placement, ProcessSetup,
    Retries, SuccessCodes, TypedJob, WhenUnreachable,
};
use crate::fleet::HostName;
use crate::lock::{LeaseTiming, Resource};

/// A validated job definition with all defaults applied.
///
/// The definition of a running job is serialized during a daemon upgrade. Only the time zone of its schedule is kept.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The name, which is unique in the configuration.
    pub name: JobName,
    /// The description from the configuration.
    pub description: Option<String>,
    /// Whether the job is scheduled at all.
    pub enabled: bool,
    /// When the job runs. Manual and downstream jobs have a schedule without any times.
    #[serde(serialize_with = "serialize_zone", deserialize_with = "deserialize_zone")]
    pub schedule: Schedule,
    /// The delay between the scheduled time and the start; see [`start_delay`](super::start_delay). The trigger is
    /// still identified by its scheduled time.
    pub start_delay: Duration,
    /// The upstream jobs. This job runs when all of them have succeeded for the same scheduled time.
    pub after: Vec<JobName>,
    /// The hosts that may run the job.
    pub placement: Placement,
    /// The command to run.
    pub command: Command,
    /// The lock held during a run. Jobs with the same lock exclude one another.
    pub resource: Resource,
    /// The timing of the lock's lease.
    pub timing: LeaseTiming,
    /// What to do when the lock is already held.
    pub overlap: Overlap,
    /// The time limit of one run, if any.
    pub timeout: Option<Duration>,
    /// Variables on top of the base environment. Includes `CRONLATCH_LINGER_MS` if `linger` is not the default.
    /// `CRONLATCH_PASS_ENV` and `CRONLATCH_EXTRA_KEYS` hold other settings, and the job does not receive them.
    /// Leave these three entries unchanged: a job in which one cannot be decoded does not run.
    pub env: BTreeMap<String, String>,
    /// The parameters that a manual trigger can set.
    pub parameters: Vec<Parameter>,
    /// The working directory. `None` means the user's home directory, or `/` if that cannot be entered.
    pub directory: Option<PathBuf>,
    /// The user, standard input, limits and other process attributes.
    pub process: ProcessSetup,
    /// The exit codes that count as success.
    pub success_codes: SuccessCodes,
    /// The retry policy for failed runs.
    pub retries: Retries,
    /// What to do when the lease is lost.
    pub on_lease_lost: OnLeaseLost,
    /// The destination of the output.
    pub output: OutputTo,
    /// The notification settings. Boxed, because most jobs have none.
    pub notices: Option<Box<JobNotifications>>,
    /// The time without a successful run after which an alert is sent, if any.
    pub alert_if_no_success: Option<Duration>,
    /// What to do with a run whose host died.
    pub on_crash: OnCrash,
    /// How long a trigger may wait to be started while the database is reachable.
    pub start_deadline: Duration,
    /// What to do with triggers that no host could run.
    pub catch_up: CatchUp,
    /// The age beyond which missed triggers are not run.
    pub catch_up_max_age: Duration,
}

impl Job {
    /// The variable that holds `linger`: how long other processes may keep running after the main process has exited.
    ///
    /// As part of [`Self::env`], the setting reaches the digest, the handover state and the shim of every command of the
    /// job without a change to their formats. A `cronlatch lock` inside the job inherits it.
    pub(crate) const LINGER_VARIABLE: &str = "CRONLATCH_LINGER_MS";

    /// Enough to flush a log or deliver a mail, and short enough for a job that runs every minute.
    pub(crate) const DEFAULT_LINGER: Duration = Duration::from_secs(5);

    /// The longest `linger`.
    pub(crate) const MAX_LINGER: Duration = Duration::from_secs(24 * 60 * 60);

    /// The `PATH` of a job that does not set one.
    pub(crate) const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// Returns the lock that a run on `host` takes. If [`Self::env`] cannot be decoded, the job cannot run; this then
    /// logs an error and returns [`Self::resource`].
    pub fn resource_on(&self, host: &HostName) -> Resource {
        TypedJob::decode_or_log(self).map_or_else(|| self.resource.clone(), |job| job.resource_on(host))
    }

    /// Returns the job's program followed by its arguments.
    pub(crate) fn argv(&self) -> Vec<String> {
        match &self.command {
            Command::Argv(argv) => argv.clone(),
            Command::Shell(script) => vec![Command::BASH.to_owned(), "-c".to_owned(), script.clone()],
        }
    }

    pub(crate) fn has_on_stop(&self) -> bool {
        !self.timing.stop_timeout().is_zero()
    }

    /// Returns the scheduled time whose start `splay` delays into `span`. Listings print such start times.
    pub(crate) fn trigger_starting_in(&self, span: &Range<DateTime<Utc>>) -> Option<DateTime<Utc>> {
        let delay = TimeDelta::from_std(self.start_delay).ok().filter(|delay| !delay.is_zero())?;
        let at = self.schedule.next_after(span.start - delay - TimeDelta::milliseconds(1))?;
        span.contains(&(at + delay)).then_some(at)
    }

    /// Returns how many times a run is repeated after its host crashes.
    pub(crate) fn max_reruns(&self) -> u32 {
        match self.on_crash {
            OnCrash::Record => 0,
            OnCrash::Rerun { max } => max,
        }
    }

    /// Whether a host runs the job even while the database is unreachable.
    pub fn may_run_offline(&self) -> bool {
        self.placement.when_unreachable == WhenUnreachable::Run
    }

    /// Describes when the job runs, such as `at 02:15, Europe/Berlin` or `after extract and load`.
    pub fn describe_schedule(&self) -> String {
        if self.after.is_empty() { self.schedule.describe() } else { format!("after {}", join_list(&self.after)) }
    }
}

/// The command of a job or a notification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A program and its arguments, without a shell. Never empty.
    Argv(Vec<String>),
    /// A script. A job's own runs under bash, and any other under `/bin/sh`.
    Shell(String),
}

impl Command {
    /// The programs that run a shell command line given after `-c`.
    pub(crate) const SHELLS: [&str; 10] = ["sh", "bash", "dash", "ash", "ksh", "mksh", "zsh", "csh", "tcsh", "fish"];

    /// The shell of a job's `shell` key.
    pub(crate) const BASH: &str = "/bin/bash";

    /// Returns the program followed by its arguments, for `on_stop` or an alert. A job has its own `argv`.
    pub fn argv(&self) -> Vec<String> {
        match self {
            Self::Argv(argv) => argv.clone(),
            Self::Shell(line) => vec!["/bin/sh".to_owned(), "-c".to_owned(), line.clone()],
        }
    }
}

/// Serializes only the time zone, which is all that a running job needs from its schedule.
fn serialize_zone<S: Serializer>(schedule: &Schedule, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(schedule.zone().name())
}

fn deserialize_zone<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Schedule, D::Error> {
    let name = String::deserialize(deserializer)?;
    name.parse().map(Schedule::manual).map_err(|_| de::Error::custom(format!("unknown time zone {name:?}")))
}
