//! Decides whether several schedules ever have a trigger at the same time.
//!
//! Frequent schedules are told apart by their times of day. All others are searched, which is quick because each step
//! skips to the next trigger of the rarest schedule.

use std::collections::BTreeSet;

use chrono::{DateTime, TimeDelta, Utc};

use super::Schedule;
use super::expression::{Expression, FieldValues};
use super::interval::from_unix;
use super::source::Source;

const DAY: i64 = 86_400;

/// Enough for two steps a day until the year 2100.
const MAX_STEPS: usize = 60_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coincidence {
    /// The schedules share a time, or the search gave up.
    Possible,
    /// They share only times at which a clock change moves a trigger.
    AtClockChanges,
    Never,
}

/// Compares the triggers after `now`.
pub(crate) fn compare(schedules: &[&Schedule], now: DateTime<Utc>) -> Coincidence {
    let Some(first) = schedules.first() else { return Coincidence::Possible };
    if schedules.iter().all(|other| other == first) {
        return Coincidence::Possible;
    }
    if have_disjoint_intervals(schedules) {
        return Coincidence::Never;
    }
    let changes: BTreeSet<i64> =
        schedules.iter().flat_map(|schedule| schedule.zone.offsets.changes(now.timestamp(), i64::MAX)).collect();
    let offsets_at = |second: i64| schedules.iter().map(|it| it.zone.offsets.at(second)).collect::<Vec<_>>();
    let offsets: BTreeSet<_> = changes.iter().copied().chain([now.timestamp()]).map(offsets_at).collect();
    let share_a_time_of_day = |offsets: &Vec<i64>| {
        (0..DAY).any(|second| schedules.iter().zip(offsets).all(|(it, offset)| may_fire(&it.source, second, *offset)))
    };
    if offsets.iter().any(share_a_time_of_day) {
        search(schedules, now)
    } else if changes.iter().any(|at| schedules.iter().all(|schedule| schedule.has_trigger_at(from_unix(*at)))) {
        Coincidence::AtClockChanges
    } else {
        Coincidence::Never
    }
}

/// Two fixed intervals meet only if their offsets are congruent modulo the common divisor of their periods.
fn have_disjoint_intervals(schedules: &[&Schedule]) -> bool {
    let intervals =
        || schedules.iter().filter_map(|it| if let Source::Every(it) = it.source { Some(it) } else { None });
    intervals().any(|one| intervals().any(|other| (one.offset - other.offset) % gcd(one.period, other.period) != 0))
}

pub(super) fn gcd(a: i64, b: i64) -> i64 {
    if b == 0 { a } else { gcd(b, a % b) }
}

/// Whether a trigger can fall on this second of a UTC day while the zone has this offset.
fn may_fire(source: &Source, second: i64, offset: i64) -> bool {
    match source {
        Source::Cron(cron) => {
            let local = (second + offset).rem_euclid(DAY);
            let has = |field: &FieldValues, value| u16::try_from(value).is_ok_and(|it| field.numbers.contains(it));
            cron.expressions.iter().any(|Expression { fields, .. }| {
                has(&fields.second, local % 60)
                    && has(&fields.minute, local / 60 % 60)
                    && has(&fields.hour, local / 3_600)
            })
        }
        Source::Every(every) => (second - every.offset) % gcd(every.period, DAY) == 0,
        Source::At(at) => at.timestamp().rem_euclid(DAY) == second,
        Source::Manual => false,
    }
}

fn search(schedules: &[&Schedule], now: DateTime<Utc>) -> Coincidence {
    let (mut after, mut candidate, mut agreeing) = (now, None, 0);
    for schedule in schedules.iter().cycle().take(MAX_STEPS) {
        let Some(next) = schedule.next_after(after) else { return Coincidence::Never };
        agreeing = if candidate.replace(next) == Some(next) { agreeing + 1 } else { 1 };
        if agreeing == schedules.len() {
            break;
        }
        after = next - TimeDelta::seconds(1);
    }
    Coincidence::Possible
}
