//! The keys that control catch-up of missed triggers, and the default for `catch_up_max_age`.

use std::time::Duration;

use chrono::{DateTime, Utc};

use crate::config::document::{Field, key, key_group};
use crate::config::duration::{Bounds, DAY};
use crate::config::problem::Problem;
use crate::config::schedule_keys::{SCHEDULE_KEYS, ScheduleCache, periods};
use crate::job::CatchUp;
use crate::job::schedule::Schedule;

/// Older triggers are rarely worth running.
const MAX_DEFAULT_AGE: Duration = DAY;
/// Longer than a restart of the daemon.
const MIN_DEFAULT_AGE: Duration = Duration::from_secs(5 * 60);
const DEFAULT_MAX_RUNS: u32 = 10;
const MAX_RUNS: u32 = 1_000;
/// A shorter `catch_up_max_age` is certainly a mistake.
const MIN_AGE: Duration = Duration::from_secs(1);
/// Runs that are further apart would not be catching up.
const SPACING: Bounds = Bounds::between(Duration::ZERO, DAY);

const POLICIES: [(&str, Policy); 3] = [("latest", Policy::Latest), ("none", Policy::None), ("all", Policy::All)];

key_group! {
    pub struct RawCatchUp {
        pub policy: Field<Policy> = key("catch_up", |value| value.keyword(&POLICIES)),
        pub max_age: Field<Duration> = key("catch_up_max_age", |value| value.duration(MIN_AGE)),
        pub max_runs: Field<u32> = key("catch_up_max_runs", |value| value.integer(1..=MAX_RUNS)),
        pub spacing: Field<Duration> = key("catch_up_spacing", |value| value.duration_within(SPACING)),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    Latest,
    None,
    All,
}

impl RawCatchUp {
    pub fn resolve(&self) -> CatchUp {
        match self.policy.value_or(Policy::Latest) {
            Policy::Latest => CatchUp::Latest,
            Policy::None => CatchUp::None,
            Policy::All => CatchUp::All {
                max_runs: self.max_runs.value_or(DEFAULT_MAX_RUNS),
                spacing: self.spacing.value_or(Duration::ZERO),
            },
        }
    }

    /// Rejects keys that have no effect. `has_scheduled_times` is `None` if the job's schedule is invalid.
    pub fn validate(&self, keys: &Self, has_scheduled_times: Option<bool>) -> Vec<Problem> {
        const ALL: &str = "`catch_up = \"all\"`";
        let mut found = Vec::new();
        if has_scheduled_times == Some(false) {
            found.push(self.policy.ineffective_without("catch_up", SCHEDULE_KEYS));
            found.push(self.max_age.ineffective_without("catch_up_max_age", SCHEDULE_KEYS));
            found.push(self.max_runs.ineffective_without("catch_up_max_runs", SCHEDULE_KEYS));
            found.push(self.spacing.ineffective_without("catch_up_spacing", SCHEDULE_KEYS));
        } else if !keys.policy.is_invalid() && keys.policy.value() != Some(Policy::All) {
            found.push(self.max_runs.ineffective_without("catch_up_max_runs", ALL));
            found.push(self.spacing.ineffective_without("catch_up_spacing", ALL));
        }
        found.into_iter().flatten().collect()
    }
}

/// Returns the default for `catch_up_max_age`.
///
/// With `catch_up = "all"` it is one day. Otherwise it is half the shortest period, because after that the next trigger
/// is closer than the missed one, clamped to between five minutes and one day.
pub fn default_max_age(policy: CatchUp, schedule: &Schedule, from: DateTime<Utc>, cache: &ScheduleCache) -> Duration {
    match policy {
        CatchUp::All { .. } => MAX_DEFAULT_AGE,
        CatchUp::Latest | CatchUp::None => cache.max_age(schedule, || clamped_half(shortest(periods(schedule, from)))),
    }
}

/// Returns the shortest period, stopping early once a shorter one could not change the default.
fn shortest(periods: impl Iterator<Item = Duration>) -> Option<Duration> {
    let mut shortest: Option<Duration> = None;
    for period in periods {
        shortest = Some(shortest.map_or(period, |shortest| shortest.min(period)));
        if period / 2 <= MIN_DEFAULT_AGE {
            break;
        }
    }
    shortest
}

/// `period` is `None` for a schedule that fires at most once more.
fn clamped_half(period: Option<Duration>) -> Duration {
    period.map_or(MAX_DEFAULT_AGE, |period| (period / 2).clamp(MIN_DEFAULT_AGE, MAX_DEFAULT_AGE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::Tz;
    use crate::job::schedule::ParseOptions;

    #[test]
    fn half_the_period_is_clamped() {
        const HOUR: u64 = 3_600;
        for (period, age) in [(60, 300), (600, 300), (2 * HOUR, HOUR), (48 * HOUR, 24 * HOUR), (720 * HOUR, 24 * HOUR)]
        {
            assert_eq!(clamped_half(Some(Duration::from_secs(period))), Duration::from_secs(age), "{period}");
        }
        assert_eq!(clamped_half(None), DAY);
    }

    #[test]
    fn the_default_age_does_not_depend_on_the_load_time() {
        let age = |expression: &str, hour: u32| {
            let schedule = Schedule::parse(expression, Tz::UTC).expect("a good expression");
            let from = chrono::NaiveDate::from_ymd_opt(2026, 6, 1).and_then(|day| day.and_hms_opt(hour, 30, 0));
            default_max_age(
                CatchUp::Latest,
                &schedule,
                from.expect("a time of the calendar").and_utc(),
                &ScheduleCache::default(),
            )
        };
        for hour in 0..24 {
            assert_eq!(age("0 9,10 * * *", hour), Duration::from_secs(1_800), "{hour}");
            assert_eq!(age("0 3 * * *", hour), Duration::from_secs(12 * 3_600), "{hour}");
            assert_eq!(age("* * * * *", hour), MIN_DEFAULT_AGE, "{hour}");
            assert_eq!(age("0 3 1 6 *", hour), DAY, "{hour}");
        }
    }

    #[test]
    fn only_equal_schedules_share_a_cached_age() {
        const HOUR: Duration = Duration::from_secs(3_600);
        let now = DateTime::UNIX_EPOCH + 500_000 * HOUR;
        let cache = ScheduleCache::default();
        let age = |schedule: &Schedule, policy| default_max_age(policy, schedule, now, &cache);
        let daily = Schedule::parse("0 3 * * *", Tz::UTC).expect("a good expression");
        let once_more = daily.clone().with_active_period(None, Some(now + 30 * HOUR));
        for _ in 0..2 {
            assert_eq!(age(&daily, CatchUp::Latest), 12 * HOUR);
            assert_eq!(age(&once_more, CatchUp::Latest), DAY);
            assert_eq!(age(&daily, CatchUp::All { max_runs: 1, spacing: Duration::ZERO }), DAY);
        }
        // `H` resolves to 2 and 17 for these names.
        for (name, expected) in [("nightly-backup", HOUR / 2), ("reports", 5 * HOUR)] {
            let name = crate::job::JobName::new(name).expect("a name");
            let reading = ParseOptions { job: Some(&name), ..ParseOptions::in_zone(Tz::named("Asia/Shanghai")) };
            let schedule = Schedule::parse_with(["0 H,3 * * *"], &reading).expect("a good expression");
            assert_eq!(age(&schedule, CatchUp::Latest), expected, "{name}");
        }
    }
}
