//! The definition of a job.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::lateness::AlertIfLate;
use super::schedule::{Schedule, join_list};
use super::secrets::Masking;
use super::{
    CatchUp, ExpectedDuration, GroupLimits, JobName, JobNotifications, OnBackgroundKill, OnCrash, OnLeaseLost,
    OutputTo, Overlap, Parameter, Placement, ProcessSetup, Retries, RunOn, SuccessCodes, Tz, WhenUnreachable,
    host_start_delay,
};
use crate::fleet::{HostName, HostPattern};
use crate::lock::{EXCLUSIVE, LeaseTiming, Resource};

/// A validated job definition with all defaults applied.
///
/// Each field is serialized under the name of its key, or as `KEY.PART` if a key has several. The job's digest and the
/// list of its changed keys are [derived from that form](Self::keys). A handover passes it on for each running job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The name, which is unique in the configuration.
    pub name: JobName,
    /// The description from the configuration.
    pub description: Option<String>,
    /// Whether the job is scheduled at all.
    pub enabled: bool,
    /// When the job runs. Manual and downstream jobs have a schedule without any times. Only its time zone is
    /// serialized.
    #[serde(rename = "timezone", serialize_with = "serialize_zone", deserialize_with = "deserialize_zone")]
    pub schedule: Schedule,
    /// The delay between the scheduled time and the start; see [`start_delay`](super::start_delay). The trigger is
    /// still identified by its scheduled time.
    pub start_delay: Duration,
    /// The upstream jobs. This job runs when all of them have succeeded for the same scheduled time.
    pub after: Vec<JobName>,
    /// The hosts that may run the job.
    #[serde(flatten)]
    pub placement: Placement,
    /// The command to run.
    #[serde(flatten)]
    pub command: Command,
    /// The lock held during a run. Jobs with the same lock exclude one another.
    #[serde(rename = "lock")]
    pub resource: Resource,
    /// The timing of the lock's lease.
    #[serde(flatten)]
    pub timing: LeaseTiming,
    /// What to do when the lock is already held.
    #[serde(flatten)]
    pub overlap: Overlap,
    /// The time limit of one run, if any.
    pub timeout: Option<Duration>,
    /// Variables on top of the base environment.
    pub env: BTreeMap<String, String>,
    /// The parameters that a manual trigger can set.
    pub parameters: Vec<Parameter>,
    /// The working directory. `None` means the user's home directory, or `/` if that cannot be entered.
    pub directory: Option<PathBuf>,
    /// The user, standard input, limits and other process attributes.
    #[serde(flatten)]
    pub process: ProcessSetup,
    /// The exit codes that count as success.
    pub success_codes: SuccessCodes,
    /// The retry policy for failed runs.
    #[serde(flatten)]
    pub retries: Retries,
    /// What to do when the lease is lost.
    pub on_lease_lost: OnLeaseLost,
    /// The destination of the output.
    #[serde(flatten)]
    pub output: OutputTo,
    /// The notification settings. Boxed, because most jobs have none.
    #[serde(flatten)]
    pub notices: Option<Box<JobNotifications>>,
    /// The time without a successful run after which an alert is sent, if any.
    pub alert_if_no_success: Option<Duration>,
    /// What to do with a run whose host died.
    #[serde(flatten)]
    pub on_crash: OnCrash,
    /// How long a trigger may wait to be started while the database is reachable.
    pub start_deadline: Duration,
    /// What to do with triggers that no host could run.
    #[serde(flatten)]
    pub catch_up: CatchUp,
    /// The age beyond which missed triggers are not run.
    pub catch_up_max_age: Duration,
    /// Whether the configuration sets `catch_up_max_age`, whose default depends on the time of loading.
    #[serde(rename = "catch_up_max_age.is_set")]
    pub(crate) sets_max_age: bool,
    /// The range of [`Self::start_delay`]. Zero in a job without scheduled times.
    pub(crate) splay: Duration,
    /// Whether each host has its own delay. [`Self::start_delay`] is then that of the host that read the file.
    pub(crate) splay_by_host: bool,
    /// `splay` plus `wait_for`, as far as they are set.
    pub(crate) planned_delay: Duration,
    /// The names of webhooks, sorted.
    pub(crate) notify: Vec<String>,
    pub(crate) expect_duration: Option<ExpectedDuration>,
    /// `expect_duration = {}`.
    #[serde(rename = "expect_duration.any")]
    pub(crate) allows_any_duration: bool,
    /// `None` unless the job or `[defaults]` sets it.
    pub(crate) store_output: Option<bool>,
    /// `slots` in the `[locks.NAME]` table of the job's lock.
    pub(crate) slots: Option<u32>,
    /// The names of the parameters with `inherit = true`, if the job has upstream jobs.
    #[serde(rename = "parameters.inherit")]
    pub(crate) inherit: BTreeSet<String>,
    /// `lock_scope = "cluster"` in a job that runs on every host.
    #[serde(rename = "lock_scope")]
    pub(crate) cluster_lock: bool,
    #[serde(rename = "lock_mode")]
    pub(crate) exclusive: bool,
    /// Its time limit is part of [`Self::timing`].
    pub(crate) on_stop: Option<Command>,
    pub(crate) on_stop_local: bool,
    #[serde(rename = "limits.group")]
    pub(crate) group_limits: GroupLimits,
    /// `retry_on = "other_host"`.
    #[serde(rename = "retry_on")]
    pub(crate) retries_elsewhere: bool,
    pub(crate) no_retry_codes: BTreeSet<u8>,
    /// The exit codes that mean "not on this host".
    pub(crate) decline_codes: BTreeSet<u8>,
    pub(crate) prefer_hosts: Vec<HostPattern>,
    /// `balance = "fewest_runs"`.
    #[serde(rename = "balance")]
    pub(crate) is_balanced: bool,
    /// Set only in a downstream job that runs on one host.
    pub(crate) same_host: bool,
    pub(crate) alert_if_late: Option<AlertIfLate>,
    /// Set only if the job has a destination for the event.
    pub(crate) alert_on_output: bool,
    /// `None` for the default.
    pub(crate) mask: Option<Masking>,
    pub(crate) on_background_kill: OnBackgroundKill,
    /// Only the names. The values are looked up when a process is started.
    pub(crate) pass_env: BTreeSet<String>,
    /// `None` for the default.
    pub(crate) linger: Option<Duration>,
}

impl Job {
    /// The variable that holds `linger`: how long other processes may keep running after the main process has exited.
    ///
    /// The shim of each command of the job reads it there, and a `cronlatch lock` inside the job inherits it.
    pub(crate) const LINGER_VARIABLE: &str = "CRONLATCH_LINGER_MS";

    /// Enough to flush a log or deliver a mail, and short enough for a job that runs every minute.
    pub(crate) const DEFAULT_LINGER: Duration = Duration::from_secs(5);

    pub(crate) const DEFAULT_START_DEADLINE: Duration = Duration::from_secs(5 * 60);

    /// The longest `linger`.
    pub(crate) const MAX_LINGER: Duration = Duration::from_secs(24 * 60 * 60);

    /// The `PATH` of a job that does not set one.
    pub(crate) const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// Returns a job that runs only on request and sets no other key.
    pub(crate) fn with_defaults(name: JobName, command: Command) -> Self {
        Self {
            resource: name.own_lock(),
            name,
            command,
            description: None,
            enabled: true,
            schedule: Schedule::manual(Tz::UTC),
            start_delay: Duration::ZERO,
            after: Vec::new(),
            placement: Placement::default(),
            timing: LeaseTiming::new(Duration::from_secs(180), Duration::from_secs(30), Duration::from_secs(15))
                .expect("the default timing is valid"),
            overlap: Overlap::Skip,
            timeout: None,
            env: BTreeMap::new(),
            parameters: Vec::new(),
            directory: None,
            process: ProcessSetup::default(),
            success_codes: SuccessCodes::default(),
            retries: Retries::default(),
            on_lease_lost: OnLeaseLost::default(),
            output: OutputTo::default(),
            notices: None,
            alert_if_no_success: None,
            on_crash: OnCrash::Record,
            start_deadline: Self::DEFAULT_START_DEADLINE,
            catch_up: CatchUp::Latest,
            catch_up_max_age: Duration::ZERO,
            sets_max_age: false,
            splay: Duration::ZERO,
            splay_by_host: false,
            planned_delay: Duration::ZERO,
            notify: Vec::new(),
            expect_duration: None,
            allows_any_duration: false,
            store_output: None,
            slots: None,
            inherit: BTreeSet::new(),
            cluster_lock: false,
            exclusive: false,
            on_stop: None,
            on_stop_local: false,
            group_limits: GroupLimits::default(),
            retries_elsewhere: false,
            no_retry_codes: BTreeSet::new(),
            decline_codes: BTreeSet::new(),
            prefer_hosts: Vec::new(),
            is_balanced: false,
            same_host: false,
            alert_if_late: None,
            alert_on_output: false,
            mask: None,
            on_background_kill: OnBackgroundKill::default(),
            pass_env: BTreeSet::new(),
            linger: None,
        }
    }

    pub(crate) fn with_schedule(&self, schedule: Schedule) -> Self {
        Self { schedule, ..self.clone() }
    }

    pub(crate) fn linger_variable(&self) -> Option<(String, String)> {
        self.linger.map(|linger| (Self::LINGER_VARIABLE.to_owned(), linger.as_millis().to_string()))
    }

    /// Returns the names in `pass_env` that `env` does not override.
    pub(crate) fn passed_names(&self) -> impl Iterator<Item = &str> {
        self.pass_env.iter().map(String::as_str).filter(|name| !self.env.contains_key(*name))
    }

    /// Whether the job wants its output neither logged nor stored. It is then not sent to webhooks or with pings either.
    pub(crate) fn withholds_output(&self) -> bool {
        self.output == OutputTo::Discard && self.store_output != Some(true)
    }

    /// Returns the lock that a run on `host` takes.
    pub(crate) fn resource_on(&self, host: &HostName) -> Resource {
        if self.has_host_lock() { self.resource.on_host(host) } else { self.resource.clone() }
    }

    /// How many holders may share the job's lock.
    pub(crate) fn lock_slots(&self) -> u32 {
        self.slots.unwrap_or(1)
    }

    /// What a run asks the store for: the lock's slots, or [`EXCLUSIVE`].
    pub(crate) fn requested_slots(&self) -> u32 {
        if self.exclusive { EXCLUSIVE } else { self.slots.unwrap_or(1) }
    }

    /// The most holders, itself included, with which a run shares its lock.
    pub(crate) fn lock_limit(&self) -> u32 {
        self.requested_slots().max(1)
    }

    /// Whether each host has its own copy of the job's lock.
    pub(crate) fn has_host_lock(&self) -> bool {
        self.placement.run_on == RunOn::Every && !self.cluster_lock
    }

    /// Describes the job's `lock_mode` and `lock_scope`, unless they are the defaults.
    pub(crate) fn lock_remarks(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.cluster_lock.then_some("one lock for all hosts"), self.exclusive.then_some("exclusive")]
            .into_iter()
            .flatten()
    }

    /// Returns the job's [`start_delay`](Job::start_delay) on any host.
    pub(crate) fn start_delay_on(&self, host: &HostName) -> Duration {
        if self.splay_by_host { host_start_delay(&self.name, host, self.splay) } else { self.start_delay }
    }

    /// Whether a downstream run takes the value of this parameter from its upstream runs.
    pub(crate) fn inherits(&self, parameter: &str) -> bool {
        self.inherit.contains(parameter)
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
    pub(crate) fn describe_schedule(&self) -> String {
        if self.after.is_empty() { self.schedule.describe() } else { format!("after {}", join_list(&self.after)) }
    }
}

/// The command of a job or a notification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A program and its arguments, without a shell. Never empty.
    #[serde(rename = "command")]
    Argv(Vec<String>),
    /// A script. A job's own runs under bash, and any other under `/bin/sh`.
    #[serde(rename = "shell")]
    Shell(String),
}

impl Command {
    /// The programs that run a shell command line given after `-c`.
    pub(crate) const SHELLS: [&str; 10] = ["sh", "bash", "dash", "ash", "ksh", "mksh", "zsh", "csh", "tcsh", "fish"];

    /// The shell of a job's `shell` key.
    pub(crate) const BASH: &str = "/bin/bash";

    /// Returns the program followed by its arguments, for `on_stop` or an alert. A job has its own `argv`.
    pub(crate) fn argv(&self) -> Vec<String> {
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
