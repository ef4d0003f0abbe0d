//! The lease timing keys, which can appear in `[lock]`, `[defaults]` and a job.

use std::time::Duration;

use crate::config::document::{Field, InvalidValue, Located, Location, Value, key, key_group};
use crate::config::duration::{self, Bounds};
use crate::config::problem::Problem;
use crate::lock::{InvalidTiming, LeaseTiming, Ttl};

key_group! {
    pub struct RawTiming {
        ttl: Field<Duration> = key("ttl", read),
        heartbeat: Field<Duration> = key("heartbeat", read),
        kill_grace: Field<Duration> = key("kill_grace", read),
    }
}

/// With these defaults, jobs survive a database outage of 110 s, which covers a managed failover.
const DEFAULT_TTL: Duration = Duration::from_secs(180);
const DEFAULT_HEARTBEAT: Duration = Duration::from_secs(30);
const DEFAULT_KILL_GRACE: Duration = Duration::from_secs(15);

/// Parses one of the three keys. If the value that the remedy suggests conflicts with the defaults of the other two,
/// the remedy says so.
fn read(value: &Value<'_>) -> Result<Duration, InvalidValue> {
    let bounds = Bounds::between(Duration::ZERO, Ttl::MAX);
    value.duration_within(bounds).map_err(|mut invalid| {
        let Some(intended) = duration::intended(value.key, &value.scalar_text()) else { return invalid };
        let or_default = |key, default| if key == value.key { intended.min(Ttl::MAX) } else { default };
        let (ttl, heartbeat) = (or_default("ttl", DEFAULT_TTL), or_default("heartbeat", DEFAULT_HEARTBEAT));
        let Err(error) = LeaseTiming::new(ttl, heartbeat, or_default("kill_grace", DEFAULT_KILL_GRACE)) else {
            return invalid;
        };
        for remedy in invalid.0.iter_mut().filter_map(|problem| problem.remedy.as_mut()) {
            *remedy = match error {
                InvalidTiming::NoRoom { .. } => {
                    format!("{remedy} The other keys must fit it. With their defaults: {error}")
                }
                InvalidTiming::Ttl(_) | InvalidTiming::HeartbeatTooShort(_) => bounds.remedy(value.key, ""),
            };
        }
        invalid
    })
}

impl RawTiming {
    /// Returns whether all three keys are absent.
    pub fn is_absent(&self) -> bool {
        self.fields().iter().all(|(_, field)| field.is_absent())
    }

    /// Returns whether any key is invalid on its own, in which case the combination is not checked.
    pub fn is_invalid(&self) -> bool {
        self.fields().iter().any(|(_, field)| field.is_invalid())
    }

    /// Validates these keys merged with `others`. The problem points to a key of `self`, because `others` were
    /// validated where they are defined.
    pub fn validate_with(&self, others: &Self) -> Result<LeaseTiming, Box<Problem>> {
        let merged = self.with_defaults(others);
        let ttl = merged.ttl.value_or(DEFAULT_TTL);
        let heartbeat = merged.heartbeat.value_or(DEFAULT_HEARTBEAT);
        let kill_grace = merged.kill_grace.value_or(DEFAULT_KILL_GRACE);
        LeaseTiming::new(ttl, heartbeat, kill_grace).map_err(|error| Box::new(self.locate_error(error, &merged)))
    }

    fn fields(&self) -> [(&'static str, &Field<Duration>); 3] {
        [("ttl", &self.ttl), ("heartbeat", &self.heartbeat), ("kill_grace", &self.kill_grace)]
    }

    fn locate_error(&self, error: InvalidTiming, merged: &Self) -> Problem {
        let culprit = match error {
            InvalidTiming::Ttl(_) => self.ttl.located(),
            InvalidTiming::HeartbeatTooShort(_) => self.heartbeat.located(),
            InvalidTiming::NoRoom { .. } => self.fields().into_iter().find_map(|(_, field)| field.located()),
        };
        let anywhere = || merged.fields().into_iter().find_map(|(_, field)| field.located());
        let culprit: &Located<Duration> =
            culprit.or_else(anywhere).expect("the default timing is valid, so at least one key is set");
        let location = &culprit.location;
        match error {
            InvalidTiming::NoRoom { .. } => {
                let origins = merged.origins(location);
                location.problem_from(format!("{error} Sources: {origins}.")).cross_key()
            }
            InvalidTiming::Ttl(_) => location.problem(error.to_string(), "Use a value such as `ttl = \"3m\"`."),
            InvalidTiming::HeartbeatTooShort(_) => {
                location.problem(error.to_string(), "Use a value such as `heartbeat = \"30s\"`.")
            }
        }
    }

    /// Describes where each of the three values is set.
    fn origins(&self, viewpoint: &Location) -> String {
        let origin = |(key, field): (&str, &Field<Duration>)| match field.located() {
            Some(located) => format!("`{key}` ({})", located.location.relative_to(viewpoint)),
            None => format!("`{key}` (default)"),
        };
        self.fields().map(origin).join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_timing_is_valid() {
        let timing = RawTiming::default().validate_with(&RawTiming::default()).expect("the defaults are valid");
        assert_eq!(timing.survived_outage(), Duration::from_secs(110));
    }
}
