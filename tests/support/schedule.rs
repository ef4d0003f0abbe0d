//! Builds a configuration file from the few keys that a test cares about.

use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, SubsecRound, TimeDelta, Utc};

use super::database::Database;
use super::fleet::Fleet;

/// Fires at every full second.
pub const EVERY_SECOND: &str = "* * * * * *";

/// Fires once, in 2099. A yearly schedule would fire in any test that runs at New Year.
pub const NEVER: &str = "0 0 0 1 1 * 2099";

/// How long before its scheduled time a trigger may be claimed: the daemon's lead of 100 ms, plus the error in its
/// estimate of the database clock. A pause or reload within this time comes too late for the trigger.
pub const CLAIM_LEAD: TimeDelta = TimeDelta::milliseconds(250);

/// A configuration shared by all hosts of a fleet, except for the host name.
///
/// The timing is short but tolerates a busy machine: a renewal may take 300 ms, and a five-second outage stops no job.
#[derive(Clone, Debug)]
pub struct Schedule {
    url: String,
    ttl: Duration,
    heartbeat: Duration,
    kill_grace: Duration,
    drain: Duration,
    level: &'static str,
    folder: PathBuf,
    jobs: String,
}

impl Schedule {
    /// Creates a configuration without jobs. Jobs run as the current user and in the fleet's directory, so that they
    /// are killed with the fleet.
    pub fn new(fleet: &Fleet, database: &Database) -> Self {
        Self {
            url: database.url().to_owned(),
            ttl: Duration::from_secs(8),
            heartbeat: Duration::from_millis(1_200),
            kill_grace: Duration::from_millis(500),
            drain: Duration::from_secs(2),
            level: "info",
            folder: fleet.folder().to_owned(),
            jobs: String::new(),
        }
    }

    /// Overrides the database URL, for example to connect through a proxy.
    pub fn url(mut self, url: impl Into<String>) -> Self {
        self.url = url.into();
        self
    }

    /// `ttl`, `heartbeat` and `kill_grace`, in milliseconds.
    pub fn timing(mut self, ttl: u64, heartbeat: u64, kill_grace: u64) -> Self {
        [self.ttl, self.heartbeat, self.kill_grace] = [ttl, heartbeat, kill_grace].map(Duration::from_millis);
        self
    }

    /// Lets a daemon stall for 10 s instead of 2.4 s before it counts as dead, for tests that assert the cluster's health.
    pub fn slow_heartbeat(self) -> Self {
        self.timing(20_000, 5_000, 500)
    }

    /// Sets how long jobs may keep running after the first SIGTERM.
    pub fn drain(mut self, drain: Duration) -> Self {
        self.drain = drain;
        self
    }

    /// Sets the log level to `debug`.
    pub fn log_all(mut self) -> Self {
        self.level = "debug";
        self
    }

    /// Adds a shell job. `keys` are additional lines of its TOML table.
    pub fn job(self, name: &str, schedule: &str, shell: &str, keys: &[&str]) -> Self {
        let shell = format!("shell = {shell:?}");
        let keys: Vec<_> = std::iter::once(shell.as_str()).chain(keys.iter().copied()).collect();
        self.table(name, schedule, &keys)
    }

    /// Adds a job whose `keys` include the command.
    pub fn table(mut self, name: &str, schedule: &str, keys: &[&str]) -> Self {
        self.jobs.push_str(&format!("\n[jobs.{name}]\nschedule = {schedule:?}\n{}\n", keys.join("\n")));
        self
    }

    /// Adds a job without `schedule`. `keys` define when it runs.
    pub fn bare(mut self, name: &str, shell: &str, keys: &[&str]) -> Self {
        self.jobs.push_str(&format!("\n[jobs.{name}]\nshell = {shell:?}\n{}\n", keys.join("\n")));
        self
    }

    /// Renders the configuration for a host with labels.
    pub fn on_labelled(&self, host: &str, labels: &[&str]) -> String {
        self.on(host).replacen("[daemon]\n", &format!("[daemon]\nlabels = {labels:?}\n"), 1)
    }

    /// The TTL of all jobs.
    pub fn ttl(&self) -> Duration {
        self.ttl
    }

    /// The heartbeat of all jobs.
    pub fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    /// The time between TERM and KILL of all jobs.
    pub fn kill_grace(&self) -> Duration {
        self.kill_grace
    }

    /// Renders the configuration for a host.
    pub fn on(&self, host: &str) -> String {
        let ms = |duration: Duration| format!("{}ms", duration.as_millis());
        format!(
            "[database]\nurl = {:?}\n\n[daemon]\nhost = {host:?}\ndrain = {:?}\n\n\
             [lock]\nttl = {:?}\nheartbeat = {:?}\nkill_grace = {:?}\n\n\
             [log]\nlevel = {:?}\n\n[defaults]\nuser = \"@daemon\"\ndirectory = {:?}\n{}",
            self.url,
            ms(self.drain),
            ms(self.ttl),
            ms(self.heartbeat),
            ms(self.kill_grace),
            self.level,
            self.folder,
            self.jobs,
        )
    }
}

/// Returns a cron expression and its single scheduled time, a whole second at least `ahead` from now. A few seconds are
/// added for the daemon to start, because a job never runs for a time before it was registered.
pub fn once_in(ahead: Duration) -> (String, DateTime<Utc>) {
    let ahead = TimeDelta::from_std(ahead + Duration::from_secs(5)).expect("the duration is in range");
    let at = (Utc::now() + ahead + TimeDelta::seconds(1)).trunc_subsecs(0);
    (at.format("%-S %-M %-H %-d %-m *").to_string(), at)
}
