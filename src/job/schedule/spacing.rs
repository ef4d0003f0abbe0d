//! A lower bound on the time between two triggers, found without enumerating them.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::expression::{Expression, Fields};
use super::source::Source;
use super::{GapRule, Schedule};

impl Schedule {
    /// Returns a time that is no longer than the distance between any two triggers in the period.
    pub(crate) fn min_spacing(&self, within: Range<DateTime<Utc>>) -> Duration {
        let expressions = match &self.source {
            Source::Cron(cron_set) => &cron_set.expressions,
            Source::Every(every) => return Duration::from_secs(every.period.unsigned_abs()),
            Source::At(_) | Source::Manual => return Duration::MAX,
        };
        let mut changes = self.zone.offsets.changes(within.start.timestamp(), within.end.timestamp() + 1);
        if changes.next().is_none() && self.past.is_none() {
            return min_distance(expressions.iter().flat_map(|it| seconds_of_hour(&it.fields)).collect(), 3_600);
        }
        // An offset changes by whole minutes, and a skipped time can run at the start of a minute.
        let seconds = |it: &Expression| {
            it.fields.second.to_vec().into_iter().chain((it.dst_policy.gap == GapRule::Run).then_some(0))
        };
        min_distance(expressions.iter().flat_map(seconds).collect(), 60)
    }
}

fn seconds_of_hour(fields: &Fields) -> Vec<u16> {
    let seconds = fields.second.to_vec();
    fields
        .minute
        .to_vec()
        .into_iter()
        .flat_map(|minute| seconds.iter().map(move |second| 60 * minute + second))
        .collect()
}

/// Returns the shortest distance between `seconds`, which repeat after `cycle`.
fn min_distance(seconds: BTreeSet<u16>, cycle: u16) -> Duration {
    let successors = seconds.iter().copied().skip(1).chain(seconds.first().map(|first| first + cycle));
    let distance = seconds.iter().zip(successors).map(|(second, next)| next - second).min();
    Duration::from_secs(distance.unwrap_or(cycle).into())
}

#[cfg(test)]
mod tests {
    use crate::job::Tz;
    use chrono::TimeDelta;

    use super::*;

    #[test]
    fn no_two_triggers_are_closer() {
        for (expressions, zone, day, expected) in [
            (&["* * * * *"][..], Tz::UTC, "2027-03-27", 60),
            (&["*/7 * * * *"], Tz::UTC, "2027-03-27", 240),
            (&["0 * * * *", "50 59 3 * * *"], Tz::UTC, "2027-03-27", 10),
            (&["30 * * * * *"], Tz::named("Europe/Berlin"), "2027-03-27", 60),
            (&["5 10 2 * * *", "5 0 3 * * *"], Tz::named("Europe/Berlin"), "2027-03-20", 600),
            (&["5 10 2 * * *", "5 0 3 * * *"], Tz::named("Europe/Berlin"), "2027-03-27", 5),
            (&["40 * * * *"], Tz::named("Australia/Lord_Howe"), "2027-04-02", 60),
        ] {
            let schedule = Schedule::parse_all(expressions, zone).unwrap();
            let from: DateTime<Utc> = format!("{day}T00:00:00Z").parse().unwrap();
            let within = from..from + TimeDelta::days(2);
            let spacing = schedule.min_spacing(within.clone());
            assert_eq!(spacing.as_secs(), expected, "{expressions:?} on {day}");
            let times = Vec::from_iter(schedule.times_within(within));
            assert!(times.windows(2).all(|pair| pair[0] + spacing <= pair[1]), "{expressions:?} on {day}");
        }
    }
}
