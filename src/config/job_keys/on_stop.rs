//! The `on_stop`, `on_stop_timeout` and `on_stop_local` keys.

use std::time::Duration;

use super::notifications::{NotifyCommand, read_notify_command};
use crate::config::document::{Field, Value, key, key_group};
use crate::config::duration;
use crate::config::problem::Problem;
use crate::job::JobName;
use crate::lock::LeaseTiming;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Starting a process can take this long on a busy host.
const MIN_TIMEOUT: Duration = Duration::from_millis(100);

key_group! {
    pub struct RawOnStop {
        pub command: Field<NotifyCommand> = key("on_stop", read_notify_command),
        pub timeout: Field<Duration> = key("on_stop_timeout", |value| value.duration(MIN_TIMEOUT)),
        pub is_local: Field<bool> = key("on_stop_local", Value::boolean),
    }
}

impl RawOnStop {
    /// Rejects the other keys in a job without `on_stop`.
    pub fn validate(&self, keys: &Self) -> Vec<Problem> {
        let has_command = keys.command.is_invalid() || keys.command.value().flatten().is_some();
        let is_local =
            self.is_local.ineffective_without("on_stop_local", "`on_stop`").filter(|_| self.is_local.value_or(false));
        let ineffective = [self.timeout.ineffective_without("on_stop_timeout", "`on_stop`"), is_local];
        ineffective.into_iter().flatten().filter(|_| !has_command).collect()
    }

    /// In `[defaults]`, the key applies only to jobs with `on_stop`.
    pub fn is_local(&self) -> bool {
        self.command.value().flatten().is_some() && self.is_local.value_or(false)
    }

    /// Makes the time limit part of the job's lease.
    pub fn reserve_time(&self, timing: LeaseTiming, job: &JobName) -> Result<LeaseTiming, Box<Problem>> {
        let command = self.command.located().filter(|it| it.value.is_some() && !self.timeout.is_invalid());
        let (Some(command), timeout) = (command, self.timeout.value_or(DEFAULT_TIMEOUT)) else { return Ok(timing) };
        timing.with_stop_timeout(timeout).map_err(|needed| {
            let [heartbeat, grace, timeout, ttl, needed] =
                [timing.heartbeat(), timing.kill_grace(), timeout, timing.ttl().get(), needed].map(duration::format);
            let message = format!(
                "The TTL of job {job} leaves no time for `on_stop`: 3 * heartbeat ({heartbeat}) + kill_grace ({grace}) \
                 + on_stop_timeout ({timeout}) + ttl / 12 exceeds ttl ({ttl})."
            );
            let location = self.timeout.located().map_or(&command.location, |timeout| &timeout.location);
            let remedy = format!("Raise `ttl` to {needed} or more, or shorten one of the other three.");
            Box::new(location.clone().secret().problem(message, remedy).cross_key())
        })
    }
}
