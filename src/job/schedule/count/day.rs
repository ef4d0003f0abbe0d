//! Finds the seconds of a local day that an expression matches.

use super::TimeSummary;
use crate::job::schedule::expression::Fields;
use crate::job::schedule::interval::{Interval, from_unix};

const MINUTE: i64 = 60;

/// A bitmap of the matching seconds in part of a local day, with one word per minute and one bit per second.
#[derive(Clone, Debug)]
pub struct DayBitmap {
    /// The minute of the day that `minutes[0]` represents.
    first_minute: i64,
    minutes: Box<[u64]>,
}

impl DayBitmap {
    pub const LENGTH: i64 = 24 * 60 * MINUTE;

    /// Creates an empty bitmap for `part`, a non-empty range of seconds since midnight.
    pub fn new(part: Interval) -> Self {
        let (first, last) = minutes_of(part);
        Self { first_minute: first, minutes: (first..=last).map(|_| 0).collect() }
    }

    /// Sets the seconds in `part` that match the time fields. The date fields are ignored.
    pub fn add(&mut self, fields: &Fields, part: Interval) {
        if part.is_empty() {
            return;
        }
        let [seconds, minutes, hours] = [&fields.second, &fields.minute, &fields.hour].map(|v| v.numbers.low_bits());
        let (first, last) = minutes_of(part);
        for minute in first..=last {
            if hours >> (minute / 60) & 1 == 0 || minutes >> (minute % 60) & 1 == 0 {
                continue;
            }
            let mut bits = seconds;
            if minute == first {
                bits &= u64::MAX << (part.from % MINUTE);
            }
            if minute == last {
                bits &= u64::MAX >> (63 - (part.to - 1) % MINUTE);
            }
            *self.minute(minute) |= bits;
        }
    }

    pub fn add_second(&mut self, second: i64) {
        *self.minute(second / MINUTE) |= 1 << (second % MINUTE);
    }

    /// Summarizes the set bits as seconds since midnight.
    pub fn summary(&self) -> Option<TimeSummary> {
        let all = || (self.first_minute..).zip(&self.minutes);
        let minutes = || all().filter(|(_, bits)| **bits != 0).map(|(minute, bits)| (minute * MINUTE, bits));
        let (minute, bits) = minutes().next()?;
        let first = minute + i64::from(bits.trailing_zeros());
        let (minute, bits) = minutes().last()?;
        let last = minute + i64::from(63 - bits.leading_zeros());
        Some(TimeSummary { first, last, count: self.minutes.iter().map(|bits| u64::from(bits.count_ones())).sum() })
    }

    fn minute(&mut self, minute: i64) -> &mut u64 {
        let index = usize::try_from(minute - self.first_minute).expect("the minute is within the range");
        &mut self.minutes[index]
    }
}

/// Summarizes the matching local times in `interval`, which is in seconds since the local epoch.
pub fn local_times(fields: &Fields, interval: Interval) -> Option<TimeSummary> {
    let (mut summary, mut from) = (None, interval.from);
    while from < interval.to {
        let midnight = from.div_euclid(DayBitmap::LENGTH) * DayBitmap::LENGTH;
        let to = interval.to.min(midnight + DayBitmap::LENGTH);
        if fields.matches_date(from_unix(midnight).date_naive()) {
            let part = Interval { from: from - midnight, to: to - midnight };
            let mut day = DayBitmap::new(part);
            day.add(fields, part);
            summary = TimeSummary::join(summary, day.summary().map(|in_day| in_day.shifted_by(midnight)));
        }
        from = to;
    }
    summary
}

/// Returns the first and last minute of the day that `part` overlaps.
fn minutes_of(part: Interval) -> (i64, i64) {
    (part.from / MINUTE, (part.to - 1) / MINUTE)
}
