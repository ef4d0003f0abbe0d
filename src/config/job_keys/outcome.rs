//! The keys that decide the outcome of a run: exit codes, retries, killed background work and lease loss.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::config::document::{Field, InvalidValue, Value, key, key_group};
use crate::config::problem::Problem;
use crate::job::{OnBackgroundKill, OnLeaseLost, Retries, SuccessCodes};

/// More retries would hold the lock almost indefinitely.
const MAX_RETRIES: u32 = 1_000;

const RETRY_ON: [(&str, bool); 2] = [("same_host", false), ("other_host", true)];
const ON_LEASE_LOST: [(&str, OnLeaseLost); 2] = [("kill", OnLeaseLost::Kill), ("continue", OnLeaseLost::Continue)];
const ON_BACKGROUND_KILL: [(&str, OnBackgroundKill); 3] =
    [("warn", OnBackgroundKill::Warn), ("ignore", OnBackgroundKill::Ignore), ("fail", OnBackgroundKill::Fail)];

key_group! {
    pub struct RawOutcome {
        pub retries: Field<u32> = key("retries", |value| value.integer(0..=MAX_RETRIES)),
        pub retry_delay: Field<Duration> = key("retry_delay", |value| value.duration(Duration::ZERO)),
        pub retry_max_delay: Field<Duration> = key("retry_max_delay", |value| value.duration(Duration::ZERO)),
        pub retries_elsewhere: Field<bool> = key("retry_on", |value| value.keyword(&RETRY_ON)),
        pub no_retry_codes: Field<BTreeSet<u8>> =
            key("no_retry_codes", |value| value.integers(0..=u8::MAX, 2).map(BTreeSet::from_iter)),
        pub success_codes: Field<SuccessCodes> = key("success_codes", read_codes),
        pub decline_codes: Field<BTreeSet<u8>> =
            key("decline_codes", |value| value.integers(0..=u8::MAX, 99).map(BTreeSet::from_iter)),
        pub on_background_kill: Field<OnBackgroundKill> =
            key("on_background_kill", |value| value.keyword(&ON_BACKGROUND_KILL)),
        pub on_lease_lost: Field<OnLeaseLost> = key("on_lease_lost", |value| value.keyword(&ON_LEASE_LOST)),
    }
}

impl RawOutcome {
    /// If only one of the two delays is set, the default of the other is adjusted so that they stay in order.
    pub fn retries(&self) -> Retries {
        let defaults = Retries::default();
        let delay = self.retry_delay.value_or(defaults.delay.min(self.retry_max_delay.value_or(defaults.delay)));
        Retries {
            most: self.retries.value_or(defaults.most),
            delay,
            longest_delay: self.retry_max_delay.value_or(defaults.longest_delay.max(delay)),
        }
    }

    /// `keys` include the defaults.
    pub fn validate(&self, keys: &Self) -> Vec<Problem> {
        self.validate_retries(keys).into_iter().chain(self.validate_decline_codes(keys)).collect()
    }

    /// Rejects an exit code with two meanings. The problem points to the job's own key, if it sets either.
    fn validate_decline_codes(&self, keys: &Self) -> Option<Problem> {
        let declines = keys.decline_codes.located().filter(|_| !keys.success_codes.is_invalid())?;
        let successes = keys.success_codes.value_or(SuccessCodes::default());
        let code = declines.value.iter().find(|code| successes.has(i32::from(**code)))?;
        let own_successes = self.success_codes.located().filter(|_| self.decline_codes.is_absent());
        let message = format!("Exit code {code} cannot both decline a run and mean that it succeeded.");
        let remedy =
            "Let the job's guard exit with a code of its own, and list only that, as in `decline_codes = [99]`.";
        Some(own_successes.map_or(&declines.location, |own| &own.location).problem(message, remedy).cross_key())
    }

    /// Rejects retry keys that have no effect, and delays that are out of order.
    fn validate_retries(&self, keys: &Self) -> Vec<Problem> {
        const RETRIES: &str = "`retries`";
        if keys.retries.value_or(0) == 0 && !keys.retries.is_invalid() {
            let ineffective = [
                self.retry_delay.ineffective_without("retry_delay", RETRIES),
                self.retry_max_delay.ineffective_without("retry_max_delay", RETRIES),
                self.retries_elsewhere.ineffective_without("retry_on", RETRIES),
                self.no_retry_codes.ineffective_without("no_retry_codes", RETRIES),
            ];
            return ineffective.into_iter().flatten().collect();
        }
        self.validate_delay_order(keys).into_iter().collect()
    }

    /// Rejects a `retry_delay` above `retry_max_delay`. The problem points to the job's own key, if it sets either.
    fn validate_delay_order(&self, keys: &Self) -> Option<Problem> {
        let (delay, longest) = (keys.retry_delay.located()?, keys.retry_max_delay.located()?);
        if delay.value <= longest.value {
            return None;
        }
        let problem = if self.retry_max_delay.is_absent() && !self.retry_delay.is_absent() {
            let message =
                format!("This is longer than `retry_max_delay` ({}).", longest.location.relative_to(&delay.location));
            delay.location.problem(message, "Decrease it, or increase `retry_max_delay`.")
        } else {
            let message =
                format!("This is shorter than `retry_delay` ({}).", delay.location.relative_to(&longest.location));
            longest.location.problem(message, "Increase it, or decrease `retry_delay`.")
        };
        Some(problem.cross_key())
    }
}

fn read_codes(value: &Value<'_>) -> Result<SuccessCodes, InvalidValue> {
    let codes: BTreeSet<u8> = value.integers(0..=u8::MAX, 0)?.into_iter().collect();
    let remedy = "List at least one exit code, as in `success_codes = [0]`.";
    SuccessCodes::new(codes).ok_or_else(|| value.reject("The list is empty, so no run could succeed.", remedy))
}
