//! Caches schedule computations, because large configurations have few distinct expressions.

use std::cell::RefCell;
use std::collections::HashMap;
use std::time::Duration;

use crate::job::Tz;
use crate::job::schedule::{FoldRule, GapRule, InvalidSchedule, ParseOptions, Schedule};

#[derive(Debug, Default)]
pub struct ScheduleCache {
    /// Sharing these also saves memory: each takes about a kilobyte.
    schedules: RefCell<HashMap<Key, Schedule>>,
    /// Default values of `catch_up_max_age`, keyed by the canonical form of the schedule.
    max_ages: RefCell<HashMap<Vec<(&'static str, String)>, Duration>>,
}

type Key = (Vec<String>, Tz, Option<GapRule>, Option<FoldRule>);

impl ScheduleCache {
    /// A cached [`Schedule::parse_with`].
    pub fn read<'a>(
        &self,
        texts: impl Iterator<Item = &'a str> + Clone,
        reading: &ParseOptions<'_>,
    ) -> Result<Schedule, InvalidSchedule> {
        if texts.clone().any(may_depend_on_job_name) {
            return Schedule::parse_with(texts, reading);
        }
        let key = (texts.clone().map(str::to_owned).collect(), reading.zone, reading.gap, reading.fold);
        if let Some(known) = self.schedules.borrow().get(&key) {
            return Ok(known.clone());
        }
        let schedule = Schedule::parse_with(texts, reading)?;
        self.schedules.borrow_mut().insert(key, schedule.clone());
        Ok(schedule)
    }

    pub fn max_age(&self, schedule: &Schedule, compute: impl FnOnce() -> Duration) -> Duration {
        let canon = schedule.canonical_form();
        if canon.iter().any(|(name, text)| *name != "timezone" && may_depend_on_job_name(text)) {
            return compute();
        }
        *self.max_ages.borrow_mut().entry(canon).or_insert_with(compute)
    }
}

/// `H` is derived from the job's name, so an expression that uses it cannot be shared. False positives such as `THU`
/// and `MARCH` merely bypass the cache.
fn may_depend_on_job_name(text: &str) -> bool {
    text.contains(['H', 'h'])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::JobName;

    #[test]
    fn different_schedules_are_cached_separately() {
        let cache = ScheduleCache::default();
        let names = ["backup", "import"].map(|name| JobName::new(name).expect("a name"));
        let [one, other] =
            names.each_ref().map(|job| ParseOptions { job: Some(job), ..ParseOptions::in_zone(Tz::UTC) });
        let berlin = ParseOptions { zone: Tz::named("Europe/Berlin"), ..one };
        let both = ParseOptions { fold: Some(FoldRule::Both), ..berlin };
        let read = |text: &str, reading: &ParseOptions<'_>| {
            cache.read([text].into_iter(), reading).expect("a valid expression")
        };
        assert_ne!(read("H H * * *", &one), read("H H * * *", &other));
        for text in ["30 2 * * *", "30 2 * * THU", "30 2 * * *"] {
            for reading in [one, other, berlin, both] {
                assert_eq!(read(text, &reading), Schedule::parse_with([text], &reading).expect("a valid expression"));
            }
        }
        assert!(cache.read(["61 * * * *"].into_iter(), &one).is_err());
        assert_eq!(cache.schedules.borrow().len(), 3, "the zone and DST rules are part of the key");
    }
}
