//! The schedules that a job has had, and the times that were due under them. Pure.

use std::ops::Range;

use chrono::{DateTime, TimeDelta, Utc};

use super::Schedule;

/// A schedule that applied to the times after `since`, up to and including `until`.
#[derive(Clone, Debug)]
pub(crate) struct FormerPeriod {
    /// `None` if the job was disabled, or its schedule is unknown.
    pub schedule: Option<Schedule>,
    /// `None` for the job's first schedule.
    pub since: Option<DateTime<Utc>>,
    pub until: DateTime<Utc>,
}

/// An edit counts from its registration, which is usually within a second of the reload. A change of `run_on`
/// counts from the reload.
#[derive(Clone, Debug, Default)]
pub(crate) struct ScheduleHistory {
    current: Option<Schedule>,
    edited_at: Option<DateTime<Utc>>,
    /// Ordered by their ends.
    former: Vec<FormerPeriod>,
}

impl ScheduleHistory {
    pub(crate) fn new(current: Option<Schedule>, edited_at: Option<DateTime<Utc>>) -> Self {
        Self { current, edited_at, former: Vec::new() }
    }

    /// Adds a period unless one with the same end is known.
    pub(crate) fn add(&mut self, period: FormerPeriod) {
        // After an outage, a schedule can be registered later than the change of `run_on` that ended it.
        if period.since >= Some(period.until) {
            return;
        }
        if let Err(index) = self.former.binary_search_by_key(&period.until, |known| known.until) {
            self.former.insert(index, period);
        }
    }

    pub(crate) fn current(&self) -> Option<&Schedule> {
        self.current.as_ref()
    }

    /// Returns when the schedule last changed.
    pub(crate) fn edited_at(&self) -> Option<DateTime<Utc>> {
        self.edited_at
    }

    /// Returns the end of the last former schedule.
    pub(crate) fn former_until(&self) -> Option<DateTime<Utc>> {
        self.former.last().map(|period| period.until)
    }

    /// Returns each known former schedule with the times `(after, through]` to which it applied, oldest first.
    ///
    /// A period without a schedule shortens no other. If a host registers an edit only after another host has registered
    /// a later change of `run_on`, the time before that edit is stored a second time, as unknown.
    pub(crate) fn former(&self) -> impl Iterator<Item = (&Schedule, DateTime<Utc>, DateTime<Utc>)> {
        let known = self.former.iter().filter_map(|period| Some((period.schedule.as_ref()?, period)));
        known.scan(DateTime::UNIX_EPOCH, |previous_end, (schedule, period)| {
            let after = period.since.unwrap_or(*previous_end).max(*previous_end);
            *previous_end = period.until;
            Some((schedule, after, period.until))
        })
    }

    /// Returns the schedule that applied at a time, if that is known.
    pub(crate) fn at(&self, time: DateTime<Utc>) -> Option<&Schedule> {
        if self.edited_at.is_none_or(|edited_at| edited_at < time) {
            return self.current();
        }
        self.former().find(|(_, after, through)| *after < time && time <= *through).map(|(schedule, ..)| schedule)
    }

    pub(crate) fn was_due(&self, time: DateTime<Utc>) -> bool {
        self.at(time).is_some_and(|schedule| schedule.has_trigger_at(time))
    }

    /// Returns the times within `within` that were due before the last edit, in order.
    pub(crate) fn former_times(&self, within: Range<DateTime<Utc>>) -> impl Iterator<Item = DateTime<Utc>> {
        const TICK: TimeDelta = TimeDelta::nanoseconds(1);
        let before_edit = self.former().filter(|(.., through)| Some(*through) <= self.edited_at);
        before_edit.flat_map(move |(schedule, after, through)| {
            schedule.times_within(within.start.max(after + TICK)..within.end.min(through + TICK))
        })
    }

    /// Returns the schedule of `count` triggers from `first` to `last` that were recorded together. Any other than the one
    /// that applied then must match their number, because a wrong one would add times that were never due.
    pub(crate) fn of_range(&self, first: DateTime<Utc>, last: DateTime<Utc>, count: u64) -> Option<&Schedule> {
        let has_ends = |schedule: &&Schedule| schedule.has_trigger_at(first) && schedule.has_trigger_at(last);
        let has_count = |schedule: &&Schedule| {
            schedule.count_between(first - TimeDelta::seconds(1), last).live.is_some_and(|span| span.count == count)
        };
        // A host that lacked the job could only record the period, with no count.
        let applied = self.at(last).filter(|schedule| count == 0 || has_ends(schedule));
        let others = || self.current().into_iter().chain(self.former().map(|(schedule, ..)| schedule));
        applied.or_else(|| others().filter(has_ends).find(has_count))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::job::Tz;

    fn at(minute: i64) -> DateTime<Utc> {
        DateTime::from_timestamp(1_800_000_000 + 60 * minute, 0).unwrap()
    }

    fn every(minutes: u64) -> Option<Schedule> {
        Schedule::every(Duration::from_secs(60 * minutes), Duration::ZERO, Tz::UTC).ok()
    }

    /// Every 10 minutes up to minute 25, every 4 up to minute 41, disabled up to minute 50, and then every minute.
    fn history() -> ScheduleHistory {
        let mut history = ScheduleHistory::new(every(1), Some(at(50)));
        history.add(FormerPeriod { schedule: None, since: Some(at(41)), until: at(50) });
        history.add(FormerPeriod { schedule: every(10), since: None, until: at(25) });
        history.add(FormerPeriod { schedule: every(4), since: Some(at(25)), until: at(41) });
        history
    }

    #[test]
    fn a_time_was_due_only_under_the_schedule_of_its_period() {
        let due = Vec::from_iter((0..53).filter(|minute| history().was_due(at(*minute))));
        assert_eq!(due, [0, 10, 20, 28, 32, 36, 40, 51, 52]);
        assert_eq!(Vec::from_iter(history().former_times(at(10)..at(40))), [10, 20, 28, 32, 36].map(at));
    }

    #[test]
    fn an_unknown_period_does_not_hide_a_known_one_that_covers_it() {
        let mut history = history();
        history.add(FormerPeriod { schedule: None, since: None, until: at(15) });
        history.add(FormerPeriod { schedule: None, since: Some(at(25)), until: at(35) });
        assert_eq!(Vec::from_iter(history.former_times(at(0)..at(50))), [0, 10, 20, 28, 32, 36, 40].map(at));
    }

    #[test]
    fn a_range_from_an_unknown_period_gets_only_a_schedule_that_matches_its_count() {
        let mut history = ScheduleHistory::new(every(1), Some(at(50)));
        history.add(FormerPeriod { schedule: every(5), since: Some(at(41)), until: at(50) });
        assert!(history.of_range(at(0), at(20), 3).is_none());
        assert_eq!(history.of_range(at(0), at(20), 5).unwrap().next_after(at(0)), Some(at(5)));
    }
}
